"""Workloads: TOML in, a frozen Plan out, or an error that names file, line, key and the nearest right name.

A workload says what to do, never to whom. What makes no sense is refused here, before any server is started.
``workload_keys`` has the keys with their types and bounds; here is what they become, and how they fit together.
"""

import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from kvbench.config.application import ApplicationPlan, application_of
from kvbench.config.faults import CLIENT, faults_of, rules_of
from kvbench.config.rate_cap import capped
from kvbench.config.source import ConfigError, Document
from kvbench.config.table import Table
from kvbench.config.workload_files import WORKLOADS_FOLDER, find_workload
from kvbench.config.workload_keys import GATE, KEYS, LOAD, OPERATION, OPERATION_KEYS, PHASE, TOP, VALUES, WATCH
from kvbench.faults.plan import Fault
from kvbench.load.plan import Keys, Operation, Phase, Plan, Rules, Values
from kvbench.load.shares import unused_shares
from kvbench.ops.kinds import KINDS_BY_NAME, Kind

if TYPE_CHECKING:
    from kvbench.config.pods import PodsWorkload

__all__ = ["ConfigError", "Workload", "effective", "load_workload", "with_load"]

CHECKED_VALUE_BYTES_MIN = 8
"""Values are told apart by their first bytes."""
WATCHED_VALUE_BYTES_MIN = 16
"""A watched put carries its send time in its value."""
OWN_PHASES = ("parents", "preload")
NOT_IN_A_MIX = {
    Kind.WATCH: "is not part of the mix: use [watch] watchers, which creates watches before the first phase",
    Kind.MAKE_PARENT: "is a setup step that kvbench performs automatically",
}
TABLES = {"load": LOAD, "keys": KEYS, "values": VALUES, "watch": WATCH, "client": CLIENT, "gate": GATE}
MIX: Mapping[str, Kind] = {name: kind for name, kind in KINDS_BY_NAME.items() if kind not in NOT_IN_A_MIX}


@dataclass(frozen=True)
class Workload:
    """A validated workload."""

    name: str
    question: str
    plan: Plan
    description: str
    path: Path
    settings: tuple[str, ...] = ()
    """The ``--set`` options that changed it, as typed."""
    notes: tuple[str, ...] = ()
    """What of the file gave way to them, in sentences."""
    placing: "PodsWorkload | None" = None
    """The nodes and pods of one that places pods; ``config.pods_run`` makes its plan."""
    faults: tuple[Fault, ...] = ()
    live: bool = False
    application: ApplicationPlan | None = None


def load_workload(name: str | os.PathLike[str], settings: Sequence[str] = ()) -> Workload:
    """Read a workload by name or path, apply ``--set`` options, and check everything.

    Raises ConfigError: file (or option), line, key, what is wrong, and the nearest right name.
    """
    path = find_workload(os.fspath(name))
    shown = str(path) if path.parent != WORKLOADS_FOLDER else f"workloads/{path.name}"
    document = Document.read(path, shown)
    if "pods" in document.values:
        raise ConfigError(f"{shown}: is a pod workload; use it with `kvbench run` or `kvbench schedule`")
    for setting in settings:
        document.override(setting)
    top = Table(document, (), document.values, TOP)
    _check_top_names(top)
    top.table("gate", GATE)
    question, description = " ".join(top.text("question").split()), top.text("description").strip()
    plan = capped(_plan(top, path.parent), top.table("load", LOAD).number("max_rate_ops_s"))
    faults = faults_of(top, plan.phases)
    return Workload(
        path.stem, question, plan, description, path, tuple(settings), tuple(document.notes), faults=faults,
        live=top.flag("live"), application=application_of(top, plan.phases),
    )  # fmt: skip


