"""Workloads and studies written out: every key as Markdown for the manual, and whole workloads to start from."""

import json
import textwrap
from collections.abc import Mapping
from typing import Any

from kvbench.config.application import APPLICATION, APPLICATION_EVENT
from kvbench.config.faults import CLIENT, FAULT
from kvbench.config.pods_keys import BUDGETS, EVENTS, NAMESPACES, NODES, PODS, SCHEDULER, STORE
from kvbench.config.source import Document, decode
from kvbench.config.study_keys import CITED, MAIN, STUDY, VARIANT
from kvbench.config.table import Key, KeyTable
from kvbench.config.trace import TRACE
from kvbench.config.workload import MIX, load_workload
from kvbench.config.workload_keys import GATE, KEYS, LOAD, OPERATION, OPERATION_KEYS, PHASE, TOP, VALUES, WATCH

TABLES: Mapping[str, tuple[str, KeyTable]] = {
    "": ("", TOP),
    "[load]": ("Clients, connections and pacing.", LOAD),
    "[keys]": ("The key space and how requests choose from it.", KEYS),
    "[values]": ("Sizes and content of values.", VALUES),
    "[operations]": ("The mix: how often each operation is chosen, relative to the others.", OPERATION),
    "[watch]": ("Watches that run alongside the load.", WATCH),
    "[client]": ("How clients handle unresponsive servers and lost connections, on any store.", CLIENT),
    "[[phases]]": ("One table per phase of the load, in order.", PHASE),
    "[gate]": ("Settings for `kvbench gate`. Command-line options override them.", GATE),
    "[[faults]]": ("One table per fault to inject under load (docs/faults.md).", FAULT),
    "[application]": (
        "A service that finds its replicas through the store, in the live view (docs/live.md).",
        APPLICATION,
    ),
    "[[application_events]]": ("One table per change to the application's replicas.", APPLICATION_EVENT),
}
POD_TABLES: Mapping[str, tuple[str, KeyTable]] = {
    "[scheduler]": ("How decisions are made.", SCHEDULER),
    "[store]": ("How pods are written to the store. `kvbench schedule` uses no store.", STORE),
    "[[nodes]]": ("One table for each kind of node.", NODES),
    "[[namespaces]]": ("Needed only if a `namespaceSelector` matches on labels.", NAMESPACES),
    "[[disruptionBudgets]]": ("Preemption chooses the victims that violate the fewest of these budgets.", BUDGETS),
    "[[pods]]": ("One table for each kind of pod, in the order of their arrival.", PODS),
    "[trace]": ("Take nodes and pods from a real cluster's trace instead of the tables above (`pods-openb`).", TRACE),
    "[[events]]": (
        "One table per event during a run, at most 100. `kvbench schedule` ignores them.",
        EVENTS,
    ),
}
STUDY_TABLES: Mapping[str, tuple[str, KeyTable]] = {
    "": ("", STUDY),
    "[main]": ("The figure on which the answer is based. It is fixed before the first run.", MAIN),
    "[[variants]]": ("One table per variant. Each variant applies to every target and workload.", VARIANT),
    "[[cited]]": (
        "Figures published elsewhere. They are shown for context and never compared with the study's.",
        CITED,
    ),
}
WIDTH = 100
CONVENTION = "Commented-out keys are not set; remove the # to set one."


def keys_table() -> str:
    """Every key of a workload with type, unit, default, bounds and meaning, as Markdown."""
    return _key_tables(TABLES)


def pods_table() -> str:
    """The same for workloads that place pods on nodes."""
    return _key_tables(POD_TABLES)


def study_keys_table() -> str:
    """The same for studies."""
    return _key_tables(STUDY_TABLES)


def _key_tables(tables: Mapping[str, tuple[str, KeyTable]]) -> str:
    lines = []
    for title, (meaning, keys) in tables.items():
        if title:
            lines += ["", f"## `{title}`", meaning, ""]
        lines += ["| key | type | unit | default | min, max | meaning |", "|---|---|---|---|---|---|"]
        lines += [_line(name, key) for name, key in keys.items()]
    return "\n".join(lines)


