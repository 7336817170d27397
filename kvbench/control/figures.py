"""What a phase that placed pods says of them: the summary's "scheduling"."""

from collections import Counter
from collections.abc import Sequence
from typing import Any

import numpy as np

from kvbench.control.plane import plane_records
from kvbench.control.shares import Share
from kvbench.sched.reasons import explain
from kvbench.sched.state import Engine
from kvbench.sched.use import quartiles

SAMPLED_ABOVE, SAMPLE_STEP = 100_000, 101
"""With more nodes than this, the quartiles of each second come from a sample. A prime step reaches every zone."""


def figures(shares: Sequence[Share], retired: Sequence[Share]) -> dict[str, Any]:
    """Sums over all threads, those of schedulers that were killed included."""
    rows = [share.row for share in (*shares, *retired)]
    first, scheduler = shares[0].row, next(share for share in shares if share.scheduler_number == 0).scheduler

    def total(name: str) -> int:
        return sum(int(share.plane.phase[name][0]) for share in (*shares, *retired))

    bound = int(first["placed"])
    wall_ns = sum(share.use.wall_ns for share in (*shares, *retired) if share.use is not None)
    names = [*(f"OutOf{name}" for name in (*scheduler.resources, "pods")), "NodeUnschedulable"]
    lacked = zip(names, shares[0].plane.refusals, strict=True)
    decisions, deciding_ns = total("decisions"), total("deciding_ns")
    return {
        "engine": Engine(int(scheduler.state.general[0]["engine"])).name.lower(),
        "nodes": len(scheduler.nodes),
        "created": int(first["created"]),
        "bound": bound,
        "running": int(first["settled"]),
        "unplaced": unplaced(shares),
        "conflicts": total("conflicts"),
        "refused": {name: int(count) for name, count in lacked if count},
        "replaced": int(first["replaced"]),
        "evicted": total("evicted"),
        "foreign": max(int(row["foreign"]) for row in rows),
        "left_out": total("left_out"),
        "requests_per_pod": total("requests") / bound if bound else None,
        "decisions": decisions,
        "decision_ns": deciding_ns / decisions if decisions else None,
        "deciding_share": deciding_ns / wall_ns if wall_ns else None,
        "restarts_s": [
            (int(share.row["first_bind_ns"]) - share.begun_ns) / 1e9
            for share in (*retired, *shares)
            if share.number > 0 and share.row["first_bind_ns"] and share.begun_ns > share.row["start_ns"]
        ],
        "lists": sum(int(share.plane.api.reader[0]["lists"]) for share in (*shares, *retired)),
        "use": scheduler.use(),
    }


def unplaced(shares: Sequence[Share]) -> list[dict[str, Any]]:
    """Pods that fit nowhere, by reason, as ``kubectl describe pod`` says it."""
    share = next(share for share in shares if share.scheduler_number == 0)
    entries, state = share.plane.entries, share.scheduler.state
    waiting = np.flatnonzero((entries["state"] == plane_records.UNFIT) & (entries["gone"] == 0))
    found: Counter[str] = Counter()
    first: dict[str, str] = {}
    room = int(share.row["key_room"])
    for spec in np.unique(state.pods.spec[waiting]):
        reason = explain(state, int(spec), share.scheduler.resources)
        own = waiting[state.pods.spec[waiting] == spec]
        found[reason] += len(own)
        at = int(own[0]) * room
        key = bytes(share.plane.keys[at : at + int(entries[own[0]]["key_bytes"])]).decode()
        first.setdefault(reason, key.rpartition("/")[2])
    return [{"pods": count, "first": first[why], "reason": why} for why, count in found.most_common()]


def at_this_moment(shares: Sequence[Share], retired: Sequence[Share]) -> dict[str, Any]:
    """The queue, the store's work and the nodes while the threads go on: schema.POD_COLUMNS.

    The nodes are as their kubelets' books have them, which outlast any scheduler. Each number is read whole, but they
    are not all of the same microsecond.
    """
    lead, state = shares[0].plane, shares[0].scheduler.state
    rows = [share.row for share in (*shares, *retired)]
    # In this order, as more pods are bound while this reads.
    names = "placed", "settled", "unfit", "missing", "created"
    bound, running, unfit, missing, created = (int(lead.phase[name][0]) for name in names)
    # Pods in place of lost ones are bound, too, but do not count as created.
    without_node = created - bound + int(lead.incidents["bound"].sum()) + missing
    nodes = len(lead.kubelets)
    step = SAMPLE_STEP if nodes > SAMPLED_ABOVE else 1
    kubelets = lead.kubelets[::step]
    rooms = np.maximum(state.nodes.allocatable[: 2 * nodes].reshape(2, nodes)[:, ::step], 1)
    requested = lead.used.reshape(nodes, -1)[::step, :2].T / rooms
    alive = np.isin(kubelets["state"], (plane_records.HERE, plane_records.DRAINED))
    alive = alive if alive.any() else ~alive
    columns = {"cpu": requested[0], "memory": requested[1], "pods": kubelets["pods"]}
    return {
        "created": created,
        "bound": bound,
        # Both count some pods too many: those lost before they ran, and those whose kubelets have yet to say so.
        "pending": max(min(without_node, created - running), unfit),
        "unfit": unfit,
        "conflicts": sum(int(row["conflicts"]) for row in rows),
        "requests": sum(int(row["requests"]) for row in rows),
        **quartiles({name: column[alive] for name, column in columns.items()}),
    }
