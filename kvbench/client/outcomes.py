"""OUTCOME records, which every protocol's client appends to its caller's array."""

from kvbench.jit import kernel
from kvbench.jit.records import Table
from kvbench.ops.request_records import Outcome

NOT_TAKEN = -1
"""``count`` of an outcome that says UNAVAILABLE because the server had not begun with the request, and never will."""


@kernel
def append(
    outcomes: Table[Outcome], count: int, slot: int, kind: int, code: int, revision: int, found: int, next_step: int
) -> int:
    """Write an OUTCOME at position ``count``; its other fields say nothing yet. Returns the new count."""
    outcome = outcomes[count]
    outcome["sent_ns"] = 0
    outcome["revision"] = revision
    outcome["lease_id"] = 0
    outcome["count"] = found
    outcome["slot"] = slot
    outcome["kind"] = kind
    outcome["code"] = code
    outcome["next_step"] = next_step
    outcome["store_revision"] = 0
    outcome["watcher"] = -1
    return count + 1
