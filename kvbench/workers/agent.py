"""The worker's side of a run: some of the plan's load threads, driven by the coordinator's calls."""

import logging
import resource
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import TypeVar

from kvbench.jit import ahead
from kvbench.load.engine import FastEngine
from kvbench.load.interface import EngineError, Progress
from kvbench.load.plan import Phase
from kvbench.ops.results import PhaseResult
from kvbench.stats.outages import Seen
from kvbench.workers import host, key_state
from kvbench.workers.key_state import KeyState

T = TypeVar("T")
EngineFactory = Callable[..., FastEngine]
"""Makes an engine for the load threads in its argument ``share_numbers``."""

COLLECT_S = 0.5
ABANDONED_S = 20.0
"""Load stops when the coordinator has not called for this long. It waits half as long for another worker."""
ABANDONED_IDLE_S = 600.0
"""The same between phases, when only connections are held."""


@dataclass
class Report:
    """What happened since the previous report."""

    progress: Progress = field(default_factory=Progress)
    parts: list[PhaseResult] = field(default_factory=list)
    seen: list[Seen] = field(default_factory=list)
    result: PhaseResult | None = None
    """Set once, when the phase is over."""


class Agent:
    """One run on one worker. Callers hold ``lock``."""

    def __init__(self, engine: FastEngine) -> None:
        self.engine = engine
        self.lock = threading.Lock()
        self.called_at = time.monotonic()
        self._in_phase = False
        self._report = Report()

    def start_phase(self, phase: Phase, start_ns: int) -> int:
        """Start at ``start_ns`` on this worker's clock. Returns by how many ns that was missed."""
        start_ns -= host.simulated_offset_ns()
        self.engine.start_phase(phase, start_ns)
        self._in_phase = True
        return max(0, time.monotonic_ns() - start_ns)

    def collect(self) -> None:
        """Empty the load threads' buffers, which hold only a few seconds."""
        if not self._in_phase:
            return
        self._in_phase = self.engine.running()
        self._report.progress, part = self.engine.poll()
        self._report.seen.append(self.engine.seen())
        if part is not None:
            self._report.parts.append(part)
        if not self._in_phase:
            self._report.result = self.engine.finish_phase()

    def report(self) -> Report:
        """Hand over what was collected."""
        self.collect()
        report, self._report = self._report, Report(self._report.progress)
        return report

    def stop_phase(self) -> None:
        """See LoadEngine."""
        self.engine.stop_phase()

    def note_members(self) -> None:
        """See LoadEngine."""
        self.engine.note_members()

    def read_keys(self) -> KeyState:
        """What this worker knows about the keys."""
        return key_state.read(self.engine)

    def adopt_keys(self, state: KeyState) -> None:
        """Learn what the other workers know."""
        key_state.adopt(self.engine, state)

    def is_abandoned(self) -> bool:
        """Whether the coordinator is gone."""
        return time.monotonic() - self.called_at > (ABANDONED_S if self._in_phase else ABANDONED_IDLE_S)


_agents: dict[str, Agent] = {}
"""By run id."""


def prepare() -> None:
    """Raise the limit on open files, and get the load engine's machine code ready."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    logger = logging.getLogger("distributed.worker")
    logger.addFilter(_is_not_our_call)
    ahead.compile_ahead([ahead.LOAD_ENGINE], logger.info)


def _is_not_our_call(record: logging.LogRecord) -> bool:
    """Dask would log each of ten calls a second."""
    return record.args != ("kvbench_call",)


def open_run(run_id: str, factory: EngineFactory, threads: Sequence[int]) -> list[int]:
    """Connect to the store. Returns the number of connections to each address."""
    engine = factory(share_numbers=threads)
    engine.open()
    _agents[run_id] = Agent(engine)
    threading.Thread(target=_supervise, args=(run_id,), name="kvbench-agent", daemon=True).start()
    return list(engine.connections_per_address().values())


def invoke(run_id: str, method: Callable[..., T], *arguments: object) -> T:
    """Call a method of a run's Agent."""
    agent = _agents.get(run_id)
    if agent is None:
        raise EngineError("it has given up the run: it was restarted, a load thread failed, or kvbench was silent")
    with agent.lock:
        agent.called_at = time.monotonic()
        return method(agent, *arguments)


def close_run(run_id: str) -> None:
    """Stop the load and disconnect; safe to call twice."""
    agent = _agents.pop(run_id, None)
    if agent is not None:
        with agent.lock:
            agent.engine.close()


def _supervise(run_id: str) -> None:
    try:
        while (agent := _agents.get(run_id)) and not agent.is_abandoned():
            with agent.lock:
                agent.collect()
            time.sleep(COLLECT_S)
    finally:
        close_run(run_id)
