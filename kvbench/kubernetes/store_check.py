"""``check = true`` beneath the real Kubernetes: the API server's answers against the store's contents and history."""

import time
from dataclasses import replace

from kvbench.check.acknowledged_pods import PodWrite, check_pods
from kvbench.control.following import Following
from kvbench.control.history import PROBLEMS_MAX, Claims, Followed
from kvbench.control.reading import FAILURES, PODS
from kvbench.kubernetes.listing import stored_pods
from kvbench.maintenance.journal import Journal
from kvbench.targets.kubernetes import LocalKubernetes

NO_HISTORY = "intermediate bindings, because a restore discards history"
UNDATED = "missing bindings of pods that were pending across a restore ({count:,}), which may have been rolled back"


class StoreCheck:
    """The check of one run. It watches and reads the store directly, bypassing the API server."""

    def __init__(self, target: LocalKubernetes) -> None:
        self._target = target
        self._following = Following([member.address for member in target.store.members])
        self._writes: list[PodWrite] = []
        self.deleted: set[str] = set()
        """Pods that the API server reported as deleted. All keys here are NAMESPACE/NAME."""

    def acknowledged(self, key: str, invoked_ns: int, returned_ns: int, node: str = "") -> None:
        """Note that the API server reported a pod's creation, or its binding to ``node``. Any thread may call this."""
        self._writes.append(PodWrite(key, invoked_ns, returned_ns, node))

    def wait(self) -> None:
        """Wait until the store is being watched. Raises EngineError."""
        self._following.wait()

    def judge(self, evicted: set[str], journal: Journal) -> Followed:
        """The verdict, once the load is over. ``evicted`` pods were drained or preempted."""
        # Copied first: a binding that is reported from now on may be newer than what is read.
        begun, writes = time.monotonic(), self._writes.copy()
        try:
            stored = stored_pods(self._target)
        except FAILURES:
            return Followed("unknown", undecided=("the pods could not be read back: the store did not answer",))
        deletions = [
            PodWrite(key.decode().removeprefix(PODS), deletion.invoked_ns, deletion.returned_ns)
            for deletion in journal.deletions
            for key in deletion.keys
            if key.startswith(PODS.encode())
        ]
        found = check_pods(stored, writes, evicted, deletions, journal.restores)
        if journal.restores:
            undated = [UNDATED.format(count=found.unchecked_bindings)] if found.unchecked_bindings else []
            history = Followed("ok", pods=len(stored), not_checked=(NO_HISTORY, *undated))
        else:
            bindings = sum(bool(write.node) for write in writes)
            history = self._following.judge(Claims({}, bindings, len(evicted) + len(deletions)))
        problems = (*found.lost, *found.wrong)[:PROBLEMS_MAX]
        return replace(
            history,
            verdict="violated" if problems else history.verdict,
            violations=history.violations + problems,
            proofs=history.proofs + problems,
            vanished=max(history.vanished, len(found.lost)),
            rolled_back_writes=found.rolled_back_writes,
            deleted_pods=found.deleted_pods,
            duration_s=time.monotonic() - begun,
        )

    def close(self) -> None:
        """Stop watching. Safe to call twice."""
        self._following.close()
