"""The manual agrees with the code: its tables, the README's prerequisites, the commands and files that pages name."""

import json
import re
import shlex
from pathlib import Path

import click
import pytest

from kvbench import manual
from kvbench.cli.commands import kvbench
from kvbench.config.pods_run import load_for_run
from kvbench.config.workload_text import starting_file
from kvbench.ops.kinds import KINDS_BY_NAME
from kvbench.record.output import anonymised, write_workload
from kvbench.record.traffic import Request, Traffic
from kvbench.run.checks import parse_targets

PAGES = {
    path.relative_to(manual.ROOT).as_posix(): path.read_text(encoding="utf-8")
    for path in (manual.ROOT / "README.md", manual.ROOT / "ARCHITECTURE.md", *sorted(manual.ROOT.glob("docs/**/*.md")))
}
README = PAGES["README.md"]


@pytest.mark.parametrize("page", sorted({page for page, _ in manual.TABLES.values()}))
def test_tables_are_those_of_the_code(page: str) -> None:
    assert manual.with_tables(page, PAGES[page]) == PAGES[page], "run `make docs`"


def test_a_table_that_is_out_of_date_is_replaced_and_nothing_else() -> None:
    page, table = manual.TABLES["operations"]
    before, after = manual.markers("operations")
    stale = PAGES[page].replace(table(), "| an | old | table |")
    assert stale != PAGES[page] and stale.index(before) < stale.index("| an | old | table |") < stale.index(after)
    assert manual.with_tables(page, stale) == PAGES[page]


@pytest.mark.parametrize("name", manual.TABLES)
def test_a_marker_that_is_missing_or_twice_there_is_named(name: str) -> None:
    page = manual.TABLES[name][0]
    before, after = manual.markers(name)
    for marker in (before, after):
        for broken in (PAGES[page].replace(marker, ""), PAGES[page] + marker):
            with pytest.raises(ValueError, match=re.escape(marker)):
                manual.with_tables(page, broken)


def test_the_tables_are_whole() -> None:
    operations, settings, workloads = (manual.TABLES[name][1]() for name in ("operations", "settings", "workloads"))
    assert all(f"| `{name}` |" in operations for name in KINDS_BY_NAME)
    assert "`--unsafe-no-fsync`" in settings and "`-Dzookeeper.forceSync=no`" in settings
    assert "| `put-2m-256b-keys` | How much memory" in workloads
    for table in (operations, settings, workloads):
        widths = {line.count("|") for line in table.splitlines()}
        assert len(widths) == 1, table


def test_installation_starts_with_what_a_fresh_machine_needs() -> None:
    first = README.partition("\n## Install\n")[2].splitlines()[0]
    for word in ("Python 3.11", "make", "apt-get install", "python3-venv", "Debian 12"):
        assert word in first


def commands() -> list[list[str]]:
    """The arguments of every `kvbench` command line in code blocks of the pages, without comments."""
    found = []
    for block in re.findall(r"^```\w*\n(.*?)^```", "\n".join(PAGES.values()), re.MULTILINE | re.DOTALL):
        for line in block.replace("\\\n", " ").splitlines():
            typed = line.removeprefix("$ ")
            if typed.startswith("kvbench "):
                arguments = shlex.split(typed, comments=True)[1:]
                found.append(arguments[: arguments.index(">")] if ">" in arguments else arguments)
    return found


def test_it_shows_a_run_of_both_targets() -> None:
    assert any(each[:1] == ["run"] and each.count("--target") == 2 for each in commands())


def write_benchmark(path: Path) -> None:
    """What the pages name of Kubernetes' own benchmarks."""
    path.parent.mkdir()
    operations = [{"opcode": "createNodes"}, {"opcode": "createPods", "collectMetrics": True}]
    workloads = [{"name": "5000Nodes_10000Pods"}, {"name": "500Nodes"}]
    path.write_text(json.dumps([{"name": "SchedulingBasic", "workloadTemplate": operations, "workloads": workloads}]))


@pytest.mark.parametrize("arguments", commands(), ids=" ".join)
def test_every_command_it_shows_would_be_accepted(
    arguments: list[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The example of a file of one's own.
    for name in ("my.toml", "replay.toml"):
        (tmp_path / name).write_text(starting_file("put"))
    monkeypatch.setenv("ETCDCTL_ENDPOINTS", "127.0.0.1:2379")
    write_benchmark(tmp_path / "misc" / "performance-config.yaml")
    (tmp_path / "etcd-copy").mkdir()
    (tmp_path / "audit.log").touch()
    if "recorded.toml" in arguments:
        recording = anonymised(Traffic({}, [Request(0.0, "put", b"key")], 1.0, None, []))
        write_workload(recording, tmp_path / "recorded.toml", tmp_path / "recorded.parquet")
    monkeypatch.chdir(tmp_path)
    command: click.Command = kvbench
    with click.Context(command) as context:
        while isinstance(command, click.Group) and arguments and arguments[0] in command.commands:
            command, arguments = command.commands[arguments[0]], arguments[1:]
        if isinstance(command, click.Group):
            assert arguments in (["--help"], ["--version"])
            return
        if command.name in ("report", "compare", "export", "mark"):
            # Their folders are examples.
            for each in arguments:
                if each.startswith("results/"):
                    (tmp_path / each).mkdir(parents=True, exist_ok=True)
        parsed = command.make_context(str(command.name), list(arguments), parent=context)
    if command.name == "run":
        assert parse_targets(parsed.params["targets"])
        assert load_for_run(parsed.params["workload"], parsed.params["settings"])


@pytest.mark.parametrize("page", PAGES)
def test_files_that_a_page_names_are_there(page: str) -> None:
    """As paths from the project's root, from the package (as ARCHITECTURE.md writes them) or from the page."""
    named = set(re.findall(r"(?<![\w/])((?:[\w.-]+/)+[\w-]+\.(?:md|toml|py)|[A-Z]+\.md)\b", PAGES[page]))
    places = (manual.ROOT, manual.ROOT / "kvbench", (manual.ROOT / page).parent)
    assert [name for name in named if not any((place / name).exists() for place in places)] == []
