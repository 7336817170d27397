"""Which versions an upgrade or downgrade goes through, and which steps the stores support."""

import re
from functools import cache
from itertools import pairwise

from kvbench.store_kinds import ETCD, store_kind
from kvbench.targets.found import FoundServer, find_all
from kvbench.targets.raft import built_in
from kvbench.targets.running import TargetError
from kvbench.targets.servers import INSTALLABLE, install_remedy
from kvbench.targets.versions import is_version, matches_version, minor_version, version_key

NEWEST, NEXT, PREVIOUS = "newest", "next", "previous"
ETCD_UPGRADES_FROM = {(3, 6): "3.5.26", (3, 7): "3.6.11"}
"""The oldest release from which etcd supports the upgrade to each minor version."""
ETCD_OLDEST_DOWNGRADE = (3, 5)
"""The downgrade command came with 3.6."""

_installed = cache(find_all)


def parse_versions(text: str) -> list[str]:
    """The versions in "3.5, v3.6.16". Raises ValueError."""
    versions = [part.removeprefix("v") for part in re.split(r"[\s,]+", text.strip())]
    if not all(is_version(version) or is_version(f"{version}.0") for version in versions):
        raise ValueError(text)
    return versions


def plan_path(start: FoundServer, to: str, is_upgrade: bool) -> list[FoundServer]:
    """The servers to roll out one after another. Raises TargetError, naming a supported path if there is one."""
    if store_kind(start.kind).built_in:
        return [_this_kvbench(start, to)]
    wanted = _default_path(start, to) if to in (NEWEST, NEXT, PREVIOUS) else parse_versions(to)
    path = [_resolve(start.kind, version) for version in wanted]
    for old, new in pairwise([start, *path]):
        _check_step(old, new, is_upgrade)
    return path


def oldest_start(default: FoundServer, to: str) -> FoundServer:
    """The version to start for an upgrade ``to``, when the target names none. ``default`` if no other would work."""
    if store_kind(default.kind).built_in:
        return default
    newest_of_minor = {minor_version(server.version): server for server in reversed(_installed(default.kind))}
    for minor in sorted(newest_of_minor, reverse=to != NEWEST):
        try:
            plan_path(newest_of_minor[minor], to, is_upgrade=True)
        except TargetError:
            continue
        return newest_of_minor[minor]
    return default


def _this_kvbench(start: FoundServer, to: str) -> FoundServer:
    own = built_in("" if to in (NEWEST, NEXT) else to)
    if start == own:
        raise TargetError(
            "the built-in store has only one version here",
            "start it from an older release's kvbench program with raft?binary=PATH",
        )
    return own


def _default_path(start: FoundServer, to: str) -> list[str]:
    major, minor = minor_version(start.version)
    if to == PREVIOUS:
        return [f"{major}.{minor - 1}"]
    newest = max((server.version for server in (start, *_installed(start.kind))), key=version_key)
    if newest == start.version:
        older = next((each for each in INSTALLABLE[start.kind] if minor_version(each) < (major, minor)), "")
        remedy = ("start from an older one: " if older else "") + install_remedy(start.kind, older)
        raise TargetError(f"this machine has no {start.kind} newer than {start.version}", remedy)
    path = _minors_between(start.version, newest) or [newest]
    return path[:1] if to == NEXT else path


def _minors_between(old: str, new: str) -> list[str]:
    """The minor versions after ``old``, up or down to that of ``new``."""
    (major, first), (_, last) = minor_version(old), minor_version(new)
    step = 1 if last > first else -1
    return [f"{major}.{minor}" for minor in range(first + step, last + step, step)]


def _resolve(kind: str, version: str) -> FoundServer:
    """A minor version stands for its newest installed release."""
    for server in _installed(kind):
        if matches_version(server.version, version):
            return server
    found = ", ".join(dict.fromkeys(server.version for server in _installed(kind)))
    known = [each for each in INSTALLABLE[kind] if each.startswith(f"{version}.")]
    remedy = f"kvbench servers install offers {', '.join(INSTALLABLE[kind])}"
    if known or is_version(version):
        remedy = install_remedy(kind, known[0] if known else version)
    raise TargetError(f"{kind} {version} is not on this machine (found: {found or 'none'})", remedy)


def _check_step(old: FoundServer, new: FoundServer, is_upgrade: bool) -> None:
    step = f"{old.kind} {old.version} to {new.version}"
    if old.version == new.version or (version_key(new.version) > version_key(old.version)) != is_upgrade:
        raise TargetError(
            f"{step} is not {'an upgrade' if is_upgrade else 'a downgrade'}",
            "change `to`, or start from another version with the target's version=",
        )
    minors, minor = _minors_between(old.version, new.version), minor_version(new.version)
    is_etcd = store_kind(old.kind) is ETCD
    if is_etcd and minors and not is_upgrade and minor < ETCD_OLDEST_DOWNGRADE:
        raise TargetError(f"etcd's downgrade command cannot take {step}", "it supports 3.7 to 3.6, and 3.6 to 3.5")
    if len(minors) > 1:
        raise TargetError(f"{step} skips a minor version", f'the supported path is to = "{", ".join(minors)}"')
    needed = ETCD_UPGRADES_FROM.get(minor, "")
    if is_etcd and minors and is_upgrade and version_key(old.version) < version_key(needed):
        raise TargetError(
            f"{step} is not supported: it has to be at {needed} or later first",
            f'the supported path is to = "{needed.rpartition(".")[0]}, {minors[0]}"',
        )
