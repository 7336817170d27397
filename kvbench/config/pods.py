"""Workloads that place pods on nodes: TOML in, nodes and pods out, or an error that names file, line and key."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from itertools import accumulate, cycle
from pathlib import Path
from typing import Any

import numpy as np
import numpy.typing as npt

from kvbench.config import pods_keys as keys
from kvbench.config.faults import faults_of
from kvbench.config.manifest import (
    host_port,
    labels,
    node_affinity,
    one_of,
    pod_affinity,
    requirements,
    spread,
    taint,
    texts,
    toleration,
)
from kvbench.config.pods_events import JOIN, KILL, Event, read_events
from kvbench.config.pods_memory import require_memory, scheduling_bytes
from kvbench.config.quantities import amount
from kvbench.config.source import ConfigError, Document, nearest
from kvbench.config.table import Key, Table
from kvbench.config.workload_files import WORKLOADS_FOLDER, find_workload
from kvbench.config.workload_keys import TOP as ANY_WORKLOAD
from kvbench.faults.plan import Fault
from kvbench.load.plan import Phase
from kvbench.rt.rng import mix
from kvbench.sched.columns import Options
from kvbench.sched.labels import full_name
from kvbench.sched.limits import NODES_MAX, PODS_MAX
from kvbench.sched.matching import all_hold
from kvbench.sched.objects import HOSTNAME, ZONE, Budget, Labels, Node, Pod, Requirement, Resources, Spread
from kvbench.sched.replay import Replay
from kvbench.sched.state import Engine
from kvbench.sched.steps import Arrive, SetNodes, Step

COMMON = ("cpu", "memory", "ephemeral-storage")
EXTENDED = re.compile(r"hugepages-[0-9]+[KMG]i|[a-z0-9][a-z0-9.-]*/[A-Za-z0-9][A-Za-z0-9._-]*")
"""Other resources carry the domain of who defines them."""
TOP = {
    "question": Key("text", "", ""),
    "description": Key("text", "", ""),
    "check": ANY_WORKLOAD["check"],
    "scheduler": Key("table", "", {}),
    "store": Key("table", "", {}),
    "gate": Key("table", "", {}),
    "namespaces": Key("list of tables", "", []),
    "disruptionBudgets": Key("list of tables", "", []),
    "nodes": Key("list of tables", "", []),
    "pods": Key("list of tables", "", []),
    "events": Key("list of tables", "", []),
    "faults": Key("list of tables", "", []),
}
MEASURED = "measure"
"""The phase in which things happen."""
PERCENT = re.compile(r"([0-9]{1,3}) *%")
SPREAD_BITS = (1 << 62) - 1


@dataclass(frozen=True)
class StoreOptions:
    """How pods go through a store: ``pods_keys.STORE``, where each key is explained."""

    object_bytes: int = 4096
    pods_at_once: int = 1000
    pods_s: float = 0.0
    duration_s: float = 0.0
    lifetime_s: float = 0.0
    filled: bool = False
    restart_s: float = 0.0
    list_page: int = 10_000
    reports: int = 0
    events: int = 0
    reads: int = 0
    lease_s: float = 10.0
    node_status_s: float = 300.0
    node_bytes: int = 15_000
    compact_s: float = 2.0
    connections: int = 16
    timeout_s: float = 10.0


@dataclass(frozen=True)
class PodsWorkload:
    """Nodes, and pods in the order of their arrival."""

    name: str
    question: str
    description: str
    nodes: tuple[Node, ...]
    specs: tuple[Pod, ...]
    """The pods that differ."""
    spec_of: npt.NDArray[np.int64]
    """By pod, which of them it is."""
    wave: npt.NDArray[np.int64]
    """By pod, when it arrives."""
    groups: tuple[tuple[str, int], ...]
    """Names and numbers of pods, as the file has them."""
    options: Options
    store: StoreOptions = StoreOptions()
    schedulers: int = 1
    kills: int = 0
    names_engine: bool = False
    """Whether the file or a setting says who decides: `kvbench schedule` then tries no other engine."""
    path: Path = Path()
    notes: tuple[str, ...] = ()
    events: tuple[Event, ...] = ()
    faults: tuple[Fault, ...] = ()
    check: bool = False
    """Whether the store's history is followed and judged."""
    steps: tuple[Step, ...] = ()
    """What happens in memory, where that is more than waves of pods."""

    def replay(self) -> Replay:
        """The workload, ready to be placed in memory. Raises ClusterError."""
        waves = (Arrive(np.flatnonzero(self.wave == wave)) for wave in np.unique(self.wave))
        return Replay(self.steps or (SetNodes(self.nodes), *waves), self.specs, self.spec_of, self.options)

    @property
    def kills_schedulers(self) -> bool:
        """Whether schedulers end before the run does: they then have threads to themselves."""
        return self.kills > 0 or any(event.what == KILL for event in self.events)

    @property
    def changes_nodes(self) -> bool:
        """Whether nodes come and go, which schedulers then have to see."""
        return any(event.what != KILL for event in self.events)

    @property
    def restores(self) -> bool:
        """Whether the store goes back to a backup, so that pods can reappear in an earlier state."""
        return any(fault.action.name == "restore" for fault in self.faults)

    @property
    def joining(self) -> tuple[int, ...]:
        """Nodes that are not there at first."""
        return tuple(place for event in self.events if event.what == JOIN for place in event.nodes)

    def described(self) -> dict[str, Any]:
        """What tells one such workload from another, for the manifest."""
        scheduler = {name: value for name, value in asdict(self.options).items() if name != "engine"}
        if self.options.engine != Engine.KVBENCH:
            # Results of versions that had this engine alone stay comparable.
            scheduler["engine"] = self.options.engine.name.lower()
        store = asdict(self.store)
        if not self.store.restart_s:
            del store["list_page"]
        if not self.store.reads:
            del store["reads"]
        return {
            "nodes": len(self.nodes),
            "pods": len(self.spec_of),
            "kinds": len(self.specs),
            "scheduler": {**scheduler, "count": self.schedulers, "kills": self.kills},
            "store": store,
            **({"events": [event.described() for event in self.events]} if self.events else {}),
        }

    def pod_name(self, pod: int) -> str:
        """The name of a pod by its position."""
        ends = list(accumulate(count for _, count in self.groups))
        group = next(place for place, end in enumerate(ends) if pod < end)
        name, count = self.groups[group]
        return numbered(name, pod - (ends[group] - count), count)


