"""A benchmark as a workload for any target that places pods."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from kvbench.config.pods import PodsWorkload
from kvbench.config.scheduler_perf import opcodes as op
from kvbench.config.scheduler_perf.benchmark import Benchmark, load_benchmark
from kvbench.config.scheduler_perf.templates import DECLARED_FEATURES, check_templates
from kvbench.config.scheduler_perf.translation import Translation
from kvbench.config.source import ConfigError
from kvbench.sched.columns import Options


@dataclass(frozen=True, kw_only=True)
class BenchmarkWorkload(PodsWorkload):
    """kube-scheduler gets ``benchmark`` as it is; the other fields are its translation for kvbench's engines."""

    benchmark: Benchmark
    refusal: str = ""
    """Why these engines cannot run it."""
    store_refusal: str = ""
    """Why they can run it in memory only."""

    def described(self) -> dict[str, Any]:
        """What tells one from another, for the manifest."""
        operations = [f"{each.opcode} {each.count}" for each in self.benchmark.operations]
        return super().described() | {"operations": operations}


def load_for_engines(name: str, settings: Sequence[str] = ()) -> BenchmarkWorkload:
    """Read a benchmark. Raises ConfigError for a file that is wrong in itself."""
    benchmark = load_benchmark(name, settings)
    check_templates(benchmark)
    count = benchmark.total(op.CREATE_PODS)
    untranslated = BenchmarkWorkload(
        name=benchmark.name.replace("/", "-"),
        question=f"How many pods a second does {benchmark.name} of Kubernetes' scheduler benchmarks place?",
        description="",
        nodes=(),
        specs=(),
        spec_of=np.zeros(count, np.int64),
        wave=np.zeros(count, np.int64),
        groups=(("pod", count),),
        options=Options(percentage=0),
        path=benchmark.path,
        notes=tuple(_notes(benchmark)),
        benchmark=benchmark,
    )
    try:
        found = Translation(benchmark)
    except ConfigError as problem:
        return replace(untranslated, refusal=str(problem))
    return replace(
        untranslated,
        nodes=tuple(found.nodes.values()),
        specs=tuple(found.specs),
        spec_of=np.array(found.spec_of, np.int64),
        wave=np.unique(found.operation_of, return_inverse=True)[1],
        groups=(("pod", len(found.spec_of)),),
        steps=tuple(found.steps),
        store_refusal=found.store_refusal,
        notes=(*untranslated.notes, *_engine_notes(benchmark)),
    )


def _notes(benchmark: Benchmark) -> Iterator[str]:
    if benchmark.total(op.START_PROFILE):
        yield f"{op.START_PROFILE} is skipped: it profiles Kubernetes' test process, which does not run here"
    if benchmark.parameters.get(DECLARED_FEATURES):
        yield "nodes declare the test's features, but no pod requires them: that is compiled into Kubernetes' test"


def _engine_notes(benchmark: Benchmark) -> Iterator[str]:
    if sum(each.opcode == op.CREATE_PODS for each in benchmark.operations) > 1:
        yield "kvbench's own engines measure all pods, including those that Kubernetes does not measure"
    if benchmark.scheduler_config:
        yield "schedulerConfigPath applies to kube-scheduler only, not to kvbench's own engines"