def _line(name: str, key: Key) -> str:
    default = key.default_said or f"`{toml(key.default)}`"
    bounds = f"{_number(key.least)}, {_number(key.most)}" if key.most is not None else ""
    choices = f" One of {', '.join(f'`{choice}`' for choice in key.choices)}." if key.choices else ""
    return f"| `{name}` | {key.type} | {key.unit} | {default} | {bounds} | {key.meaning}{choices} |"


def _number(value: float | None) -> str:
    return "" if value is None else f"{value:,.0f}" if value == int(value) else f"{value:g}"


def starting_file(name: str) -> str:
    """A workload as a file of one's own to start from: its values, and every other key with its default.

    It loads to the same plan. Raises ConfigError for an unknown name.
    """
    workload = load_workload(name)
    if workload.plan.replay:
        return decode(workload.path.read_bytes(), name)
    values = Document.read(workload.path, name).values
    lines = [
        f"# {workload.question}",
        f"# Run it: kvbench run FILE. {CONVENTION}",
        "",
        f"question = {toml(workload.question)}",
        f"description = {_long(workload.description)}",
        "",
        *_settings(values, {key: TOP[key] for key in ("check", "live")}),
    ]
    for title, (meaning, keys) in TABLES.items():
        name = title.strip("[]")
        if name == "operations":
            lines += ["", f"# {_plain(meaning)}", title, *_operations(values[name])]
        elif title.startswith("[["):
            for place, table in enumerate(values.get(name, ())):
                lines += ["", *([f"# {_plain(meaning)}"] if place == 0 else []), title]
                lines += _settings(table, keys) if place == 0 else [f"{key} = {toml(table[key])}" for key in table]
            if name not in values:
                lines += ["", f"# {_plain(meaning)}", f"#{title}", *_settings({}, keys)]
        elif name:
            lines += ["", f"# {_plain(meaning)}", title, *_settings(values.get(name, {}), keys)]
    return "\n".join(lines) + "\n"


def _settings(values: Mapping[str, Any], keys: KeyTable) -> list[str]:
    """Every key of a table below its meaning; those that are not set behind a #."""
    lines: list[str] = []
    for name, key in keys.items():
        unit = f" ({key.unit})" if key.unit else ""
        choices = f" One of {', '.join(key.choices)}." if key.choices else ""
        meaning = _plain(f"{key.meaning}{choices}{unit}")
        lines += textwrap.wrap(meaning, WIDTH, initial_indent="# ", subsequent_indent="# ")
        shown = values.get(name, key.example if key.default is None else key.default)
        lines.append(f"{'' if name in values else '#'}{name} = {toml(shown)}")
    return lines


def _operations(values: Mapping[str, Any]) -> list[str]:
    """The mix, then every other operation with the options that it takes."""
    others = {name: kind for name, kind in MIX.items() if name not in values}
    lines = [f"{name} = {toml(value)}" for name, value in values.items()]
    for name, kind in others.items():
        options = {key: OPERATION[key].default for key in OPERATION_KEYS.get(kind, ())}
        lines.append(f"#{name} = {toml(options or 1)}")
    return lines


def _plain(text: str) -> str:
    return text.replace("`", "")


def _long(text: str) -> str:
    """A text of several lines as TOML, line for line where nothing in it has to be escaped."""
    return toml(text) if "\\" in text or '"""' in text else f'"""\n{text}\n"""'


def toml(value: Any) -> str:
    """A value as TOML."""
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{key} = {toml(item)}" for key, item in value.items()) + " }"
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(toml, value))}]"
    if isinstance(value, int) and not isinstance(value, bool) and value >= 100_000:
        return f"{value:_}"
    return json.dumps(value, ensure_ascii=False)
