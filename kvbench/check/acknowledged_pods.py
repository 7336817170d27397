"""Whether a store holds the pods and bindings that an API server acknowledged."""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

import numpy as np

from kvbench.check.branches import Restore, branch_at, split_by_time


class PodWrite(NamedTuple):
    """A creation, binding or deletion that took effect between two moments."""

    key: str
    invoked_ns: int
    returned_ns: int
    node: str = ""
    """Set for a binding."""


class PodFindings(NamedTuple):
    """The result of ``check_pods``."""

    lost: list[str]
    """One sentence for each pod that is missing."""
    wrong: list[str]
    """One sentence for each other violation."""
    rolled_back_writes: int
    deleted_pods: int
    unchecked_bindings: int
    """Missing bindings of pods that were pending across a restore: either rolled back or lost."""


def check_pods(
    stored: Mapping[str, str],
    writes: Sequence[PodWrite],
    evicted: Collection[str],
    deletions: Sequence[PodWrite],
    restores: Sequence[Restore],
) -> PodFindings:
    """Compare acknowledged ``writes`` with the node of each ``stored`` pod.

    ``evicted`` pods may be missing. ``deletions`` are those of ``delete-all`` steps.
    """
    deleted = {each.key for each, _, may_remain in _fates(deletions, restores) if may_remain}
    lost: dict[str, str] = {}
    wrong = [
        f"{key} was deleted, but is still in the store" for key in _gone(writes, deletions, restores) if key in stored
    ]
    rolled_back = unchecked = 0
    for (key, invoked_ns, returned_ns, node), must_remain, may_remain in _fates(writes, restores):
        found = stored.get(key)
        if key in deleted or (found is None and key in evicted):
            continue
        if found is not None and node in ("", found):
            # A binding that was rolled back may have been made again, but no pod is created a second time.
            if not node and not may_remain:
                wrong.append(f"{key} was created after the backup, but survived the restore")
        elif node and may_remain and branch_at(invoked_ns, restores) != branch_at(returned_ns, restores):
            unchecked += 1
        elif not must_remain:
            rolled_back += 1
        elif found is None:
            lost[key] = f"{key} vanished: the API server acknowledged it, but it is not in the store"
        else:
            wrong.append(f"{key} was bound to {node}, but the store has it on {found or 'no node'}")
    return PodFindings([*lost.values()], wrong, rolled_back, len(deleted), unchecked)


def _gone(writes: Sequence[PodWrite], deletions: Sequence[PodWrite], restores: Sequence[Restore]) -> list[str]:
    """The pods that were certainly deleted. A creation still unanswered at the time may have been retried later."""
    created_ns = {each.key: each.returned_ns for each in writes if not each.node}
    return [
        each.key
        for each, is_certain, _ in _fates(deletions, restores)
        if is_certain and each.key in created_ns and created_ns[each.key] < each.invoked_ns
    ]


def _fates(writes: Sequence[PodWrite], restores: Sequence[Restore]) -> list[tuple[PodWrite, bool, bool]]:
    """Each write, whether the final state must include it, and whether it may."""
    times = np.array([(each.invoked_ns, each.returned_ns) for each in writes], np.int64).reshape(-1, 2)
    certain, possible = split_by_time(times[:, 0], times[:, 1], restores)[-1]
    return list(zip(writes, certain.tolist(), possible.tolist(), strict=True))
