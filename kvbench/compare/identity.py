"""Names and commits that identify results and the servers they measured."""

import re
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

SHORT_COMMIT = 10
_COMMIT_IN_VERSION = re.compile(rf"(?:^|-)([0-9a-f]{{{SHORT_COMMIT}}})$")
_COMMIT_IN_BUILD = re.compile(r"Git SHA: ([0-9a-f]{7,40})\b")
_COMMIT_OPTION = re.compile(r"(?<=[?,&])commit=[^,&]*[,&]?")


def server_commit(manifest: Mapping[str, Any]) -> str:
    """The commit of the server that a run measured; empty if unknown."""
    target = manifest.get("target") or {}
    if target.get("commit"):
        return str(target["commit"])
    if target.get("kind") in ("raft", "memory") and target.get("local", True) and target.get("source") != "binary=":
        return str(manifest.get("commit") or "")
    found = _COMMIT_IN_VERSION.search(str(target.get("version"))) or _COMMIT_IN_BUILD.search(str(target.get("build")))
    return found.group(1) if found else ""


def short_commit(commit: str) -> str:
    """An abbreviated commit that keeps its "+changes"."""
    digest, plus, changes = commit.partition("+")
    return digest[:SHORT_COMMIT] + plus + changes


def given_name(target: Mapping[str, Any]) -> str:
    """What ``name=`` calls a target; empty if it has no name."""
    text = str(target.get("text") or "")
    return "" if "://" in text or text.partition("?")[0] == target.get("kind") else text


def without_commit(target: Mapping[str, Any]) -> dict[str, str]:
    """A target's text and version without its commit, so that a series keeps its name from commit to commit."""
    return {
        "text": _COMMIT_OPTION.sub("", str(target.get("text") or target.get("kind", "?"))).rstrip("?,&"),
        "version": _COMMIT_IN_VERSION.sub("", str(target.get("version", ""))),
    }


def distinct(names: Iterable[str], separator: str = " #") -> list[str]:
    """The names with repeats numbered: "etcd", "etcd #2"."""
    found: dict[str, None] = {}
    for name in names:
        unique, number = name, 1
        while unique in found:
            number += 1
            unique = f"{name}{separator}{number}"
        found[unique] = None
    return list(found)


def result_names(folders: Sequence[Path]) -> dict[Path, str]:
    """The shortest ends of absolute paths that tell them apart: "41/gate", "42/gate"."""
    depth = 1
    while len({folder.parts[-depth:] for folder in folders}) < len(set(folders)):
        depth += 1
    return {folder: str(Path(*folder.parts[-depth:])) for folder in folders}
