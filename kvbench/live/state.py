"""What the page and the terminal show at one moment. The page receives it as JSON."""

from dataclasses import dataclass, field


@dataclass(frozen=True)
class Button:
    """``id`` is what the page sends back."""

    id: str
    label: str


@dataclass(frozen=True)
class Node:
    """A member of the store, or a replica of the application."""

    name: str
    role: str
    is_up: bool
    detail: str = ""
    buttons: tuple[Button, ...] = ()


@dataclass(frozen=True)
class Service:
    """The store, or the application."""

    name: str
    unit: str
    rate: float
    p99_ms: float | None
    healthy: bool
    reason: str
    nodes: list[Node]
    buttons: list[Button]
    rates: list[tuple[float, int, bool]]
    """The recent past: seconds since the run began, rate, whether it was healthy."""


@dataclass(frozen=True)
class Entry:
    """A line of the log, and a span of the charts."""

    start_s: float
    end_s: float | None
    """None: still in progress."""
    text: str


@dataclass(frozen=True)
class State:
    """Immutable, so that any thread can read the latest one."""

    workload: str
    target: str = ""
    headline: str = "starting"
    """What is being broken now, or how the run ended."""
    mood: str = "calm"
    """"calm" or "fault" during the load; then "ended", "passed" or "failed"."""
    progress: str = ""
    now_s: float = 0.0
    services: list[Service] = field(default_factory=list)
    log: list[Entry] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    is_over: bool = False
