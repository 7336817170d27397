"""Judges what a store's history says of pods: each bound once, none moved, and none gone that nobody deleted.

Written from these promises alone: it shares no code with the schedulers. In goes each version of each pod in the
store's order. A pod that was deleted is judged and forgotten: what takes memory are those that are there at a time.
"""

import re
import sys
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

PODS_MAX = 500_000
"""Pods at a time, of some 600 bytes each."""
PROBLEMS_MAX = 10
"""Told with their proofs; one would do."""
NOTES_MAX = 8
"""Kept of a pod: its creation and changes of its node, of which there should be one."""
DELETED_KEPT = 50_000
"""Names of pods deleted last, of which the control plane may not have heard when it ended."""
HEAD_BYTES = 512
NODE = re.compile(rb'"spec":\{"nodeName":"([^"]*)"')


class Version(NamedTuple):
    """What was written to a key."""

    key: str
    revision: int
    node: str | None = None
    """Empty: none yet. None: this is no pod of kvbench's."""
    deleted: bool = False


class Note(NamedTuple):
    """A version that changed something, in words when it did not change the node."""

    revision: int
    node: str
    what: str = ""


class Problem(NamedTuple):
    """What cannot be, in a sentence, and the few versions that prove it."""

    what: str
    notes: tuple[Note, ...] = ()

    @property
    def proof(self) -> str:
        """For people."""
        lines = [f"    {note.revision:<12}{note.what or wording(note, at)}" for at, note in enumerate(self.notes)]
        return "\n".join([self.what, *(["", "    revision    what", *lines] if lines else [])])


def wording(note: Note, at: int) -> str:
    """A note as a sentence's end."""
    if at == 0:
        return f"created on {note.node}" if note.node else "created, without a node"
    return f"bound to {note.node}" if note.node else "written without a node"


class Claims(NamedTuple):
    """What the control plane says that it did."""

    bound: Mapping[str, str]
    """By the keys of pods that run now: their nodes."""
    accepted: int
    """Pods that their nodes took, deleted ones included."""
    deletions: int
    """At most so many were asked for."""


@dataclass(slots=True)
class Life:
    """A pod from its creation on."""

    revision: int
    """Of its last version."""
    notes: list[Note] = field(default_factory=list)
    """None: it is no pod."""


@dataclass(frozen=True)
class Followed:
    """What came of it: the "history" of the summary's "scheduling"."""

    verdict: str
    """"ok", "violated" or "unknown"."""
    pods: int = 0
    versions: int = 0
    """Deletions included."""
    violations: tuple[str, ...] = ()
    undecided: tuple[str, ...] = ()
    not_checked: tuple[str, ...] = ()
    vanished: int = 0
    duration_s: float = 0.0
    """Of the judgement, after the load."""
    cpu_s: float = 0.0
    memory_bytes: int = 0
    proofs: tuple[str, ...] = ()
    rolled_back_writes: int = 0
    deleted_pods: int = 0
    """What ``restore`` and ``delete-all`` discarded on purpose; counted beneath the real Kubernetes only."""


def node_in(value: bytes) -> str | None:
    """The node that a pod's object names; None when it is no such object."""
    found = NODE.search(value, 0, HEAD_BYTES)
    return None if found is None else sys.intern(found[1].decode(errors="replace"))


def wrong_with(key: str, notes: list[Note]) -> Problem | None:
    """Whether a pod got a node more than once, or lost it; the proof ends with the version that did it."""
    home = current = ""
    for at, note in enumerate(notes):
        problem = ""
        if current and note.node and note.node != current:
            problem = f"{key} was moved from {current} to {note.node}"
        elif home and not current and note.node:
            problem = f"{key} was bound twice: to {home}, and then to {note.node}"
        if problem:
            return Problem(problem, tuple(notes[: at + 1]))
        current, home = note.node, note.node or home
    return Problem(f"{key} lost its node {home}", tuple(notes)) if home and not current else None


