"""The order of a replay's writes, with a list for each key."""

from collections import defaultdict


class Writes:
    def __init__(self) -> None:
        self.pending: dict[str, list[int]] = defaultdict(list)
        self.revisions: dict[str, int | None] = defaultdict(int)

    def issue(self, key: str, index: int) -> None:
        self.pending[key].append(index)

    def finish(self, key: str, revision: int | None) -> None:
        """``revision`` is None after a failure."""
        self.pending[key].pop(0)
        self.revisions[key] = revision

    def sent(self) -> dict[int, int | None]:
        """The writes in flight, with the revision that each expects; None: it reads the key first."""
        return {indexes[0]: self.revisions[key] for key, indexes in self.pending.items() if indexes}
