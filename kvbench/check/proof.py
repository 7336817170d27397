"""A violation as people can follow it: the fewest operations that prove it, told in the order of time."""

from collections.abc import Callable

import numpy as np
import numpy.typing as npt

from kvbench.check.findings import Violation
from kvbench.check.linearizable import check_history
from kvbench.ops.history import ABSENT, CAS, DELETE, EVENT, NEVER, READ, REFUSED, UNKNOWN, WATCH, WRITE

History = npt.NDArray[np.void]
CONFIGURATIONS = 1 << 14
"""Of each search while a history is made smaller; what it cannot decide stays."""
SHRINK_MAX = 5_000
"""Operations beyond which a history is only cut, not thinned out: each attempt is a search."""


def is_wrong(history: History) -> bool:
    """Whether a history certainly has no order."""
    return bool(check_history(history, configurations=CONFIGURATIONS).violations)


def smallest(history: History, violation: Violation) -> History:
    """The fewest records found that still prove a violation, by their beginnings.

    Each step keeps it a proof: a linearizable history stays so when it is cut off at some time, when what only looked
    is left out, and when a write is left out that nobody saw.
    """
    proof = history[list(violation.rows)]
    proof = proof[np.argsort(proof["invoked"], kind="stable")]
    if (proof["act"] > CAS).any() or (proof["key"] < 0).any() or not is_wrong(proof):
        return proof  # a watch, a range, a lease, or two answers, contradict what others say of revisions
    proof = cut_off(proof)
    if len(proof) > SHRINK_MAX:
        return proof
    proof = thin_out(proof, lambda left, dropped: True, (proof["act"] == READ) | (proof["seen"] == REFUSED))
    if not (proof["seen"] == REFUSED).any():
        proof = thin_out(proof, was_not_seen, proof["act"] != READ)
    return proof


def until(history: History, end: int) -> History:
    """What was known of a history at a time: what had not been answered has an unknown outcome."""
    known = history[history["invoked"] <= end]
    pending = (known["returned"] > end) | (known["seen"] == UNKNOWN)
    known["seen"][pending], known["returned"][pending] = UNKNOWN, NEVER
    cut: History = known[~pending | (known["act"] != READ)]
    return cut


def cut_off(history: History) -> History:
    """The shortest beginning of a history that is wrong already."""
    ends = np.unique(history["returned"][history["seen"] != UNKNOWN])
    right, wrong = -1, len(ends) - 1
    while wrong - right > 1:
        middle = (right + wrong) // 2
        if is_wrong(until(history, int(ends[middle]))):
            wrong = middle
        else:
            right = middle
    return until(history, int(ends[wrong]))


def thin_out(
    history: History, may_go: Callable[[History, History], bool], candidates: npt.NDArray[np.bool_]
) -> History:
    """Leave out candidates, many at once and then one by one, as long as ``may_go`` and the rest is still wrong."""
    size = max(1, int(candidates.sum()) // 2)
    while True:
        places = np.flatnonzero(candidates)
        for first in range(0, len(places), size):
            kept = np.ones(len(history), np.bool_)
            kept[places[first : first + size]] = False
            if may_go(history[kept], history[~kept]) and is_wrong(history[kept]):
                history, candidates = history[kept], candidates[kept]
                break
        else:
            if size == 1:
                return history
            size //= 2


def was_not_seen(left: History, dropped: History) -> bool:
    """Whether no operation left says that it saw one of the values that the dropped ones wrote."""
    values = np.where(dropped["act"] == DELETE, ABSENT, dropped["value"])
    found = left["value"][left["act"] == READ]
    compared = left["expected"][left["act"] == CAS]
    return not np.isin(values, np.concatenate([found, compared])).any()


def name_of(number: int) -> str:
    """A, B, ... Z, AA, AB ..."""
    return (name_of(number // 26 - 1) if number >= 26 else "") + chr(65 + number % 26)


def text_of(violation: Violation, proof: History) -> str:
    """A violation and the operations that prove it, a line each; values are called A, B and so on."""
    names = {ABSENT: "nothing"}
    for operation in proof[proof["key"] >= 0]:
        for column in ("expected", "value"):
            value = int(operation[column])
            if value not in names and (column == "value" or operation["act"] == CAS):
                names[value] = name_of(len(names) - 1)
    begin = int(proof["invoked"].min()) if len(proof) else 0
    lines = [violation.what, "", "    begun      ended      client  what"]
    for operation in proof:
        begun = f"{(int(operation['invoked']) - begin) / 1e9:.6f}"
        ended = "-" if operation["seen"] == UNKNOWN else f"{(int(operation['returned']) - begin) / 1e9:.6f}"
        lines.append(f"    {begun:<10} {ended:<10} {int(operation['client']):<7} {describe(operation, names)}")
    return "\n".join([*lines, "", "Times are seconds since the first operation began."])


def describe(operation: np.void, names: dict[int, str]) -> str:
    """An operation in words."""
    if operation["key"] < 0:
        return describe_range_or_lease(operation)
    act, seen = int(operation["act"]), int(operation["seen"])
    value, expected = names[int(operation["value"])], names.get(int(operation["expected"]), "")
    key = f"key {int(operation['key'])}"
    if act == DELETE:
        said = f"deleted {key}"
    elif act == WRITE:
        said = f"wrote {value} to {key}"
    elif act == CAS:
        refused = seen == REFUSED
        said = f"{'failed to replace' if refused else 'replaced'} {expected} with {value} in {key}"
    elif act == WATCH:
        said = f"began to watch {key}"
    else:
        said = f"{'was notified of' if act == EVENT else 'found'} {value} in {key}"
        if operation["found_revision"] > 0:
            said += f", written at revision {int(operation['found_revision'])}"
    if seen == UNKNOWN:
        return f"{said} (outcome unknown: no response)"
    return said + (f" (revision {int(operation['revision'])})" if operation["revision"] > 0 else "")


def describe_range_or_lease(operation: np.void) -> str:
    """A range in words, or what was done with a lease, which has no revision."""
    if operation["revision"] > 0:
        found = f"found {int(operation['found_revision']):,} keys in the range from key {-1 - int(operation['key'])} on"
        return f"{found} (revision {int(operation['revision'])})"
    lease = "the lease"
    if operation["act"] == READ:
        return f"found {lease} {'gone' if operation['value'] == ABSENT else 'alive'}"
    said = f"{'revoked' if operation['act'] == DELETE else 'was granted'} {lease}"
    return f"{said} (outcome unknown: no response)" if operation["seen"] == UNKNOWN else said