class History:
    """Takes versions in order; ``judge`` then says what is wrong."""

    def __init__(self, pods_max: int = PODS_MAX) -> None:
        self.lives: dict[str, Life] = {}
        self.versions = self.pods = self.bound = self.deleted = self.vanished = 0
        self.is_full = False
        """There were more pods than it takes: it says nothing from then on."""
        self._pods_max = pods_max
        self._problems: list[Problem] = []
        self._deleted: deque[str] = deque(maxlen=DELETED_KEPT)
        self._first_deleted: list[tuple[str, tuple[Note, ...]]] = []

    def take(self, version: Version) -> None:
        """One version of one key."""
        if self.is_full:
            return
        self.versions += 1
        life = self.lives.get(version.key)
        if version.deleted:
            self._end(version, life)
            return
        if life is None:
            if len(self.lives) >= self._pods_max:
                self.is_full = True
                return
            life = self.lives[version.key] = Life(version.revision)
            self.pods += version.node is not None
        life.revision = version.revision
        node, notes = version.node, life.notes
        if node is None or (notes and notes[-1].node == node) or len(notes) == NOTES_MAX:
            return
        if node and not any(note.node for note in notes):
            self.bound += 1
        notes.append(Note(version.revision, node))

    def _end(self, version: Version, life: Life | None) -> None:
        """A key is gone. What was no pod is nobody's concern."""
        if life is None:
            self._add(Problem(f"{version.key} was deleted, but its creation was never reported"))
            return
        del self.lives[version.key]
        if not life.notes:
            return
        self.deleted += 1
        self._deleted.append(version.key)
        self._add(wrong_with(version.key, life.notes))
        if len(self._first_deleted) < PROBLEMS_MAX:
            gone = Note(version.revision, "", "deleted")
            self._first_deleted.append((version.key, (*life.notes, gone)))

    def _add(self, problem: Problem | None) -> None:
        if problem is not None and len(self._problems) < PROBLEMS_MAX:
            self._problems.append(problem)

    def agrees(self, final: Mapping[str, int]) -> bool:
        """Whether the store holds what its history ends with. ``final``: by key, the revision of its last version."""
        return len(final) == len(self.lives) and all(
            key in final and final[key] == life.revision for key, life in self.lives.items()
        )

    def judge(self, final: Mapping[str, int], claims: Claims) -> list[Problem]:
        """All that is wrong, the worst first."""
        lost = [*self._lost(final), *self._deleted_by_nobody(claims.deletions)]
        self.vanished = len(lost)
        own = (wrong_with(key, life.notes) for key, life in self.lives.items())
        found: Iterable[Problem] = (
            *lost, *self._problems, *filter(None, own), *self._unwatched(final), *self._otherwise(claims)
        )  # fmt: skip
        return list(found)[:PROBLEMS_MAX]

    def _lost(self, final: Mapping[str, int]) -> Iterator[Problem]:
        """Pods that are not there, though no deletion was told."""
        for key, life in self.lives.items():
            if key not in final and life.notes:
                end = Note(life.revision, "", "the last version; the store no longer holds it at the end")
                yield Problem(f"{key} vanished: it is not in the store, and nothing deleted it", (*life.notes, end))

    def _deleted_by_nobody(self, asked: int) -> Iterator[Problem]:
        """More deletions than were asked for. Which ones are too many is only known when none was."""
        if self.deleted <= asked:
            return
        if asked:
            yield Problem(f"{self.deleted:,} pods were deleted, but only {asked:,} deletions were requested")
            return
        for key, notes in self._first_deleted:
            yield Problem(f"{key} vanished: it was deleted without a request", notes)

    def _unwatched(self, final: Mapping[str, int]) -> Iterator[Problem]:
        """Versions that the store has and its watch did not tell of."""
        for key, revision in final.items():
            life = self.lives.get(key)
            if life is None or life.revision != revision:
                notes = () if life is None else tuple(life.notes)
                yield Problem(f"{key} was written at revision {revision}, which its watch did not report", notes)

    def _otherwise(self, claims: Claims) -> Iterator[Problem]:
        """Pods that the control plane counts as bound, and whose history says something else."""
        gone = set(self._deleted)
        for key, node in claims.bound.items():
            life = self.lives.get(key)
            if life is None and key in gone:
                continue
            notes = [] if life is None else life.notes
            if not notes or notes[-1].node != node:
                yield Problem(f"{key} counts as bound to {node}, which its history does not show", tuple(notes))
        if self.bound < claims.accepted:
            yield Problem(f"{claims.accepted:,} pods count as bound, but only {self.bound:,} were")
