"""What opponents ask: versions, flags, fsync, members, heap, what an answer promises, what shared the machine."""

import shlex
from collections.abc import Mapping, Sequence
from typing import Any

from kvbench.client.operations import OPERATIONS, PROTOCOLS
from kvbench.compare import numbers
from kvbench.compare.identity import server_commit
from kvbench.ops.kinds import KIND_NAMES
from kvbench.report.blocks import Card, Cell, Column, Table
from kvbench.report.views import ReportView, TargetView, changed, number, table
from kvbench.store_kinds import store_kind

OWN_STORE = (
    "This store is kvbench's own, written by the makers of this benchmark: treat its figures with extra caution."
    " docs/store.md says where it differs from etcd."
)
CLASSES_MAX = 3
"""Files of a class path that are named; a JVM gets dozens."""


def caption_of(view: ReportView) -> str:
    """What a picture must say that is seen without its page."""
    manifest = view.manifest
    plan, machine = table(manifest.get("plan")), table(manifest.get("machine"))
    runs = f"{view.repeats} runs each" if view.repeats > 1 else "one run each" if len(view.targets) > 1 else "one run"
    shortest = min((run.end_s for target in view.targets for run in target.runs), default=view.end_s)
    unequal = shortest < 0.9 * view.end_s
    parts = [
        "; ".join(target.label for target in view.targets),
        _joined([f"workload {view.workload}{_changed(view)}", _clients(view, plan)]),
        _joined([machine.get("cpu_model"), _cores(machine), _file_system(manifest)]),
        f"{runs} of {'up to ' if unequal else ''}{_lasted(view.end_s)}",
        dates_of(view),
        f"kvbench {view.kvbench}",
    ]
    return " · ".join(part for part in parts if part)


def dates_of(view: ReportView) -> str:
    """The day of the runs, or their first and last day."""
    days = sorted({str(run.manifest.get("started", ""))[:10] for run in view.stored} - {""})
    return " to ".join(dict.fromkeys(days[:1] + days[-1:]))


def _changed(view: ReportView) -> str:
    settings = changed(view.manifest)
    return f" with {settings}" if settings else ""


def _lasted(seconds: float) -> str:
    """A run's length as one says it."""
    for scale, unit in ((3600, "h"), (60, "min")):
        if seconds >= 1.5 * scale:
            return f"{round(seconds / scale, 1):g} {unit}"
    return f"{seconds:.0f} s"


def machine_facts(view: ReportView) -> list[tuple[str, str]]:
    """Where and how it was run."""
    manifest = view.manifest
    plan, machine = table(manifest.get("plan")), table(manifest.get("machine"))
    keys = table(plan.get("keys"))
    memory = numbers.size(number(machine.get("memory_bytes")) or None)
    local = any(target.target.get("local", True) for target in view.targets)
    shared = "kvbench and all servers ran on this machine and shared its cores, memory and disk" if local else ""
    facts = [
        ("Started", str(manifest.get("started", ""))),
        ("Clients", _joined([_clients(view, plan), f"{number(plan.get('connections'))} connections"])),
        ("Keys", _keys(keys)),
        ("Machine", _joined([machine.get("cpu_model"), _cores(machine), memory])),
        ("Shared", shared),
        ("Kernel", str(machine.get("kernel", ""))),
        ("File system", _file_system(manifest)),
        ("kvbench", _joined([view.kvbench, str(manifest.get("commit", ""))[:12]])),
    ]
    return [(name, value) for name, value in facts if value]


def _clients(view: ReportView, plan: Mapping[str, Any]) -> str:
    """Empty for open loops, whose requests come by a schedule."""
    is_open = all(phase.entry["loop"] == "open" for phase in view.phases())
    clients = 0 if is_open else number(plan.get("clients"))
    return f"{clients:,} clients" if clients else ""


def _keys(keys: Mapping[str, Any]) -> str:
    if "count" not in keys:
        return ""
    return f"{number(keys['count']):,} of {keys.get('size_bytes', '?')} bytes, {keys.get('distribution', '?')}"


def _cores(machine: Mapping[str, Any]) -> str:
    return f"{machine['cpus']} cores" if machine.get("cpus") else ""


def _file_system(manifest: Mapping[str, Any]) -> str:
    of_data = table(table(manifest.get("file_systems")).get("data"))
    return str(of_data.get("kind") or table(manifest.get("machine")).get("file_system", ""))


