"""What one measurement at one cluster size records."""

from dataclasses import dataclass, field

QUOTA, DISK, MEMORY = "quota", "disk", "memory"
CRASH, STALL = "crash", "stall"
LIST = "list"
"""The service level of an API server's lists."""


@dataclass(frozen=True)
class Level:
    """A service level's worst call in its worst minute."""

    call: str
    p99_s: float
    """Of the calls that succeeded; 0 if none did."""
    limit_s: float
    kept: bool
    failed: int = 0

    @property
    def load(self) -> float:
        """p99 as a fraction of the limit. At least 1 for a level that was broken by failures."""
        return max(self.p99_s / self.limit_s, 0.0 if self.kept else 1.0)


@dataclass(frozen=True)
class Space:
    """The peak use of the quota, the disk or memory."""

    used_bytes: int
    total_bytes: int
    full_at_nodes: int
    """The cluster size that is projected to fill it."""


@dataclass(frozen=True)
class Cpu:
    """Average CPU use in cores."""

    cores: float = 1.0
    store: float = 0.0
    client: float = 0.0
    others: float = 0.0
    client_thread: float = 0.0
    """The client's busiest thread."""


@dataclass(frozen=True)
class Step:
    """One measurement."""

    nodes: int
    levels: dict[str, Level]
    confirms: bool = False
    """Whether this is the long run at the end of a search."""
    fatal: str = ""
    """Why the store could not go on: QUOTA, DISK, MEMORY, CRASH or STALL."""
    disturbed: bool = False
    """Whether other processes used more CPU than allowed."""
    cpu: Cpu = Cpu()
    space: dict[str, Space] = field(default_factory=dict)
    slowest_sync_s: float = 0.0
    """A lower bound, from the store's histogram of log syncs."""
    major_faults: int = 0
    """Pages that the store had to read back from the disk."""
    compactions: int = 0
    lacks_compaction: bool = False
    """Whether this is a confirmation whose compaction did not succeed."""
    added_nodes: int = 0
    fill_s: float = 0.0
    measured_s: float = 0.0
    elapsed_s: float = 0.0
    """From the start of the search to the end of this step."""

    @property
    def passed(self) -> bool:
        """Whether every service level was kept."""
        return not self.fatal and bool(self.levels) and all(level.kept for level in self.levels.values())

    @property
    def confirmed(self) -> bool:
        """Whether this is a confirmation that passed, including its compaction."""
        return self.confirms and self.passed and not self.lacks_compaction

    @property
    def counts(self) -> bool:
        """A missed service level on a busy machine says nothing about the store; a pass does."""
        return self.passed or not self.disturbed or self.fatal not in ("", STALL)

    @property
    def worst(self) -> Level:
        """The level that is closest to its limit, or furthest beyond it."""
        return max(self.levels.values(), key=lambda level: (not level.kept, level.load))