def effective(workload: Workload) -> dict[str, Any]:
    """Everything a run did, in plain values for the manifest: the plan with kinds by name."""
    plan = asdict(workload.plan)
    rules = plan.pop("rules")
    # Only what is set: results of versions without these keys stay comparable.
    if workload.plan.rules != Rules():
        plan["rules"] = rules
    if replay := plan.pop("replay"):
        plan["replay"] = {"sha256": replay["sha256"], "speed": replay["speed"]}
    if not any(map(workload.plan.may_coalesce, workload.plan.phases)):
        plan.pop("coalesce")
    if not workload.plan.max_rate_ops_s:
        plan.pop("max_rate_ops_s")
    if workload.faults:
        plan["faults"] = [fault.describe() for fault in sorted(workload.faults, key=lambda fault: fault.at_s)]
    if not workload.plan.check:
        # Results of versions without this key stay comparable.
        plan.pop("check")

    def named(operations: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
        return [{**operation, "kind": Kind(operation["kind"]).name.lower()} for operation in operations]

    plan["operations"] = named(plan["operations"])
    plan["phases"] = [{**phase, "operations": named(phase["operations"])} for phase in plan["phases"]]
    if workload.placing is not None:
        plan["placing"] = workload.placing.described()
    return {
        "name": workload.name,
        "question": workload.question,
        "description": workload.description,
        "settings": list(workload.settings),
        "client": rules,
        "plan": plan,
    }


def with_load(
    workload: Workload, *, threads: int | None = None, cpus: tuple[int, ...] = (), seed: int | None = None
) -> Workload:
    """The workload with what the command line says about the load engine. Raises ConfigError."""
    plan = workload.plan
    if threads is not None:
        if not 1 <= threads <= plan.connections:
            raise ConfigError(
                f"--load-threads {threads}: has to be from 1 to the number of connections, {plan.connections}:"
                " a thread without a connection has nothing to do"
            )
        plan = replace(plan, threads=threads)
        if unused_shares(plan.in_flight_max, plan.phases, threads):
            raise ConfigError(
                f"--load-threads {threads}: at most {plan.in_flight_max} requests in flight (load.max_in_flight) would"
                " leave some with nothing to do"
            )
    if cpus:
        plan = replace(plan, cpus=cpus)
    if seed is not None:
        plan = replace(plan, seed=seed)
    return replace(workload, plan=plan)


def _check_top_names(top: Table) -> None:
    """Refuse unknown top-level keys; one that is a key of some table gets that table's name in the answer."""
    known = (*TOP, *TABLES, "operations", "phases", "faults", "application", "application_events")
    for key in top.values:
        if key in known:
            continue
        homes = [f"{table}.{key}" for table, keys in TABLES.items() if key in keys]
        if homes:
            where = top.document.where((key,))
            raise ConfigError(f'{where}: unknown key "{key}"; did you mean "{homes[0]}"?')
        top.fail_unknown(key, known)


def _plan(top: Table, folder: Path) -> Plan:
    load, watch = top.table("load", LOAD), top.table("watch", WATCH)
    keys = _keys(top.table("keys", KEYS))
    if top.text("recording"):
        from kvbench.config.replay import replay_plan  # pandas is slow to import

        return replay_plan(top, folder, keys.prefix)
    if load.number("speed") != 1:
        load.fail("speed", "applies only to workloads from `kvbench record`; set a phase's rate_ops_s instead")
    values = _values(top.table("values", VALUES))
    operations = _operations(top.table("operations", {}), keys)
    if not operations:
        raise ConfigError(f"{top.document.where(('operations',))}: the table [operations] is missing or empty")
    phases = _phases(top, load.text("mode"), keys)
    watchers = watch.integer("watchers")
    if watchers and min(values.sizes_bytes) < WATCHED_VALUE_BYTES_MIN:
        top.table("values", VALUES).fail(
            "sizes_bytes" if "sizes_bytes" in top.table("values", VALUES).values else "size_bytes",
            f"has to be at least {WATCHED_VALUE_BYTES_MIN} with watchers: a watched put carries its send time",
        )
    is_checked = top.flag("check")
    if is_checked and min(values.sizes_bytes) < CHECKED_VALUE_BYTES_MIN:
        top.table("values", VALUES).fail(
            "sizes_bytes" if "sizes_bytes" in top.table("values", VALUES).values else "size_bytes",
            f"has to be at least {CHECKED_VALUE_BYTES_MIN} with check = true, which tells values apart by these bytes",
        )
    clients, connections = _clients(load, phases)
    threads = _threads(load, connections, clients)
    return Plan(
        operations=operations,
        phases=phases,
        keys=keys,
        values=values,
        clients=clients,
        connections=connections,
        think_time_s=load.number("think_time_ms") / 1e3,
        timeout_s=load.number("timeout_s"),
        coalesce=load.flag("coalesce"),
        in_flight_max=_in_flight_max(load, phases, threads),
        watchers=watchers,
        watched_keys=_of_keys(watch, "keys", watch.integer("keys"), keys) if watchers else 1,
        watch_connections=watch.integer("connections"),
        preload=_preload(load, keys),
        threads=threads,
        session_timeout_s=load.number("session_timeout_s"),
        rules=rules_of(top.table("client", CLIENT)),
        check=is_checked,
    )


def _clients(load: Table, phases: tuple[Phase, ...]) -> tuple[int, int]:
    clients = load.integer("clients")
    connections = load.integer("connections", min(100, clients))
    if connections <= clients or not any(phase.arrival == "closed" for phase in phases):
        return clients, connections
    problem = (
        f"does not fit: {connections:,} connections for {clients:,} clients; in a closed loop a client uses one"
        f" connection, so {connections - clients:,} would stay idle (set both load.clients and load.connections)"
    )
    return clients, load.at_most("connections", connections, clients, ("load", "clients"), problem)


def _threads(load: Table, connections: int, clients: int) -> int:
    threads = load.integer("threads")
    for other, most in (("clients", clients), ("connections", connections)):
        problem = f"are {threads}, more than the {most} {other}: some would have nothing to do"
        threads = load.at_most("threads", threads, most, ("load", other), problem)
    return threads


def _in_flight_max(load: Table, phases: tuple[Phase, ...], threads: int) -> int:
    most = load.integer("max_in_flight")
    if unused_shares(most, phases, threads):
        load.fail("max_in_flight", f"is {most}, less than the {threads} load threads: some would never send anything")
    return most


def _of_keys(table: Table, key: str, value: int, keys: Keys) -> int:
    """``value`` keys, of those that there are."""
    problem = f"{'is' if key == 'preload' else 'are'} {value:,}, but there are only {keys.count:,} keys (keys.count)"
    return table.at_most(key, value, keys.count, ("keys", "count"), problem)


def _preload(load: Table, keys: Keys) -> int:
    """``preload``: true for every key, or how many."""
    value = load.values.get("preload", False)
    if isinstance(value, bool):
        return keys.count if value else 0
    return _of_keys(load, "preload", load.as_integer("preload", value), keys)


def _keys(table: Table) -> Keys:
    keys = Keys(
        count=table.integer("count"),
        size_bytes=table.integer("size_bytes"),
        prefix=table.text("prefix"),
        distribution=table.text("distribution"),
        theta=table.number("theta"),
        scramble=table.flag("scramble"),
        hot_keys=table.number("hot_keys"),
        hot_requests=table.number("hot_requests"),
        fanout=table.integer("fanout"),
    )
    if not keys.prefix:
        table.fail("prefix", "cannot be empty: kvbench only ever touches keys under a prefix of its own")
    if not all(" " < letter <= "~" for letter in keys.prefix):
        table.fail("prefix", "has to be printable ASCII without spaces: it is part of every key and of znode paths")
    needed = key_bytes_min(keys)
    if needed > keys.size_bytes:
        table.fail(
            "size_bytes",
            f'is {keys.size_bytes}, too small for {keys.count:,} different keys: the prefix "{keys.prefix}"'
            f" and the digits need {needed} bytes",
        )
    if keys.distribution in ("zipfian", "latest") and keys.theta in (0.0, 1.0):
        reason = "is the uniform distribution" if keys.theta == 0.0 else "makes the Zipfian generator divide by 0"
        table.fail("theta", f"cannot be {keys.theta:g}, which {reason}; 0.99 is the usual value")
    if keys.distribution == "hotspot" and keys.hot_keys in (0.0, 1.0):
        table.fail("hot_keys", f"is {keys.hot_keys:g}: a hotspot is a share of the keys between 0 and 1, such as 0.2")
    return keys


def key_bytes_min(keys: Keys) -> int:
    """The fewest bytes that tell ``count`` keys apart: prefix, decimal digits, and with fanout a directory's too."""
    digits = len(str(keys.count - 1))
    if keys.fanout:
        digits += len(str((keys.count - 1) // keys.fanout)) + 1
    return len(keys.prefix) + digits


def _values(table: Table) -> Values:
    given = table.last_typed("size_bytes", "sizes_bytes")
    if len(given) == 2:
        table.fail("sizes_bytes", "and size_bytes are mutually exclusive")
    key = given[0] if given else "size_bytes"
    items = table.values.get(key, VALUES["size_bytes"].default)
    sizes = tuple(table.as_integer(key, item) for item in (items if isinstance(items, list) else [items]))
    if not sizes:
        table.fail(key, "names no size")
    weights = table.numbers("weights")
    is_new = table.is_typed(key) and len(weights) not in (0, len(sizes)) and not table.is_typed("weights")
    if is_new:
        # The file's weights and distribution are those of the sizes that --set has replaced.
        weights = ()
    default = "weighted" if weights else "fixed" if len(sizes) == 1 else "uniform"
    distribution = default if is_new and not table.is_typed("distribution") else table.text("distribution", default)
    if distribution == "fixed" and len(sizes) != 1:
        table.fail(key, f'has {len(sizes)} sizes, but the distribution "fixed" takes one')
    if distribution == "uniform" and (len(sizes) != 2 or sizes[0] > sizes[1]):
        table.fail(key, 'has to be [least, most] with the distribution "uniform"')
    if distribution == "weighted":
        if len(weights) != len(sizes):
            table.fail("weights", f"has {len(weights)} entries, but there are {len(sizes)} sizes")
        if sum(weights) == 0:
            table.fail("weights", "are all zero, so no size could ever be chosen")
    elif weights:
        table.fail("weights", f'do not apply to the distribution "{distribution}"; "weighted" uses them')
    return Values(sizes, distribution, weights, table.number("compressibility"))


def _operations(table: Table, keys: Keys) -> tuple[Operation, ...]:
    """The mix; operations of weight 0 are left out. Empty only when the table is."""
    found = []
    for name, value in table.values.items():
        kind = KINDS_BY_NAME.get(name)
        if kind is None:
            table.fail_unknown(name, MIX)
        if kind in NOT_IN_A_MIX:
            table.fail(name, NOT_IN_A_MIX[kind])
        found.append(_operation(table, name, kind, value, keys))
    if found and sum(operation.weight for operation in found) == 0:
        table.fail(next(iter(table.values)), "and all other weights are zero, so no operation could ever be chosen")
    return tuple(operation for operation in found if operation.weight > 0)


def _operation(table: Table, name: str, kind: Kind, value: Any, keys: Keys) -> Operation:
    if not isinstance(value, dict):
        value = {"weight": value}
    taken = {key: OPERATION[key] for key in OPERATION_KEYS.get(kind, ("weight",))}
    inner = Table(table.document, (*table.path, name), value, taken).checked()
    return Operation(
        kind=kind,
        weight=inner.number("weight"),
        limit=inner.integer("limit") if kind == Kind.RANGE else 0,
        keys=_of_keys(inner, "keys", inner.integer("keys"), keys) if kind == Kind.TXN else 1,
        ttl_s=inner.integer("ttl_s") if kind == Kind.LEASE_GRANT else int(OPERATION["ttl_s"].default),
    )


def _phases(top: Table, mode: str, keys: Keys) -> tuple[Phase, ...]:
    """The phases that are not switched off. Raises ConfigError when no result would come of them."""
    tables = top.tables("phases", PHASE)
    if not tables:
        raise ConfigError(f"{top.document.shown}: there is no [[phases]] table, so there is nothing to do")
    names: list[str] = []
    phases = []
    for table in tables:
        name = table.text("name")
        if not name or name in OWN_PHASES:
            table.fail("name", f'cannot be "{name}": that name is empty or reserved for kvbench\'s own phases')
        if name in names:
            table.fail("name", f'"{name}" appears twice: phase names must be unique')
        names.append(name)
        phase = _phase(table, name, mode, keys)
        if phase.count or phase.duration_s:
            phases.append(phase)
    if not any(phase.measured for phase in phases):
        off = " (0 seconds and 0 requests switch a phase off)" if len(phases) < len(tables) else ""
        raise ConfigError(f"{top.document.shown}: no phase is measured{off}, so the run would have no result")
    return tuple(phases)


def _phase(table: Table, name: str, mode: str, keys: Keys) -> Phase:
    """A phase, without count and duration when it is switched off."""
    given = table.last_typed("rate_ops_s", "rates_ops_s")
    if len(given) == 2:
        table.fail("rate_ops_s", "and rates_ops_s are mutually exclusive")
    phase = Phase(
        name=name,
        count=table.integer("count"),
        duration_s=table.number("duration_s"),
        measured=table.flag("measured"),
        arrival=table.text("arrival", "closed" if mode == "closed" else "constant"),
        rates_ops_s=table.numbers(given[0]) if given else (),
        operations=_operations(table.table("operations", {}), keys),
    )
    if phase.count or phase.duration_s:
        _check_arrival(table, phase, given[0] if given else "rates_ops_s")
    elif "count" not in table.values and "duration_s" not in table.values:
        table.fail("duration_s", "and count are both missing, so the phase would never end")
    return phase


def _check_arrival(table: Table, phase: Phase, key: str) -> None:
    """Refuse rates that do not fit the arrival. ``key``: the one that gave them."""
    rates = phase.rates_ops_s
    if phase.arrival == "closed":
        if rates:
            table.fail(key, 'does not apply to a closed loop: set arrival = "constant", "poisson", "ramp" or "steps"')
        return
    if phase.arrival in ("constant", "poisson"):
        if len(rates) != 1:
            table.fail("rate_ops_s", f'is missing: the arrival "{phase.arrival}" needs a rate')
        if rates[0] == 0:
            table.fail(key, "is 0, so no request would ever be due")
        return
    if not phase.duration_s:
        table.fail("duration_s", f'is missing: the arrival "{phase.arrival}" spreads its rates over a duration')
    if phase.arrival == "ramp" and len(rates) != 2:
        table.fail("rates_ops_s", 'has to be [first, last] for the arrival "ramp"')
    if not rates or sum(rates) == 0:
        table.fail("rates_ops_s", "has no rate above 0, so no request would ever be due")
