"""Servers that the user brings along: by path, built from a commit, or any program that speaks a known protocol."""

import subprocess
from pathlib import Path

import pytest

from kvbench.targets import builds, found, launch
from kvbench.targets.builds import BuildError
from kvbench.targets.running import TargetError
from kvbench.targets.spec import parse_target
from tests.targets.starting import Start
from tests.targets.waiting import is_gone


def git(folder: Path, *arguments: str) -> str:
    command = ["git", "-C", str(folder), "-c", "user.name=t", "-c", "user.email=t@t", *arguments]
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()


@pytest.fixture
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, empty_cache: Path) -> Path:
    """The current folder: a repository with two commits, whose file "which" says which one it is."""
    folder = tmp_path / "a repository, mine"
    folder.mkdir()
    git(folder, "init", "-q", "-b", "main")
    for which in ("first", "second"):
        (folder / "which").write_text(which)
        git(folder, "add", ".")
        git(folder, "commit", "-qm", which)
    monkeypatch.chdir(folder)
    monkeypatch.setattr(builds, "_built", {})
    monkeypatch.setattr(builds, "_programs", {})
    return folder


def test_a_commit_is_checked_out_and_built_once(repository: Path) -> None:
    said: list[str] = []
    spec = parse_target("etcd?commit=HEAD~1,build=cat which > made && echo x >> made,binary=made")
    built = builds.build(spec, said.append)
    assert (built.folder / "made").read_text() == "firstx\n" and built.commit == git(repository, "rev-parse", "HEAD~1")
    assert builds.build(spec, said.append) == built and len(said) == 1 and "building commit" in said[0]
    assert git(repository, "status", "--porcelain") == ""
    builds._remove(repository, built.folder)
    assert not built.folder.exists() and git(repository, "worktree", "list").count("\n") == 0


@pytest.mark.parametrize(
    ("target", "what", "said"),
    [
        ("etcd?build='echo no luck; exit 3',binary=x", "ended with exit code 3", "no luck"),
        ("etcd?commit=HEAD~7,binary=x", "git cannot find the commit 'HEAD~7'", "fetch-depth: 0"),
        ("etcd?commit=--help,binary=x", "git cannot find the commit '--help'", ""),
        ("etcd?binary=which", "is not executable", "chmod +x"),
        ("etcd?build=chmod 755 which,binary=which", "is not a build of etcd that reports its version", "command=..."),
        ("etcd?binary=bin/none", "bin/none does not exist", "the etcd binary"),
        ("zookeeper?binary=.", "does not contain a build of ZooKeeper", "folder with ZooKeeper's jars"),
        ("etcd?command=./none --port {port}", "there is no program", "add build= with the command"),
        ("etcd?command=./none '{port}%27'", "cannot be split into words", "close its quotes"),
    ],
)
def test_what_cannot_be_built_or_found_is_said(repository: Path, target: str, what: str, said: str) -> None:
    with pytest.raises(TargetError) as refused:
        launch.check_startable(parse_target(target))
    assert what in refused.value.what and said in refused.value.remedy + refused.value.log_tail


def test_two_builds_of_one_program_are_refused(repository: Path) -> None:
    text = "etcd?build='printf \"#!/bin/sh\\n# {0}\" > server; chmod 755 server',command=./server {{port}}"
    launch.check_startable(parse_target(text.format("a")))
    launch.check_startable(parse_target(text.format("a")))
    with pytest.raises(TargetError, match="and, for another target, by") as refused:
        launch.check_startable(parse_target(text.format("b")))
    assert "commit=HEAD" in refused.value.remedy


def test_outside_a_repository_there_are_no_commits(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("GIT_CEILING_DIRECTORIES", str(tmp_path.parent))
    with pytest.raises(BuildError, match="is not in a git repository"):
        builds.build(parse_target("etcd?commit=main,binary=x"))


@pytest.mark.slow
def test_an_etcd_by_its_path(start: Start, newest_etcd: found.FoundServer) -> None:
    target = start(f"etcd?binary={newest_etcd.path},fsync=off,name=mine")
    assert target.version == newest_etcd.version and "--unsafe-no-fsync" in target.members[0].command


@pytest.mark.slow
def test_a_zookeeper_by_its_folder_as_its_own_build_leaves_it(
    start: Start, newest_zookeeper: found.FoundServer, tmp_path: Path
) -> None:
    home = tmp_path / "target"
    (home / "lib").mkdir(parents=True)
    (home / newest_zookeeper.path.name).symlink_to(newest_zookeeper.path)
    for jar in newest_zookeeper.paths[1:]:
        (home / "lib" / jar.name).symlink_to(jar)
    assert start(f"zookeeper?binary={home}").version == newest_zookeeper.version


@pytest.mark.slow
def test_a_program_of_ones_own_from_a_commit(start: Start, newest_etcd: found.FoundServer, repository: Path) -> None:
    (repository / "server.sh").write_text(
        f'#!/bin/sh\necho "$(cat which) says hello"\nexec {newest_etcd.path} --data-dir "$2" --listen-client-urls'
        ' "http://127.0.0.1:$1" --advertise-client-urls "http://127.0.0.1:$1" --listen-peer-urls http://127.0.0.1:0\n'
    )
    git(repository, "add", ".")
    git(repository, "commit", "-qm", "third")
    (repository / "which").write_text("changed")
    target = start("etcd?commit=HEAD,build=chmod +x server.sh,command='./server.sh {port} \"{data}\"'")
    (member,) = target.members
    assert member.pid is not None and member.data_folder is not None and any((member.data_folder / "data").iterdir())
    assert target.version == git(repository, "rev-parse", "HEAD")[:10] and "second says hello" in target.log_tail(200)
    assert target.describe()["commit"].startswith(target.version) and target.counters(member)
    target.stop()
    assert is_gone(member.pid) and not member.data_folder.exists()


@pytest.mark.slow
def test_a_program_that_ends_at_once_is_quoted(repository: Path, tmp_path: Path) -> None:
    with pytest.raises(TargetError, match="exited while starting") as refused:
        launch.start(parse_target("etcd?command=sh -c 'echo bad flag; exit 4' {port}"), tmp_path / "run")
    assert "bad flag" in refused.value.log_tail and "exit code 4" in refused.value.what
