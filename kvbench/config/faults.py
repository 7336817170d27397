"""``[[faults]]`` and ``[client]`` of a workload: every key, and what the tables become."""

import re
from collections.abc import Callable, Sequence
from dataclasses import replace

from kvbench.config.source import nearest
from kvbench.config.table import Key, KeyTable, Table
from kvbench.faults.action import ALL, MAJORITY, MEMBER, Action, Option, OptionError
from kvbench.faults.catalog import ACTIONS
from kvbench.faults.plan import Fault
from kvbench.load.plan import NEXT_MEMBER, RETRIES, SAME_MEMBER, Phase, Rules

WHOLE, NUMBER, TEXT = "whole number", "number", "text"

_TYPES = {bool: "true or false", int: WHOLE, float: NUMBER, str: TEXT}


def _key(option: Option) -> Key:
    kind = _TYPES[type(option.default)]
    return Key(kind, option.meaning, option.default, option.unit, option.least, option.most, option.choices)


def _action_keys() -> KeyTable:
    """The keys of all actions, for the manual. Several actions may give one key different meanings."""
    users: dict[str, dict[Option, list[str]]] = {}
    for action in ACTIONS.values():
        for name, option in action.options().items():
            users.setdefault(name, {}).setdefault(option, []).append(f"`{action.name}`")
    return {
        name: replace(
            _key(next(iter(options))),
            meaning=" ".join(f"{', '.join(actions)}: {option.meaning}" for option, actions in options.items()),
        )
        for name, options in users.items()
    }


_COMMON: KeyTable = {
    "at_s": Key(NUMBER, "Time of the fault, from the start of its phase. Throughput after it is compared with"
                " throughput before it.", None, "s", 1, 1e6, default_said="required", example=10),
    "for_s": Key(NUMBER, "Time until the fault is undone. 0: until the phase ends.", 0.0, "s", 0, 1e6),
    "every_s": Key(NUMBER, "Interval at which the fault repeats until the phase ends. 0: once.", 0.0, "s", 0, 1e6),
    "what": Key(TEXT, " ".join(f"`{name}`: {action.summary}" for name, action in ACTIONS.items()), "kill",
                choices=tuple(ACTIONS)),
    "whom": Key(
        TEXT, "`leader`, `follower`, `member 2`, `majority`, `all`, or `random` (by the seed). The leader is looked up"
        " when the fault begins. Actions on the whole cluster default to `all`.", "leader",
    ),
    "optional": Key(_TYPES[bool], "Skip the fault, with a warning, on targets that do not support it.", False),
    "phase": Key(TEXT, "Phase in which the fault occurs.", None, default_said="the last measured phase",
                 example="measure"),
}  # fmt: skip
FAULT: KeyTable = {**_COMMON, **_action_keys()}

TIMES_MAX = 10_000
"""How often a fault may happen in one phase."""

_RULES = Rules()
CLIENT: KeyTable = {
    "reconnect_to": Key(TEXT, "Where to reconnect after a connection is lost: to the `next` member or the `same` one.",
                        _RULES.reconnect_to, choices=(NEXT_MEMBER, SAME_MEMBER)),
    "reconnect_ms": Key(NUMBER, "Delay before reconnecting. It doubles after each failed attempt, up to 1 s.",
                        _RULES.reconnect_s * 1e3, "ms", 0, 60_000),
    "silence_s": Key(NUMBER, "Drop a connection that stays silent this long while a request is waiting. 0: the"
                     " protocol's default of 30 s.", _RULES.silence_s, "s", 0, 3600),
    "retry": Key(
        TEXT, "Requests to retry within `load.timeout_s`: `nothing`; those that were `refused` and certainly not"
        " applied; or `everything` that could still succeed, which may apply a write twice.",
        _RULES.retry, choices=RETRIES,
    ),
    "retry_ms": Key(NUMBER, "Delay before a retry.", _RULES.retry_s * 1e3, "ms", 0, 60_000),
    "deadline_ms": Key(NUMBER, "Responses slower than this do not count as goodput.",
                       _RULES.deadline_s * 1e3, "ms", 1, 3_600_000),
}  # fmt: skip


def rules_of(table: Table) -> Rules:
    """``[client]``."""
    return Rules(
        reconnect_to=table.text("reconnect_to"),
        reconnect_s=table.number("reconnect_ms") / 1e3,
        silence_s=table.number("silence_s"),
        retry=table.text("retry"),
        retry_s=table.number("retry_ms") / 1e3,
        deadline_s=table.number("deadline_ms") / 1e3,
    )