def is_for_pods(document: Document) -> bool:
    """Whether a workload places pods on nodes."""
    return bool({"nodes", "pods", "trace"} & set(document.values))


def load_pods(name: str, settings: Sequence[str] = ()) -> PodsWorkload:
    """Read a workload by name or path and apply ``--set`` options. Raises ConfigError."""
    path = find_workload(name)
    shown = str(path) if path.parent != WORKLOADS_FOLDER else f"workloads/{path.name}"
    document = Document.read(path, shown)
    if not is_for_pods(document):
        raise ConfigError(
            f"{shown}: has no [[nodes]] and [[pods]] to place on them; `kvbench run {name}` sends requests to a store"
        )
    if "trace" in document.values:
        raise ConfigError(f"{shown}: its pods share GPUs, which only `kvbench schedule {name} --trace FOLDER` supports")
    for setting in settings:
        document.override(setting)
    top = Table(document, (), document.values, TOP).checked()
    node_tables = top.tables("nodes", keys.NODES)
    tables = top.tables("pods", keys.PODS)
    check_totals(top, node_tables, tables)
    nodes = [node for table in node_tables for node in read_nodes(table)]
    check_names(top, nodes)
    specs: dict[Pod, int] = {}
    scheduler = top.table("scheduler", keys.SCHEDULER)
    options = read_options(scheduler)
    top.tables("namespaces", keys.NAMESPACES)
    runs = [
        (specs.setdefault(pod, len(specs)), count)
        for group, table in enumerate(tables)
        for pod, count in read_pods(table, group, options, nodes)
    ]
    spec_of = np.repeat(*np.array(runs, np.int64).T)
    counts = np.bincount(spec_of, minlength=len(specs)).tolist()
    number_of = dict(zip(specs, counts, strict=True))
    budgets = tuple(read_budget(table, number_of) for table in top.tables("disruptionBudgets", keys.BUDGETS))
    options = replace(options, budgets=budgets)
    store = read_store(top.table("store", keys.STORE), "events" in top.values)
    ends = accumulate(table.integer("count") for table in node_tables)
    places = {table.text("name"): range(end - table.integer("count"), end)
              for table, end in zip(node_tables, ends, strict=True)}  # fmt: skip
    return PodsWorkload(
        name=Path(path).stem,
        question=" ".join(top.text("question").split()),
        description=top.text("description").strip(),
        nodes=tuple(nodes),
        specs=tuple(specs),
        spec_of=spec_of,
        wave=np.repeat([table.integer("wave") for table in tables], [table.integer("count") for table in tables]),
        groups=tuple((table.text("name"), table.integer("count")) for table in tables),
        options=options,
        store=store,
        schedulers=scheduler.integer("count"),
        kills=scheduler.integer("kills"),
        names_engine="engine" in scheduler.values,
        path=path,
        notes=tuple(document.notes),
        # Pods that wait for a store are made up for: that the loop is closed hides nothing.
        faults=faults_of(top, [Phase(MEASURED, duration_s=store.duration_s, arrival="constant")]),
        events=read_events(top, nodes, places, tuple(specs), store.duration_s, options.seed),
        check=top.flag("check"),
    )


