"""``kvbench study``: from a study's file to its runs, and from these to the answer."""

import sys
from dataclasses import dataclass
from pathlib import Path

import click
from rich import box
from rich.table import Table
from rich.text import Text

from kvbench.cli import consoles
from kvbench.cli.failures import tell
from kvbench.cli.running import confirm, default_folder
from kvbench.compare import numbers
from kvbench.config.study import load_study, packaged_studies
from kvbench.run.checks import hide_password
from kvbench.run.display import make_display
from kvbench.run.interleave import RunOutcome
from kvbench.run.request import ExitCode, RunFailure
from kvbench.study import documents, estimates, publishing, readme
from kvbench.study.findings import Findings, find
from kvbench.study.folder import STATE, StudyFolder, find_unfinished, open_folder
from kvbench.study.making import check_targets, make_missing, requests_of, time_left
from kvbench.study.plan import QUICK, StudyPlan, make_plan


@dataclass(frozen=True)
class StudyOptions:
    """The command's options as click gives them."""

    study: str | None
    quick: bool
    dry_run: bool
    new: bool
    out: Path | None
    readme: bool
    as_json: bool
    seed: int | None
    yes: bool


def study_command(options: StudyOptions) -> int:
    """Make the runs that a study lacks, and say what all of them say. Returns the exit code."""
    if options.study is None:
        _list(options.as_json)
        return ExitCode.OK
    plan = make_plan(load_study(options.study), options.quick)
    path = _folder(options, plan)
    made = StudyFolder(path, plan, 0).made if (path / STATE).exists() else 0
    if options.dry_run:
        _show_plan(plan, path, made)
    if made < plan.runs:
        check_targets(plan)
    if options.dry_run:
        return ExitCode.OK
    command = ("kvbench", *(hide_password(argument) for argument in click.get_current_context().obj))
    with open_folder(plan, path, options.seed, command) as folder:
        outcome = _make(folder, options, command, made)
        if outcome.ended_by is None and folder.made:
            for note in folder.invalid_notes():
                _say(f"warning: left out: {note}")
            _answer(folder, options)
    _tell_failures(plan, path, outcome)
    return _exit_code(outcome)


def _folder(options: StudyOptions, plan: StudyPlan) -> Path:
    """Where the runs go: as told, else on with the newest folder of this study that lacks some, else a new one."""
    if options.out is not None:
        return options.out
    default = default_folder(plan.study.name)
    unfinished = None if options.new else find_unfinished(plan, default.parent, _say)
    return unfinished or default


def _say(line: str) -> None:
    print(line, file=sys.stderr, flush=True)


def _make(folder: StudyFolder, options: StudyOptions, command: tuple[str, ...], made: int) -> RunOutcome:
    plan = folder.plan
    if made == plan.runs:
        _say(f"all {plan.runs} runs are in {folder.path} already")
        return RunOutcome(None)
    for reason in plan.left_out:
        _say(reason)
    for note in folder.invalid_notes():
        _say(f"to be run again: {note}")
    requests = requests_of(folder, command)
    if not options.yes:
        for request in requests.values():
            confirm(request)
    if made:
        _say(f"resuming {folder.path}: {made} of {plan.runs} runs are done (use --new to start over)")
    return make_missing(folder, requests, make_display())


def _exit_code(outcome: RunOutcome) -> int:
    if outcome.ended_by is not None and not outcome.failed:
        return outcome.ended_by.code
    return outcome.exit_code


def _tell_failures(plan: StudyPlan, path: Path, outcome: RunOutcome) -> None:
    """Each failure once in full, which runs lack, and how to go on."""
    shown: dict[str, RunFailure] = {}
    for each in outcome.failed:
        shown.setdefault(each.target, each.failure)
    for failure in (*shown.values(), *([outcome.ended_by] if outcome.ended_by is not None else [])):
        tell(failure.what, failure.remedy, failure.log_tail)
    made = StudyFolder(path, plan, 0).made if path.exists() else 0
    if made < plan.runs:
        _say(f"{made} of {plan.runs} runs are done and saved; repeat the command to resume")


def _answer(folder: StudyFolder, options: StudyOptions) -> None:
    findings = find(folder)
    written = publishing.write(findings, folder.path)
    if options.readme:
        _say(f"the answer was written to {readme.update(findings, folder.path)}")
    if options.as_json:
        consoles.print_json(documents.as_document(findings, folder.path))
    else:
        _show(findings)
    _say(f"page: {written[0]}; the chart, Markdown and CSV are next to it")


def _show(findings: Findings) -> None:
    console = consoles.stdout()

    def line(text: str, style: str = "") -> None:
        console.print(Text(text, style=style), soft_wrap=True)

    line(findings.plan.study.question)
    line(documents.sentence(findings), "bold")
    for titles, lines in documents.tables(findings):
        table = Table(box=box.SIMPLE_HEAD, pad_edge=False)
        for place, title in enumerate(titles):
            table.add_column(Text(title), justify="right" if place else "left", overflow="fold")
        for cells in lines:
            table.add_row(*map(Text, cells))
        console.print(table)
    for note in documents.notes(findings):
        line(note)
    if cited := documents.cited(findings):
        line(documents.CITED)
    for each in cited:
        line(f"  {each}")
    for warning in findings.warnings:
        line(f"warning: {warning}")


def _show_plan(plan: StudyPlan, path: Path, made: int) -> None:
    """What would be run, and what that takes."""
    block_s = sum(estimates.run_s(cell) for cell in plan.cells)
    left_s = block_s * (plan.runs - made) / len(plan.cells)
    disk = max(estimates.disk_bytes(cell) for cell in plan.cells)
    kept = sum(len(cell.runs) for cell in plan.cells) * plan.replicates * estimates.RESULT_BYTES
    console = consoles.stdout()
    table = Table(box=box.SIMPLE_HEAD, pad_edge=False)
    for title in ("workload", "target", "about"):
        table.add_column(title, overflow="fold")
    for cell in plan.cells:
        target = " against ".join(target.text for target in cell.runs)
        name = f"{cell.workload}, {cell.variant}" if cell.variant else cell.workload
        table.add_row(Text(name), Text(target), f"{estimates.run_s(cell):.0f} s")
    lines = [
        plan.study.question + (f" ({QUICK})" if plan.is_quick else ""),
        f"{plan.replicates} x {len(plan.cells)} runs, each block in random order; {made} of {plan.runs} are done",
        f"takes {time_left(left_s)}; a run needs up to {numbers.size(disk)} of disk, and about {numbers.size(kept)}"
        f" of results are kept in {path}",
        *plan.left_out,
    ]
    console.print(Text(lines[0]), soft_wrap=True)
    console.print(table)
    for text in lines[1:]:
        console.print(Text(text), soft_wrap=True)


def _list(as_json: bool) -> None:
    """The studies that come along, with their questions."""
    found = [load_study(str(path)) for path in packaged_studies().values()]
    if as_json:
        consoles.print_json([{"name": each.name, "question": each.question} for each in found])
        return
    table = Table(box=box.SIMPLE_HEAD)
    table.add_column("study", no_wrap=True)
    table.add_column("question")
    for each in found:
        table.add_row(each.name, each.question)
    consoles.stdout().print(table)
