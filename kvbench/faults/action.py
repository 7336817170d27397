"""The base class of everything that ``what =`` can name in a workload's ``[[faults]]``."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass, field, fields
from enum import Flag, auto
from typing import ClassVar, TypeVar

from kvbench.faults.injection import Injection
from kvbench.targets.spec import STORES, TargetSpec

LEADER, FOLLOWER, RANDOM, MAJORITY, ALL, MEMBER = "leader", "follower", "random", "majority", "all", "member"
SINGLE = (LEADER, FOLLOWER, RANDOM, MEMBER)
"""The values of ``whom`` that select one member."""

Value = TypeVar("Value", bool, int, float, str)


class Resource(Flag):
    """The parts of a member that an action controls. Two faults cannot control the same part at the same time."""

    NONE = 0
    PROCESS = auto()
    NETWORK = auto()
    DISK = auto()


@dataclass(frozen=True)
class Option:
    """A TOML key of an action. Its type is that of its default."""

    default: bool | int | float | str
    meaning: str
    unit: str
    least: float
    most: float | None
    choices: tuple[str, ...]


def option(
    default: Value, meaning: str, unit: str = "", least: float = 0, most: float | None = None,
    choices: tuple[str, ...] = (),
) -> Value:  # fmt: skip
    """Declare a field of an action as a TOML key. Parsing, bounds checks and the manual follow from it."""
    return field(default=default, metadata={"option": Option(default, meaning, unit, least, most, choices)})


class OptionError(ValueError):
    """A key has a value that cannot work. ``problem`` continues a sentence that starts with the key."""

    def __init__(self, key: str, problem: str) -> None:
        super().__init__(f"{key} {problem}")
        self.key, self.problem = key, problem


@dataclass(frozen=True)
class Action(ABC):
    """What a fault does. A subclass is a frozen dataclass of ``option`` fields, listed in ``faults.catalog``."""

    name: ClassVar[str]
    """The value of ``what``."""
    summary: ClassVar[str]
    """One sentence for the manual."""
    stores: ClassVar[tuple[str, ...]] = STORES
    whom: ClassVar[tuple[str, ...]] = (*SINGLE, MAJORITY, ALL)
    """The values that ``whom`` may have. The first is the default."""
    lasts: ClassVar[bool] = True
    """Whether it holds until it is undone. If not, it takes no ``for_s`` and later faults wait for it to finish."""
    controls: ClassVar[Resource] = Resource.PROCESS
    takes_down: ClassVar[bool] = False
    """Whether its members stop serving while it holds."""

    @classmethod
    def options(cls) -> dict[str, Option]:
        """Its TOML keys."""
        return {each.name: each.metadata["option"] for each in fields(cls)}

    @property
    def intercepts(self) -> frozenset[str]:
        """What the cluster must have been started with for it: some of ``targets.intercept.INTERCEPTS``."""
        return frozenset()

    @abstractmethod
    def title(self, subject: str) -> str:
        """Its label in sentences and charts. ``subject`` is "leader", "leader m2", "all members" or the like."""

    def validate(self, whom: str, for_s: float) -> None:  # noqa: B027
        """Raise OptionError for a combination of keys that cannot work on any target."""

    def why_not(self, spec: TargetSpec) -> str:
        """Why it cannot run on this store, with the remedy; "" if it can. Called before any server starts."""
        return ""

    def why_not_after(self, earlier: Sequence["Action"], spec: TargetSpec) -> str:
        """Like ``why_not``, for an action that depends on those before it in the run."""
        return ""

    @abstractmethod
    def run(self, injection: Injection) -> None:
        """Call ``injection.begin()``, break things, ``injection.hold()`` if it lasts, then undo them.

        Runs in a thread of its own. A TargetError or AdminError ends the run.
        """
