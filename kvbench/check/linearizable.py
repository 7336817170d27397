"""Linearizability of the registers of a history, key by key, since it is local (Herlihy and Wing, 1990, section 3.3).

Where every value is written once, sorting decides (``registers``); keys with deletes or compare-and-swaps are searched
(``search``).
"""

import numpy as np
import numpy.typing as npt

from kvbench.check.findings import Findings, Verdict, Violation
from kvbench.check.registers import check_registers, split
from kvbench.check.search import search_key
from kvbench.ops.history import ABSENT, CAS, DELETE, FAILED, OK, READ, REFUSED, UNKNOWN, WRITE


def needs_checking(history: npt.NDArray[np.void]) -> npt.NDArray[np.bool_]:
    """Which operations constrain anything: not those that certainly did nothing, nor reads without an answer."""
    seen = history["seen"]
    constrains: npt.NDArray[np.bool_] = (seen != FAILED) & ((history["act"] != READ) | (seen == OK))
    return constrains


def check_history(history: npt.NDArray[np.void], initial: int = ABSENT, configurations: int = 1 << 20) -> Findings:
    """What contradicts linearizability in a history (HISTORY[n], any order of records).

    Every key holds ``initial`` at first. A search remembers at most ``configurations`` configurations. Raises
    ValueError when an act or an ending is none of the known ones.
    """
    if not np.isin(history["act"], (READ, WRITE, DELETE, CAS)).all():
        raise ValueError("a history's acts are READ, WRITE, DELETE and CAS")
    if not np.isin(history["seen"], (OK, FAILED, UNKNOWN, REFUSED)).all():
        raise ValueError("an operation ends as OK, FAILED, UNKNOWN or REFUSED")
    sortable, others = split(history, np.flatnonzero(needs_checking(history)), initial)
    violations = check_registers(history, sortable, initial)
    undecided = []
    for rows in others:
        key = int(history["key"][rows[0]])
        verdict = search_key(history[rows], initial, configurations)
        if verdict == Verdict.VIOLATED:
            violations.append(
                Violation(f"key {key}: no order of the operations explains the results", tuple(rows.tolist()))
            )
        elif verdict == Verdict.UNKNOWN:
            undecided.append(key)
    return Findings(violations, tuple(undecided))
