"""What a fault cost clients: how long nobody was answered, when the earlier rate was back, what failed.

All of it comes from SEEN rows: successes and failures in steps of 10 ms, by operation and by the member whose clients
they belong to. Times are ns since the phase began.
"""

from dataclasses import dataclass, field, replace

import numpy as np
import numpy.typing as npt

STEP_NS = 10_000_000

SEEN = np.dtype(
    [
        ("step", np.int64),  # since the phase began, in steps of STEP_NS
        ("due", np.int64),  # failures: the step in which the request was due
        ("operation", np.int64),  # position among the phase's operations
        ("member", np.int64),  # position of the member whose client it was when the last fault began
        ("code", np.int64),  # 0: successes; else the ErrorCode of failures
        ("count", np.int64),
        ("late", np.int64),  # of the successes, those answered after the deadline
        ("first_ns", np.int64),  # successes: when the first and the last answer of the step came
        ("last_ns", np.int64),
    ]
)
"""What came of requests in one step. What nothing came of has no row."""

Seen = npt.NDArray[np.void]

BEFORE_NS = 10_000_000_000
"""How far back the rate before a fault is measured."""
BEFORE_NS_MIN = 500_000_000
RATE_NS = 1_000_000_000
"""A rate is back when it holds for so long ..."""
BIN_NS = 100_000_000
"""... and a burst of late answers within so short a time does not count for more than the rate itself."""
BACK_SHARE = 0.9
OBSERVED_NS_MIN = 10_000_000_000
"""Goodput is measured until the fault was undone, and for so long at least."""
UNDER_WAY_NS = 1_000_000_000
"""A request that fails after a fault had been due no longer than this before it, or an earlier fault is to blame."""


@dataclass(frozen=True)
class Span:
    """Which time belongs to a fault."""

    start_ns: int
    undone_ns: int | None
    """None: it was not undone while there was load."""
    limit_ns: int
    """The next fault, or the end of the load: only time in which requests were due counts."""
    is_last: bool = False
    """Whether no other fault follows: then failures after the load's end are its own, too."""
    is_first: bool = True
    """Whether none came before: then failures of requests that had waited for long are its own, too."""
    marked_ns: int | None = None
    """When a mark arrived. Its ``start_ns`` is earlier, because the user may have announced the fault late."""


@dataclass(frozen=True)
class Cost:
    """What the clients of one operation saw of a fault."""

    unavailable_ns: int
    """From the last success before to the first one after: the longest such time that the fault's time touches."""
    from_ns: int
    to_ns: int | None
    """None: nothing succeeded any more while requests were due."""
    usual_ns: int
    """The longest such time in the seconds before the first fault: what the machine does anyway."""
    recovery_ns: int | None
    """From the fault until the earlier rate was back; 0: it never fell. None: not back, or no earlier one is known."""
    goodput: float | None
    """Answers within the deadline, as a share of as many as came in as long a time before."""
    errors: dict[int, int] = field(default_factory=dict)
    """Failures by ErrorCode."""


def rate_before(rows: Seen, before_ns: int) -> float | None:
    """Successes within the deadline per ns, over the last seconds before a moment; None: too little time for one."""
    since_ns = max(0, before_ns - BEFORE_NS)
    if before_ns - since_ns < BEFORE_NS_MIN:
        return None
    chosen = _between(rows, since_ns, before_ns)
    good = int((chosen["count"] - chosen["late"]).sum())
    return good / (before_ns - since_ns) if good else None


def cost_of(rows: Seen, span: Span, before: float | None, first_ns: int = 0) -> Cost:
    """The cost of a fault to the clients whose ``rows`` these are. ``before``: what ``rate_before`` said of the time
    before ``first_ns``, when the first fault began.
    """
    successes = rows[rows["code"] == 0]
    start_ns, end_ns = longest_gap(successes, span)
    usual_from_ns, usual_to_ns = longest_gap(successes, Span(max(0, first_ns - BEFORE_NS), None, first_ns))
    usual_ns = (first_ns if usual_to_ns is None else usual_to_ns) - usual_from_ns
    recovery_ns = None
    if before is not None and end_ns is not None:
        recovery_ns = _recovery(successes, span, before, start_ns, end_ns, usual_ns)
    return Cost(
        unavailable_ns=(span.limit_ns if end_ns is None else end_ns) - start_ns,
        from_ns=start_ns,
        to_ns=end_ns,
        usual_ns=usual_ns,
        recovery_ns=recovery_ns,
        goodput=None if before is None else _goodput(successes, span, before),
        errors=_errors(rows, span),
    )


