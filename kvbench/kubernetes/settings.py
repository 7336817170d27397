"""What a workload says of scheduling, as kube-scheduler is told it; and what of a workload has no meaning there."""

import json
from dataclasses import replace
from typing import Any

from kvbench.config.pods import PodsWorkload
from kvbench.config.pods_events import KILL
from kvbench.config.scheduler_perf.workload import BenchmarkWorkload
from kvbench.targets.kubernetes_files import GATES
from kvbench.targets.spec import KUBERNETES, MEMORY, TargetSpec

ARGUMENTS = "kubescheduler.config.k8s.io/v1"
RESOURCES = [{"name": "cpu", "weight": 1}, {"name": "memory", "weight": 1}]


def configuration_of(workload: PodsWorkload) -> dict[str, Any]:
    """Part of a KubeSchedulerConfiguration."""
    options = workload.options
    profile: dict[str, Any] = {"schedulerName": "default-scheduler"}
    if not options.preemption:
        profile["plugins"] = {"postFilter": {"disabled": [{"name": "DefaultPreemption"}]}}
    if options.most_allocated:
        scoring = {"type": "MostAllocated", "resources": RESOURCES}
        arguments = {"apiVersion": ARGUMENTS, "kind": "NodeResourcesFitArgs", "scoringStrategy": scoring}
        profile["pluginConfig"] = [{"name": "NodeResourcesFit", "args": arguments}]
    return {"percentageOfNodesToScore": options.percentage, "profiles": [profile]}


def configured(spec: TargetSpec, workload: PodsWorkload | None) -> TargetSpec:
    """The target with what the workload says, where that is for kube-scheduler."""
    if spec.kind != KUBERNETES or workload is None:
        return spec
    if isinstance(workload, BenchmarkWorkload):
        gates = json.dumps({GATES: workload.benchmark.feature_gates})
        return replace(spec, scheduling=gates, config=spec.config or workload.benchmark.scheduler_config)
    return replace(spec, scheduling=json.dumps(configuration_of(workload)))


def why_not(spec: TargetSpec, workload: PodsWorkload | None) -> str:
    """What keeps a workload from being run on a target, with the remedy; "" when nothing does."""
    if spec.kind != KUBERNETES:
        if not isinstance(workload, BenchmarkWorkload):
            return ""
        if workload.refusal:
            return f"{workload.refusal}; --target kubernetes runs it as it is"
        if workload.store_refusal and spec.kind != MEMORY:
            return f"{workload.store_refusal}; --target memory or --target kubernetes runs it"
        return ""
    if workload is None:
        return "kube-scheduler places pods: give a pod workload, such as pods-30k-nodes-1k"
    store = workload.store
    given = {
        "scheduler.engine": workload.names_engine,
        "scheduler.kills": workload.kills > 0,
        "scheduler.count": workload.schedulers > 1,
        "store.filled": store.filled,
        "store.lifetime_s": store.lifetime_s > 0,
        "store.restart_s": store.restart_s > 0,
        "store.reports": store.reports > 0,
        "store.reads": store.reads > 0,
        "store.events": store.events > 0,
        "disruptionBudgets": bool(workload.options.budgets),
        f'events.what = "{KILL}"': any(event.what == KILL for event in workload.events),
    }
    lacking = [name for name, is_given in given.items() if is_given]
    if not lacking:
        return ""
    return (
        f"{workload.name} sets {', '.join(lacking)}, which kvbench supports only with its own schedulers and kubelets:"
        " run it on a store, such as --target etcd"
    )
