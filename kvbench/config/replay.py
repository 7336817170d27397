"""The plan of a workload that replays a recording."""

import hashlib
from pathlib import Path

from kvbench.config.faults import CLIENT, rules_of
from kvbench.config.source import ConfigError
from kvbench.config.table import Table
from kvbench.config.workload_keys import KEYS, LOAD, PHASE, WATCH
from kvbench.load.plan import RECORDED, Keys, Phase, Plan, Replay, Values
from kvbench.load.recording import DURATION_S_MAX, directories, read_recording

PRELOAD_CLIENTS, CONNECTIONS = 64, 16


def replay_plan(top: Table, folder: Path, prefix: str) -> Plan:
    """``folder`` holds the workload file. Raises ConfigError."""
    load, watch = top.table("load", LOAD), top.table("watch", WATCH)
    _refuse_unused(top, prefix)
    path = (folder / Path(top.text("recording")).expanduser()).absolute()
    try:
        recording = read_recording(path)
    except ValueError as error:
        top.fail("recording", f"{path} {error}")
    with path.open("rb") as file:
        digest = hashlib.file_digest(file, "sha256").hexdigest()
    speed, keys, sizes = load.number("speed"), recording.keys, recording.rows["value_bytes"]
    duration_s = recording.duration_s / speed
    if duration_s > DURATION_S_MAX:
        load.fail("speed", f"is too low: the replay would take more than {DURATION_S_MAX:,} s")
    prefixes = recording.select("watch")["key"].nunique()
    watchers = watch.integer("watchers", prefixes)
    if watchers and not prefixes:
        watch.fail("watchers", "must be 0: the recording has no watched prefixes")
    return Plan(
        operations=recording.operations(),
        phases=(_phase(top, duration_s, len(recording.requests) / duration_s),),
        keys=Keys(len(keys), len(prefix) + sum(map(len, keys)) // len(keys), prefix, RECORDED),
        values=Values((int(sizes.sum() // max((sizes > 0).sum(), 1)),)),
        clients=PRELOAD_CLIENTS,
        connections=load.integer("connections", CONNECTIONS),
        timeout_s=load.number("timeout_s"),
        in_flight_max=load.integer("max_in_flight"),
        watchers=watchers,
        watched_keys=max(prefixes, 1),
        watch_connections=watch.integer("connections"),
        preload=len(recording.select("exists")),
        session_timeout_s=load.number("session_timeout_s"),
        rules=rules_of(top.table("client", CLIENT)),
        replay=Replay(str(path), digest, speed, len(directories(keys))),
    )


def _refuse_unused(top: Table, prefix: str) -> None:
    keys = top.table("keys", KEYS)
    unused = [
        (top, {"operations", "values"}),
        (keys, set(KEYS) - {"prefix"}),
        (top.table("load", LOAD), {"mode", "clients", "think_time_ms", "preload", "threads"}),
        (top.table("watch", WATCH), {"keys"}),
        *((phase, set(PHASE) - {"name", "duration_s"}) for phase in top.tables("phases", PHASE)),
    ]
    for table, names in unused:
        for name in sorted(names & set(table.values)):
            table.fail(name, "does not apply to a recording; to change the rate, set load.speed")
    if top.flag("check"):
        top.fail("check", "is not available for a recording")
    if not prefix.endswith("/"):
        keys.fail("prefix", "must end in / for a recording")


def _phase(top: Table, duration_s: float, rate_ops_s: float) -> Phase:
    tables = top.tables("phases", PHASE)
    if [table.text("name") for table in tables] != ["measure"]:
        raise ConfigError(f'{top.document.shown}: a recording needs exactly one [[phases]] table, named "measure"')
    wanted_s = tables[0].number("duration_s") or duration_s
    if wanted_s > duration_s:
        top.document.notes.append(f"the recording ends after {duration_s:.1f} s at this speed")
    return Phase("measure", duration_s=min(wanted_s, duration_s), arrival=RECORDED, rates_ops_s=(rate_ops_s,))
