"""Servers of the user's own, built before they are measured: where the user is, or from a commit.

A commit is checked out into a work tree of its own in kvbench's cache folder, which goes when kvbench ends. Everything
is built once for each process, however many runs it makes.
"""

import atexit
import os
import shutil
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from kvbench.cache_folder import cache_folder, make_private
from kvbench.targets.cache import Progress, remove_tree, silent
from kvbench.targets.commands import PLAIN_LOCALE, require_tool, run_command
from kvbench.targets.guard import guard
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpec

SAY_EVERY_S = 10.0
_GITS_OWN = ("GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE", "GIT_PREFIX")
"""Set inside hooks, and wrong in another work tree."""


@dataclass
class BuildError(TargetError):
    """A server that cannot be built."""

    commit: str = ""
    """Empty: of the current folder."""


@dataclass(frozen=True)
class Built:
    """The folder that a server's relative paths start from."""

    folder: Path
    commit: str = ""
    """Its full hash; empty: the files are those of the current folder."""
    head: str = ""
    """The current folder's commit when it was built, with "+changes" if its files differed; empty outside git."""


_built: dict[tuple[Path, str, str], Built] = {}
_programs: dict[Path, str] = {}
"""Programs that targets name -> the line that built them."""


def build(spec: TargetSpec, progress: Progress = silent) -> Built:
    """Check out and build what ``spec`` names, unless that was done. Raises BuildError with the end of its output."""
    here = Path.cwd()
    key = here, spec.commit, spec.build
    if key not in _built:
        source = _check_out(spec.commit, here) if spec.commit else Built(here, head=_head(here) if spec.build else "")
        if spec.build:
            _make(spec.build, source, progress)
        _built[key] = source
    return _built[key]


def built_commit(spec: TargetSpec) -> str:
    """The commit that a target's server was built from; empty if kvbench did not build it."""
    built = _built.get((Path.cwd(), spec.commit, spec.build)) if spec.commit or spec.build else None
    return "" if built is None else built.commit or built.head


def _head(folder: Path) -> str:
    commit = shutil.which("git") and _git(folder, "rev-parse", "--verify", "--quiet", "HEAD")
    if not commit:
        return ""
    return commit + ("+changes" if _git(folder, "status", "--porcelain", "--untracked-files=no") else "")


def claim(program: Path, spec: TargetSpec) -> None:
    """Refuse a program that another target's build left at the same path: both would be the one built last."""
    before = _programs.setdefault(program.resolve(), spec.build)
    if before != spec.build:
        raise TargetError(
            f"{program} is made by {spec.build or 'no build'!r} and, for another target, by {before or 'no build'!r}",
            "add commit=HEAD to one of them, which builds it in a folder of its own",
        )


def _make(command: str, source: Built, progress: Progress) -> None:
    where = f"commit {source.commit[:10]}" if source.commit else str(source.folder)
    progress(f"building {where}: {command}")
    say_at = time.monotonic() + SAY_EVERY_S

    def now_and_then(line: str) -> None:
        nonlocal say_at
        if time.monotonic() >= say_at:
            progress(line)
            say_at = time.monotonic() + SAY_EVERY_S

    environment = {name: value for name, value in os.environ.items() if name not in _GITS_OWN}
    try:
        run_command(
            ["sh", "-c", command], f"building {where}", "see its output below", source.folder, now_and_then, environment
        )
    except TargetError as error:
        raise BuildError(error.what, error.remedy, error.log_tail, source.commit) from error


def _check_out(revision: str, here: Path) -> Built:
    """The files of a commit in a new folder; of a subfolder of the repository, that subfolder."""
    require_tool("git", "commit=", "install git, or leave commit= out")
    asked = _git(here, "rev-parse", "--verify", "--quiet", "--end-of-options", f"{revision}^{{commit}}")
    if asked is None:
        raise BuildError(*_why_unknown(revision, here), commit=revision)
    inner = _git(here, "rev-parse", "--show-prefix") or ""
    folder = cache_folder() / "builds" / f"{asked[:10]}-{os.getpid()}-{len(_built)}"
    make_private(folder.parent)
    guard().start()
    guard().watch_folder(folder)
    atexit.register(_remove, here, folder)
    # Work trees that a kvbench which was killed had, and whose folders are gone.
    _git(here, "worktree", "prune")
    command = ["git", "-C", str(here), "-c", "core.hooksPath=/dev/null", "worktree", "add", "--quiet", "--detach"]
    try:
        run_command([*command, str(folder), asked], f"checking out {revision}", "see git's output below", here)
    except TargetError as error:
        raise BuildError(error.what, error.remedy, error.log_tail, asked) from error
    return Built(folder / inner, asked)


def _why_unknown(revision: str, here: Path) -> tuple[str, str]:
    """Why git does not resolve a revision, and the remedy."""
    done = _run_git(here, "rev-parse", "--git-dir")
    if done.returncode == 0:
        remedy = "a shallow clone lacks older commits: git fetch --unshallow, or fetch-depth: 0 in a workflow"
        return f"git cannot find the commit {revision!r} in {here}", remedy
    reason, _, advice = done.stderr.removeprefix("fatal: ").partition("\n")
    if reason.startswith("not a git repository (or any"):
        return f"{here} is not in a git repository", "run kvbench in the repository that contains the commit"
    return f"git refuses {here}: {reason}", " ".join(advice.split())


def _remove(repository: Path, folder: Path) -> None:
    remove_tree(folder)
    guard().forget_folder(folder)
    _git(repository, "worktree", "prune")


def _git(folder: Path, *arguments: str) -> str | None:
    """What git answers, without the line's end; None when it refuses."""
    done = _run_git(folder, *arguments)
    return done.stdout.strip() if done.returncode == 0 else None


def _run_git(folder: Path, *arguments: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(
        ["git", "-C", str(folder), *arguments], env=os.environ | PLAIN_LOCALE, stdin=subprocess.DEVNULL,
        capture_output=True, text=True, errors="surrogateescape", check=False,
    )  # fmt: skip