def read_store(table: Table, has_events: bool) -> StoreOptions:
    """How pods go through a store."""
    read: dict[str, Callable[[str], Any]] = {
        keys.WHOLE: table.integer, keys.FLAG: table.flag, "number": table.number,
    }  # fmt: skip
    found = StoreOptions(**{name: read[key.type](name) for name, key in keys.STORE.items()})
    if (found.lifetime_s or (found.filled and not has_events)) and not found.duration_s:
        table.fail("duration_s", "is missing: finished pods are replaced, so the run needs a time limit")
    return found


def read_budget(table: Table, number_of: Mapping[Pod, int]) -> Budget:
    """A disruption budget: how many of the pods that it is about are to go on running."""
    given = [key for key in ("minAvailable", "maxUnavailable") if key in table.values]
    if len(given) != 1:
        table.fail("minAvailable", "or maxUnavailable is required, but not both")
    namespace, selector = table.text("namespace"), requirements(table, "selector")
    if not selector:
        table.fail("selector", "is missing: the budget would match no pod")
    total = sum(
        count for pod, count in number_of.items() if pod.namespace == namespace and all_hold(selector, dict(pod.labels))
    )
    value = table.values[given[0]]
    share = PERCENT.fullmatch(value.strip()) if isinstance(value, str) else None
    if share is None and (isinstance(value, bool) or not isinstance(value, int) or value < 0):
        table.fail(given[0], 'has to be a number of pods, such as 2, or a share of them, such as "50%"')
    amount = -(-int(share.group(1)) * total // 100) if share is not None else int(value)
    return Budget(namespace, selector, amount if given[0] == "minAvailable" else max(total - amount, 0))


def spread_by_default(table: Table, own: Labels, nodes: Sequence[Node]) -> tuple[Spread, ...]:
    """Kubernetes' own constraints for pods that a Service or a controller selects: over nodes, and over zones."""
    if not own:
        table.fail("selected", "needs labels to select the pods by")
    zoned = {any(key == ZONE for key, _ in node.labels) for node in nodes}
    if len(zoned) > 1:
        table.fail("selected", f"needs the label {ZONE} on all nodes, or on none")
    return default_spreads(own, True in zoned)


def default_spreads(selected: Labels, is_zoned: bool) -> tuple[Spread, ...]:
    """The default constraints of pods that are selected by these labels. ``is_zoned``: every node has a zone."""
    selector = tuple(Requirement(key, "In", (value,)) for key, value in selected)
    over_nodes = Spread(HOSTNAME, selector, 3, required=False)
    return (over_nodes, Spread(ZONE, selector, 5, required=False)) if is_zoned else (over_nodes,)


def check_totals(top: Table, nodes: Sequence[Table], pods: Sequence[Table]) -> None:
    """Refuse a file without nodes or pods, or with too many, before any are built."""
    if not nodes:
        raise ConfigError(f"{top.document.shown}: there is no [[nodes]] table, so there is nowhere to place pods")
    if not pods:
        raise ConfigError(f"{top.document.shown}: there is no [[pods]] table, so there is nothing to place")
    node_count, pod_count = (sum(table.integer("count") for table in tables) for tables in (nodes, pods))
    for key, count, limit in (("nodes", node_count, NODES_MAX), ("pods", pod_count, PODS_MAX)):
        if count > limit:
            top.fail(key, f"add up to {count:,}; the limit is {limit:,}")
    specs = sum(table.integer("count") if has_random_requests(table) else 1 for table in pods)
    require_memory(top.document.shown, node_count, pod_count, scheduling_bytes(node_count, pod_count, specs))


def has_random_requests(table: Table) -> bool:
    """Whether each pod of a table draws its own requests from a range."""
    return any(isinstance(value, dict) for value in table.table("requests", {}).values.values())


def check_names(top: Table, nodes: Sequence[Node]) -> None:
    """Refuse two nodes with the same name."""
    seen: set[str] = set()
    for node in nodes:
        if node.name in seen:
            top.fail("nodes", f'has two nodes "{node.name}": give each table a unique name')
        seen.add(node.name)


def read_options(table: Table) -> Options:
    """How decisions are made."""
    return Options(
        engine=Engine[table.text("engine").upper()],
        percentage=table.integer("percentage_of_nodes_to_score"),
        most_allocated=table.text("scoring") == "most-allocated",
        preemption=table.flag("preemption"),
        seed=table.integer("seed"),
    )


def numbered(name: str, position: int, count: int) -> str:
    """The name of one of several."""
    return name if count == 1 else f"{name}-{position}"


def read_nodes(table: Table) -> Iterator[Node]:
    """The nodes that one table means."""
    count, name = table.integer("count"), table.text("name")
    allocatable = (
        resources(table, "allocatable") if "allocatable" in table.values else (("cpu", 4000), ("memory", 32 << 30))
    )
    for needed in ("cpu", "memory"):
        if not dict(allocatable).get(needed):
            table.fail("allocatable", f"has no {needed}: no pod could run there")
    dealt = table.table("labels", {})
    choices = {key: texts(dealt, key) for key in dealt.values}
    for key, values in choices.items():
        if not values:
            dealt.fail(key, "has no values to assign")
    images = tuple(sorted((full_name(image), size) for image, size in amounts(table, "images")))
    taints = tuple(map(taint, table.tables("taints", keys.TAINT)))
    pods_max, unschedulable = table.integer("pods"), table.flag("unschedulable")
    names = [numbered(name, position, count) for position in range(count)]
    columns = [
        cycle([(key, value) for value in values]) for key, values in sorted({HOSTNAME: names, **choices}.items())
    ]
    for node_name, own in zip(names, zip(*columns, strict=True), strict=False):
        yield Node(node_name, allocatable, pods_max, own, taints, images, unschedulable)


def amounts(table: Table, key: str) -> Resources:
    """A table of names and quantities."""
    inner = table.table(key, {})
    return tuple(sorted((name, one_amount(inner, name, name, value)) for name, value in inner.values.items()))


def one_amount(table: Table, key: str, resource: str, value: Any) -> int:
    """A quantity in the scheduler's unit."""
    try:
        return amount(resource, value)
    except ValueError as problem:
        table.fail(key, str(problem))


def resources(table: Table, key: str) -> Resources:
    """The same for resources, whose names have to be known."""
    check_resources(table.table(key, {}))
    return amounts(table, key)


def check_resources(table: Table) -> None:
    """Refuse names that Kubernetes would not take."""
    for name in table.values:
        if name not in COMMON and not EXTENDED.fullmatch(name):
            said = nearest(name, COMMON)
            table.fail(name, f'is not a known resource{said}; others have a domain, as in "nvidia.com/gpu"')


def read_pods(table: Table, group: int, options: Options, nodes: Sequence[Node]) -> Iterator[tuple[Pod, int]]:
    """The pods of one table in order, each with the number of times it repeats."""
    pod, count = read_pod(table), table.integer("count")
    if table.flag("selected") and not pod.spreads:
        pod = replace(pod, spreads=spread_by_default(table, pod.labels, nodes))
    requests = table.table("requests", {})
    check_resources(requests)
    fixed = {}
    drawn = {}
    for name, value in requests.values.items():
        if isinstance(value, dict):
            drawn[name] = bounds(requests, name)
        else:
            fixed[name] = one_amount(requests, name, name, value)
    if not drawn:
        yield replace(pod, requests=tuple(sorted(fixed.items()))), count
        return
    for position in range(count):
        chosen = {
            name: least + (mix(options.seed + group, position * len(drawn) + place) & SPREAD_BITS) % (most - least + 1)
            for place, (name, (least, most)) in enumerate(drawn.items())
        }
        yield replace(pod, requests=tuple(sorted((fixed | chosen).items()))), 1


def bounds(table: Table, resource: str) -> tuple[int, int]:
    """``{least = ..., most = ...}`` of a resource."""
    inner = table.table(resource, {"least": Key("", ""), "most": Key("", "")})
    if set(inner.values) != {"least", "most"}:
        table.fail(resource, 'has to be an amount, or {least = "50m", most = "2"}')
    least, most = (one_amount(inner, key, resource, inner.values[key]) for key in ("least", "most"))
    if least > most:
        inner.fail("least", f"is more than {resource}.most")
    return least, most


def read_pod(table: Table) -> Pod:
    """What the pods of a table share, but for their requests."""
    own = labels(table, "labels")
    affinity = table.table("affinity", keys.AFFINITY)
    required, preferred = node_affinity(affinity.table("nodeAffinity", keys.NODE_AFFINITY))
    near, attracted = pod_affinity(affinity.table("podAffinity", keys.POD_AFFINITY), own, 1)
    away, repelled = pod_affinity(affinity.table("podAntiAffinity", keys.POD_AFFINITY), own, -1)
    images = tuple(map(full_name, texts(table, "images")))
    return Pod(
        namespace=table.text("namespace"),
        labels=own,
        priority=table.integer("priority"),
        preempts=one_of(table, "preemptionPolicy", ("PreemptLowerPriority", "Never")) != "Never",
        containers=max(table.integer("containers"), len(images)),
        node_name=table.text("nodeName"),
        node_selector=labels(table, "nodeSelector"),
        affinity=required,
        preferences=preferred,
        tolerations=tuple(map(toleration, table.tables("tolerations", keys.TOLERATION))),
        ports=tuple(map(host_port, table.tables("hostPorts", keys.HOST_PORT))),
        images=images,
        spreads=tuple(spread(each, own) for each in table.tables("topologySpreadConstraints", keys.SPREAD)),
        near=near,
        away=away,
        preferred=(*attracted, *repelled),
    )
