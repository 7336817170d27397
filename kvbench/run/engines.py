"""The engine that was asked for, made for one target."""

from collections.abc import Sequence

from kvbench.config.pods import PodsWorkload
from kvbench.config.scheduler_perf.workload import BenchmarkWorkload
from kvbench.load.interface import LoadEngine
from kvbench.load.plan import Plan
from kvbench.run.request import Display
from kvbench.targets.cache import Progress, silent
from kvbench.targets.kubernetes import LocalKubernetes
from kvbench.targets.running import RunningTarget
from kvbench.targets.spec import KUBERNETES, MEMORY, TargetSpec

CONTROL = "control"
"""Places pods; the others send a workload's requests."""


def compile_kernels(name: str, targets: Sequence[TargetSpec], display: Display, backs_up: bool = False) -> None:
    """Have the machine code of load engine and built-in store ready, so that no measurement waits for the compiler.

    The grpcio engine's processes see to theirs.
    """
    from kvbench.jit import ahead  # LLVM, which the grpcio engine against etcd never needs here
    from kvbench.sched.scheduler import KERNELS as SCHEDULERS

    groups = {"fast": [ahead.LOAD_ENGINE], CONTROL: [ahead.CONTROL]}.get(name, [])
    kinds = {target.kind for target in targets}
    if kinds <= {KUBERNETES, MEMORY}:
        groups = []
    if MEMORY in kinds:
        groups.append(SCHEDULERS)
    if any(target.store_kind.built_in and target.is_local for target in targets):
        groups += [ahead.STORE, ahead.SNAPSHOT_READER] if backs_up else [ahead.STORE]
    seconds = ahead.compile_ahead(groups, display.say)
    if seconds > ahead.SAY_AFTER_S:
        display.say(f"machine code was ready after {seconds:.0f} s")


def make_engine(
    name: str,
    processes: int,
    plan: Plan,
    spec: TargetSpec,
    addresses: list[str],
    placing: PodsWorkload | None = None,
    running: RunningTarget | None = None,
    warn: Progress = silent,
) -> LoadEngine:
    """An engine that is not open yet. ``name``: "fast", "grpcio", or CONTROL with ``placing``. Raises EngineError.

    ``running``: the target, for an engine that has to know more of it than addresses.
    """
    if isinstance(running, LocalKubernetes) and placing is not None:
        from kvbench.kubernetes.benchmark.engine import BenchmarkEngine
        from kvbench.kubernetes.disrupted import DisruptedEngine
        from kvbench.kubernetes.engine import KubernetesEngine

        if isinstance(placing, BenchmarkWorkload):
            return BenchmarkEngine(placing, plan, running)
        if placing.faults or placing.events:
            return DisruptedEngine(placing, plan, running)
        return KubernetesEngine(placing, plan, running)
    if spec.kind == MEMORY and placing is not None:
        from kvbench.control.memory import MemoryEngine

        return MemoryEngine(placing, plan)
    if name == "grpcio":
        from kvbench.load.grpcio.engine import GrpcioEngine

        return GrpcioEngine(plan, spec.credentials, addresses, processes)
    if placing is not None:
        from kvbench.control.engine import ControlEngine

        return ControlEngine(placing, plan, spec.kind, addresses, spec.credentials)
    if plan.replay:
        from kvbench.load.replay_engine import ReplayEngine

        return ReplayEngine(plan, spec.kind, addresses, spec.credentials, spec.is_local, warn)
    from kvbench.load.engine import FastEngine

    return FastEngine(plan, spec.kind, addresses, credentials=spec.credentials)