def longest_gap(successes: Seen, span: Span) -> tuple[int, int | None]:
    """The longest time without a success that touches the span: (its begin, its end; None: it did not end)."""
    steps, places = np.unique(successes["step"], return_inverse=True)
    first = np.full(len(steps), np.iinfo(np.int64).max)
    last = np.zeros(len(steps), np.int64)
    np.minimum.at(first, places, successes["first_ns"])
    np.maximum.at(last, places, successes["last_ns"])
    begins = np.concatenate(([0], np.maximum.accumulate(last)))
    ends = np.concatenate((first, [max(span.limit_ns, int(begins[-1]))]))
    inside = (ends > span.start_ns) & (begins < span.limit_ns)
    if not inside.any():
        return span.start_ns, span.start_ns
    lengths = np.where(inside, np.minimum(ends, span.limit_ns) - begins, -1)
    longest = int(lengths.argmax())
    begin_ns, end_ns = int(begins[longest]), int(ends[longest])
    came_late = span.is_last and longest < len(steps)  # the answer that ends it came once no more requests were due
    if end_ns < span.limit_ns or came_late or lengths[longest] < BIN_NS:
        return begin_ns, min(end_ns, span.limit_ns)
    return begin_ns, None


def _between(rows: Seen, start_ns: int, end_ns: int) -> Seen:
    """The successes of the steps that begin in a time."""
    begun = rows["step"] * STEP_NS
    chosen: Seen = rows[(rows["code"] == 0) & (begun >= start_ns) & (begun < end_ns)]
    return chosen


def _recovery(successes: Seen, span: Span, before: float, begin_ns: int, end_ns: int, usual_ns: int) -> int | None:
    """From the fault until a whole second had BACK_SHARE of the rate before: 0 when the first one had.

    ``begin_ns`` to ``end_ns``: the longest time without a success. ``usual_ns``: the longest before any fault.
    """
    if span.marked_ns is not None:
        has_outage = end_ns - begin_ns >= BIN_NS
        # The span may end less than a second after the mark, or even before it, where the next mark's span begins.
        latest_ns = begin_ns if has_outage else max(span.start_ns, span.limit_ns - RATE_NS)
        span = replace(span, start_ns=min(span.marked_ns, latest_ns))
    bins = RATE_NS // BIN_NS
    known = max(0, span.limit_ns - span.start_ns) // BIN_NS
    if known < bins:
        return None
    at = (successes["step"] * STEP_NS - span.start_ns) // BIN_NS
    inside = (at >= 0) & (at < known)
    counts = np.bincount(at[inside], weights=successes["count"][inside], minlength=known)
    full = before * BIN_NS
    rates = np.convolve(np.minimum(counts, full), np.ones(bins), "valid") / (full * bins)
    back = np.flatnonzero(rates >= BACK_SHARE)
    is_unusual = end_ns - begin_ns >= min(RATE_NS, 2 * max(BIN_NS, usual_ns))
    if is_unusual and (span.undone_ns is None or begin_ns < span.undone_ns):
        # The outage may come late, as in a rolling upgrade. Good seconds before it are not a recovery.
        back = back[span.start_ns + back * BIN_NS >= begin_ns]
    if len(back) == 0:
        return None
    moment_ns = span.start_ns + int(back[0]) * BIN_NS
    if end_ns - begin_ns >= BIN_NS and begin_ns < moment_ns + BIN_NS and end_ns > moment_ns:
        # A second with some of the outage in it may have enough successes.
        moment_ns = end_ns
    return moment_ns - span.start_ns


def _goodput(successes: Seen, span: Span, before: float) -> float:
    undone_ns = span.limit_ns if span.undone_ns is None else span.undone_ns
    end_ns = min(span.limit_ns, max(undone_ns, span.start_ns + OBSERVED_NS_MIN))
    chosen = _between(successes, span.start_ns, end_ns)
    good = int((chosen["count"] - chosen["late"]).sum())
    return min(1.0, good / (before * max(1, end_ns - span.start_ns)))


def _errors(rows: Seen, span: Span) -> dict[int, int]:
    """Failures that are the fault's: by when the requests were due, since a store may refuse them much later."""

    def since(fault_ns: int, is_first: bool) -> npt.NDArray[np.bool_]:
        ended: npt.NDArray[np.bool_] = (rows["step"] + 1) * STEP_NS > fault_ns
        return ended if is_first else ended & ((rows["due"] + 1) * STEP_NS > fault_ns - UNDER_WAY_NS)

    own = since(span.start_ns, span.is_first) & (span.is_last | ~since(span.limit_ns, False))
    failed = rows[(rows["code"] != 0) & own]
    return {int(code): int(failed["count"][failed["code"] == code].sum()) for code in np.unique(failed["code"])}
