"""The writes between two backups.

The later backup has every revision since its last compaction. For the time before that, a key's version says how often
it was written, and those writes are spread evenly.
"""

import random
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from kvbench.config.source import ConfigError
from kvbench.load.resource_types import COMPACTION_KEY
from kvbench.record.database import read_revisions
from kvbench.record.names import is_kubernetes_key
from kvbench.record.traffic import History, Request, check_size


class _Revision(NamedTuple):
    key: bytes
    created: int
    modified: int
    version: int
    value_bytes: int


def read_backups(paths: Sequence[Path], progress: Callable[[str], None]) -> History:
    """The history between two backups, given in any order. Raises ConfigError or OSError."""
    history = History()
    earlier, later = sorted((_read(path, history, progress) for path in paths), key=_last_revision)
    start, end = _last_revision(earlier), _last_revision(later)
    both = " and ".join(map(str, paths))
    if not {each for each in later if each.modified <= start and each.version} <= set(earlier):
        raise ConfigError(f"{both} are not backups of the same cluster: their histories differ")
    if start == end:
        raise ConfigError(f"{both} have the same revision, {end:,}: save the second one some minutes later")
    check_size(end - start)
    live = {key: each for key, each in {each.key: each for each in earlier}.items() if each.version}
    history.initial = {key: each.value_bytes for key, each in live.items()}
    recent = [each for each in later if each.modified > start]
    chance, remaining = random.Random(0), {each.key for each in later}
    compacted, kept = end, {each.modified for each in recent}
    while compacted in kept:
        compacted -= 1
    writes = [Request(chance.uniform(start, compacted), "delete", key) for key in live if key not in remaining]
    for revision in recent:
        writes += _writes_up_to(revision, live.get(revision.key), start, chance)
        live[revision.key] = revision
    if compacted > start:
        history.notes.append(
            f"the history between the backups is partly compacted: {len(writes) - len(recent):,} writes were inferred,"
            f" and at least {max(end - start - len(writes), 0):,} to keys that are gone are missing; --wal has them all"
        )
    for write in sorted(writes, key=lambda write: write.at):
        unconditional = "remove" if write.verb == "delete" else "put"
        history.writes.append(write if is_kubernetes_key(write.key) else write._replace(verb=unconditional))
        if write.key == COMPACTION_KEY:
            history.writes.append(Request(write.at, "compact", b""))
    return history


def _read(path: Path, history: History, progress: Callable[[str], None]) -> list[_Revision]:
    progress(f"reading {path}")
    revisions = []
    for each in read_revisions(path):
        history.clock.observe(each.mod_revision, each.key, each.value)
        revisions.append(_Revision(each.key, each.create_revision, each.mod_revision, each.version, len(each.value)))
    return revisions


def _last_revision(revisions: list[_Revision]) -> int:
    return revisions[-1].modified if revisions else 1


def _writes_up_to(revision: _Revision, previous: _Revision | None, start: int, chance: random.Random) -> list[Request]:
    """The writes that lead from a key's ``previous`` known revision to this one."""
    key, size = revision.key, revision.value_bytes
    if not revision.version:
        return [Request(revision.modified, "delete", key)]
    writes = []
    if previous and previous.created == revision.created:
        since, updates = max(previous.modified, start), revision.version - previous.version
    else:
        if previous and previous.version:
            writes.append(Request(revision.created, "delete", key))
        writes.append(Request(revision.created, "create", key, size))
        since, updates = revision.created, revision.version - 1
    if updates > 0:
        check_size(updates)
        # A random phase keeps keys with the same period from being written all at once.
        period = (revision.modified - since) / (updates - chance.random())
        writes += [Request(revision.modified - back * period, "update", key, size) for back in range(updates)[::-1]]
    return writes
