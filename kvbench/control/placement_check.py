"""Whether pods run where they may, and what the store's history says of them."""

from collections.abc import Mapping, Sequence
from typing import Any

from kvbench.admin.credentials import NOBODY, Credentials
from kvbench.config.pods import PodsWorkload
from kvbench.control.checking import is_too_large
from kvbench.control.claims import Ledger
from kvbench.control.following import Following, judge_versions
from kvbench.control.history import Followed
from kvbench.control.reading import FAILURES, judge
from kvbench.control.shares import Share
from kvbench.ops.results import PhaseResult


class PlacementCheck:
    """Of one run. ``kind`` is the target's kind; ``follows`` says whether the history is asked for."""

    def __init__(
        self,
        workload: PodsWorkload,
        kind: str,
        addresses: Sequence[str],
        follows: bool,
        credentials: Credentials = NOBODY,
    ) -> None:
        self._workload = workload
        self._kind = kind
        self._addresses = list(addresses)
        self._credentials = credentials
        self._follows = follows
        self._ledger = Ledger()
        self._following: Following | None = None
        self.broken: list[str] = []
        """What is wrong with where pods run."""
        self.followed: Followed | None = None
        """What the history came to, once it is judged."""

    def follow(self) -> None:
        """Have another process watch the pods from now on, where the store has a history."""
        if self._follows and not self._workload.restores:
            self._following = Following(self._addresses, self._credentials)

    def wait(self) -> None:
        """Until it watches. Raises EngineError."""
        if self._following is not None:
            self._following.wait()

    def seen(self, revision: int) -> int:
        """The revision up to which nobody needs the history any more, if the schedulers are at ``revision``."""
        return revision if self._following is None else min(revision, self._following.seen())

    def note(self, result: PhaseResult, shares: Sequence[Share]) -> None:
        """Remember what the control plane says that it did in a phase."""
        self._ledger.add(result, shares)

    def figures(self, share: Share, listing: Mapping[str, int] | None) -> dict[str, Any]:
        """The verdicts on a phase that went to its end. ``listing`` is from ``compare_listing``."""
        # A scheduler cannot respect pods that a restore has hidden from it.
        is_blind = self._workload.restores and listing is not None and listing["unlisted"] > 0
        checked = 0 if is_blind else self._look()
        return {"checked": checked, "broken": self.broken, **self._history(share)}

    def _look(self) -> int:
        """Read all pods back and have them judged, unless there are very many. Returns how many were."""
        workload = self._workload
        if is_too_large(workload):
            return 0
        alone = workload.schedulers == 1
        disturbed = workload.kills_schedulers or workload.changes_nodes
        writes = 2 if alone and not workload.store.reports and not disturbed else 0
        try:
            checked, self.broken = judge(
                self._kind, self._addresses, writes, alone, workload.changes_nodes, credentials=self._credentials
            )
        except FAILURES:
            return 0
        return checked

    def _history(self, share: Share) -> dict[str, Any]:
        """ "history", if it was asked for."""
        if not self._follows:
            return {}
        claims = self._ledger.claims(share)
        if self._following is not None:
            found = self._following.judge(claims)
        else:
            found = judge_versions(self._kind, self._addresses, claims, self._workload.store.reports, self._credentials)
        self.followed = found
        return {"history": {"verdict": found.verdict, "pods": found.pods, "versions": found.versions,
                            "violations": found.violations}}  # fmt: skip

    def close(self) -> None:
        """End the process that watches."""
        if self._following is not None:
            self._following.close()