def faults_of(top: Table, phases: Sequence[Phase]) -> tuple[Fault, ...]:
    """``[[faults]]``, in the order in which they begin. Raises ConfigError for what makes no sense on any target."""
    tables = top.tables("faults", FAULT)
    found = [(_fault(table, phases), table) for table in tables]
    for place, (fault, table) in enumerate(found):
        for other, _ in found[:place]:
            if fault.phase == other.phase and fault.may_conflict(other):
                until = f"until {other.until_s:g} s" if other.for_s else "until the phase ends"
                table.fail(
                    "at_s", f'is {fault.at_s:g}, while the fault "{other.title}" lasts from {other.at_s:g} s {until}:'
                    " both may hit the same member, and one would undo the other",
                )  # fmt: skip
    names = [phase.name for phase in phases]
    return tuple(sorted((fault for fault, _ in found), key=lambda fault: (names.index(fault.phase), fault.at_s)))


def _fault(table: Table, phases: Sequence[Phase]) -> Fault:
    phase = _phase(table, phases)
    action = _action(table)
    whom, member = _whom(table, action)
    fault = Fault(
        phase=phase.name,
        at_s=table.number("at_s")
        if "at_s" in table.values
        else table.fail("at_s", "is missing: give the start time in seconds"),
        action=action,
        whom=whom,
        member=member,
        for_s=table.number("for_s"),
        every_s=table.number("every_s"),
        optional=table.flag("optional"),
    )
    if phase.arrival == "closed":
        table.document.notes.append(
            f'phase "{phase.name}" is a closed loop: clients wait for a server that is down, so fewer requests fail'
            ' than at a constant rate (load.mode = "open")'
        )
    end_s = phase.duration_s or float("inf")
    if fault.at_s >= end_s:
        table.fail("at_s", f'is {fault.at_s:g}, but the phase "{phase.name}" ends after {end_s:g} s')
    if fault.for_s and not action.lasts:
        table.fail("for_s", f"does not apply to {action.name}, which is not undone")
    if whom in (ALL, MAJORITY) and action.takes_down and min(fault.until_s, end_s) >= end_s:
        table.fail(
            "for_s", f"is {fault.for_s:g}, so {fault.title} would never be undone and nothing could be written until"
            " the phase ends. Set a duration",
        )  # fmt: skip
    if fault.every_s:
        _check_repeated(table, fault, end_s)
    try:
        action.validate(whom, fault.for_s)
    except OptionError as error:
        table.fail(error.key, error.problem)
    return fault


def _action(table: Table) -> Action:
    """The action that ``what`` names, with its options."""
    action = ACTIONS[table.text("what")]
    options = action.options()
    for name in table.values:
        if name not in options and name not in _COMMON:
            users = [f'"{other.name}"' for other in ACTIONS.values() if name in other.options()]
            verb = "uses" if len(users) == 1 else "use"
            table.fail(name, f'does not apply to "{action.name}"; {" and ".join(users)} {verb} it')
    if isinstance(version := table.values.get("to"), float):
        # TOML and --set read a version such as 3.6 as a number.
        table = replace(table, values={**table.values, "to": str(version)})
    own = replace(table, keys={name: _key(option) for name, option in options.items()})
    read: dict[type, Callable[[str], object]] = {bool: own.flag, int: own.integer, float: own.number, str: own.text}
    return action(**{name: read[type(option.default)](name) for name, option in options.items()})


def _check_repeated(table: Table, fault: Fault, end_s: float) -> None:
    """Refuse a fault that would begin again before it was undone, or too often."""
    if fault.action.lasts and not 0 < fault.for_s < fault.every_s:
        table.fail("every_s", f"is {fault.every_s:g}: set for_s above 0 and below that, so that it is undone first")
    if end_s == float("inf"):
        table.fail("every_s", f'needs an end: give the phase "{fault.phase}" a duration_s')
    if end_s / fault.every_s > TIMES_MAX:
        table.fail("every_s", f"is {fault.every_s:g}: more than {TIMES_MAX:,} times in one phase; make it longer")


def _phase(table: Table, phases: Sequence[Phase]) -> Phase:
    """The phase named, or the last measured one."""
    if "phase" not in table.values:
        return [phase for phase in phases if phase.measured][-1]
    name = table.text("phase")
    found = next((phase for phase in phases if phase.name == name), None)
    if found is None:
        table.fail("phase", f'is "{name}", which does not exist{nearest(name, [phase.name for phase in phases])}')
    return found


def _whom(table: Table, action: Action) -> tuple[str, int]:
    """(whom, which member): ``member 2``, ``m2`` and ``2`` are the same."""
    value = table.values.get("whom", action.whom[0])
    text = str(value).strip().lower()
    numbered = re.fullmatch(r"(?:member|m)?\s*(\d+)", text)
    if numbered and int(numbered.group(1)) > 0 and MEMBER in action.whom:
        return MEMBER, int(numbered.group(1))
    choices = ["member 2" if whom == MEMBER else whom for whom in action.whom]
    if text not in choices:
        limited = "" if action.whom == Action.whom else f' with "{action.name}"'
        table.fail("whom", f'cannot be "{value}"{limited}{nearest(text, choices)}')
    return text, 0
