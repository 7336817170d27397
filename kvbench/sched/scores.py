"""Scores of one node, in Kubernetes' own integer arithmetic: each is 0 to 100."""

from kvbench.jit import kernel
from kvbench.sched.state import CPU, MEMORY, State

TAINTS, PREFERENCE, SPREAD, AFFINITY = 3, 2, 2, 2
"""Weights of the scores in the default profile; resources, balance and images have 1."""


@kernel
def balance(cpu: int, cpu_max: int, memory: int, memory_max: int) -> int:
    """How alike the requested shares of CPU and memory are."""
    cpu_share = min(cpu / cpu_max, 1.0)
    memory_share = min(memory / memory_max, 1.0)
    return int((1.0 - abs((cpu_share - memory_share) / 2.0)) * 100.0)


@kernel
def free_share(used: int, most: int) -> int:
    """LeastAllocated of one resource: what is left."""
    return 0 if used > most else (most - used) * 100 // most


@kernel
def used_share(used: int, most: int) -> int:
    """MostAllocated of one resource."""
    return min(used, most) * 100 // most


@kernel
def resource_score(state: State, spec: int, node: int) -> int:
    """NodeResourcesFit and NodeResourcesBalancedAllocation of a node with a pod of ``spec`` on it."""
    general = state.general[0]
    nodes, specs = state.nodes, state.specs
    second = MEMORY * general["nodes"] + node
    cpu_max, memory_max = nodes.allocatable[node], nodes.allocatable[second]
    counted_cpu = nodes.counted_cpu[node] + specs.counted_cpu[spec]
    counted_memory = nodes.counted_memory[node] + specs.counted_memory[spec]
    if general["most_allocated"]:
        score = (used_share(counted_cpu, cpu_max) + used_share(counted_memory, memory_max)) // 2
    else:
        score = (free_share(counted_cpu, cpu_max) + free_share(counted_memory, memory_max)) // 2
    first = spec * general["resources"]
    cpu, memory = specs.request[first + CPU], specs.request[first + MEMORY]
    if cpu == 0 and memory == 0:
        return int(score)
    cpu_used, memory_used = nodes.requested[node], nodes.requested[second]
    without = balance(cpu_used, cpu_max, memory_used, memory_max)
    together = balance(cpu_used + cpu, cpu_max, memory_used + memory, memory_max)
    return int(score + 50 + (50 + together - without) // 2)


@kernel
def reversed_share(value: int, most: int) -> int:
    """TaintToleration: 100 for the least of something, 0 for ``most``."""
    return 100 if most == 0 else 100 - 100 * value // most


@kernel
def share(value: int, most: int) -> int:
    """NodeAffinity: 100 for ``most``."""
    return 0 if most == 0 else 100 * value // most


@kernel
def view_score(state: State, at: int, taints_most: int, preference_most: int) -> int:
    """TaintToleration, NodeAffinity and ImageLocality of a node, weighted; ``at``: its place in the views."""
    views = state.views
    return int(
        TAINTS * reversed_share(views.taints[at], taints_most)
        + PREFERENCE * share(views.preference[at], preference_most)
        + views.images[at]
    )


@kernel
def spread_share(value: int, least: int, most: int) -> int:
    """PodTopologySpread: the fewer pods of the kind, the better."""
    return 100 if most == 0 else 100 * (most + least - value) // most


@kernel
def affinity_share(value: int, least: int, most: int) -> int:
    """InterPodAffinity, in floating point as Kubernetes has it: 29 of 100 gives 28."""
    return int(100.0 * (float(value - least) / float(most - least))) if most > least else 0
