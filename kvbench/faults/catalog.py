"""All actions, by the name that ``what =`` gives them."""

from kvbench.faults.action import Action
from kvbench.faults.actions.hand_over import HandOver
from kvbench.faults.actions.kill import Kill, Stop
from kvbench.faults.actions.pause import Pause, Slow

_ACTIONS: tuple[type[Action], ...] = (
    Kill,
    Stop,
    Pause,
    Slow,
    HandOver,
)
ACTIONS = {action.name: action for action in _ACTIONS}
