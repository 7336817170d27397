"""All actions, by the name that ``what =`` gives them."""

from kvbench.faults.action import Action
from kvbench.faults.actions.backup import Backup, DeleteAll, Restore
from kvbench.faults.actions.compact import Compact, Defragment
from kvbench.faults.actions.corrupt import Corrupt
from kvbench.faults.actions.disk import DiskError, DiskFull, DiskSlow
from kvbench.faults.actions.flood import Flood
from kvbench.faults.actions.hand_over import HandOver
from kvbench.faults.actions.kill import Kill, Stop
from kvbench.faults.actions.membership import AddMember, RemoveMember
from kvbench.faults.actions.network import Cut, Link
from kvbench.faults.actions.pause import Pause, Slow
from kvbench.faults.actions.upgrade import Downgrade, Upgrade

_ACTIONS: tuple[type[Action], ...] = (
    Kill,
    Stop,
    Pause,
    Slow,
    HandOver,
    Cut,
    Link,
    DiskSlow,
    DiskFull,
    DiskError,
    Corrupt,
    Flood,
    Upgrade,
    Downgrade,
    Backup,
    DeleteAll,
    Restore,
    Compact,
    Defragment,
    AddMember,
    RemoveMember,
)
ACTIONS = {action.name: action for action in _ACTIONS}