def _joined(parts: Sequence[Any]) -> str:
    return ", ".join(str(part) for part in parts if part and part != numbers.MISSING)


def target_card(target: TargetView) -> Card:
    """How one target was set up."""
    about = target.target
    members = number(about.get("members")) or 1
    facts = [
        ("Version", _joined([f"{about.get('kind', '')} {about.get('version', '')}".strip(), *_build(about)])),
        ("Commit", server_commit(target.manifest)),
        ("Built with", about["build"] if isinstance(about.get("build"), str) else ""),
        ("Started", str(target.manifest.get("started", ""))),
        ("Members", f"{members}{'' if about.get('local', True) else ', not started by kvbench'}"),
        ("fsync", _setting(about, "fsync")),
        ("Snapshots", _setting(about, "snapshots")),
        ("Java heap", numbers.size(about["heap_bytes"]) if about.get("heap_bytes") else ""),
        ("Data limit", numbers.size(about["quota_bytes"]) if about.get("quota_bytes") else ""),
        ("Cores", ", ".join(map(str, about.get("cpus") or ()))),
        ("Specified as", str(about.get("text", ""))),
    ]
    text = OWN_STORE if store_kind(about.get("kind", "")).built_in else ""
    return Card(target.place, target.label, tuple((name, value) for name, value in facts if value), text)


def _build(about: Mapping[str, Any]) -> list[str]:
    """What the program says of itself beyond its version."""
    build = about["build"] if isinstance(about.get("build"), list) else []
    lines = [str(line) for line in (*build, *(about.get("java") or ())[:1])]
    return [line for line in lines if "Version: " not in line or "Go " in line]


def _setting(about: Mapping[str, Any], name: str) -> str:
    """on or off, what that means for this server, and the flags that it became."""
    known = (about.get("settings") or {}).get(name) or {}
    value = about.get(name)
    shown = {True: "on", False: "off"}.get(value, str(value)) if isinstance(value, bool) else str(value or "")
    flags = " ".join(map(str, known.get("flags") or ()))
    return ": ".join(filter(None, (shown, str(known.get("cost", ""))))) + (f" ({flags})" if flags else "")


def operations_table(view: ReportView) -> Table | None:
    """What each operation was on the wire, and what its answer promises."""
    kinds = {KIND_NAMES[kind]: kind for kind in OPERATIONS}
    protocols: dict[str, list[str]] = {}
    for target in view.targets:
        kind = str(target.target.get("kind", ""))
        if kind in PROTOCOLS:
            names = protocols.setdefault(PROTOCOLS[kind], [])
            names += [] if kind in names else [kind]
    rows = [
        (
            Cell((operation,)),
            *(Cell((f"{entry.wire.replace('`', '')}. {entry.guarantee.replace('`', '')}",)) for entry in entries),
        )
        for operation in view.operations
        if operation in kinds
        for entries in [[OPERATIONS[kinds[operation]][protocol] for protocol in protocols]]
    ]
    if not rows or not protocols:
        return None
    columns = (
        Column("operation", is_text=True),
        *(Column(", ".join(names), is_text=True, is_long=True) for names in protocols.values()),
    )
    return Table(columns, tuple(rows))


def commands_of(view: ReportView) -> list[tuple[str, tuple[str, ...]]]:
    """How to make this result again, and how the servers were started."""
    found: list[tuple[str, tuple[str, ...]]] = []
    for target in view.targets:
        typed = tuple(shlex.quote(str(word)) for word in target.manifest.get("command") or ())
        if typed and typed not in [command for _, command in found]:
            found.append(("To run it again", typed))
    for target in view.targets:
        commands: Mapping[str, Sequence[str]] = target.target.get("commands") or {}
        for member, command in list(commands.items())[:1]:
            more = f", {member} of {len(commands)}" if len(commands) > 1 else ""
            quoted = tuple(shlex.quote(word) for word in _shortened(list(map(str, command))))
            found.append((f"{target.letter} {target.label}{more}", quoted))
    return found


def _shortened(command: list[str]) -> list[str]:
    """A command line without most of its class path; the manifest has all of it."""
    for place, part in enumerate(command[1:], 1):
        files = part.split(":")
        if command[place - 1] in ("-cp", "-classpath") and len(files) > CLASSES_MAX:
            names = [each.rpartition("/")[2] for each in files[:CLASSES_MAX]]
            return [*command[:place], f"{':'.join(names)} and {len(files) - CLASSES_MAX} more", *command[place + 1 :]]
    return command
