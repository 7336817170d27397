"""``kvbench check``: does any store lose anything, under any workload?"""

import sys
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

import click
from rich import box
from rich.table import Table
from rich.text import Text

from kvbench.cli import consoles
from kvbench.cli.running import confirm, default_folder
from kvbench.config.workload import ConfigError, Workload
from kvbench.config.workload_files import packaged_pods, packaged_workloads
from kvbench.run.checks import parse_targets
from kvbench.run.display import make_display
from kvbench.run.request import ExitCode
from kvbench.run.rounds import FAILED, OK, UNKNOWN, VIOLATED, Rounds, Verdict
from kvbench.run.shortened import has_maintenance, load_shortened

SAID = {OK: "nothing lost", VIOLATED: "LOST OR WRONG", UNKNOWN: "unknown", FAILED: "failed"}
EXIT_CODES = {VIOLATED: ExitCode.INVALID_RUN, FAILED: ExitCode.TARGET_FAILED, UNKNOWN: ExitCode.INCONCLUSIVE}
"""The worst first."""


@dataclass(frozen=True)
class CheckOptions:
    """The command's options as click gives them."""

    workloads: tuple[str, ...]
    targets: tuple[str, ...]
    repeat: int
    out: Path | None
    as_json: bool
    seed: int
    yes: bool


def check_command(options: CheckOptions) -> int:
    """Make all runs, and say what they came to. Returns the exit code."""
    workloads, left_out = load(options.workloads)
    out = options.out if options.out is not None else default_folder("check")
    rounds = Rounds(
        workloads, parse_targets(options.targets), options.repeat, out, options.seed,
        make_display(), ("kvbench", *click.get_current_context().obj),
    )  # fmt: skip
    for line in left_out + rounds.leave_out(are_named=bool(options.workloads)):
        print(line, file=sys.stderr)
    if not options.yes:
        confirm(rounds.request(rounds.workloads[0], 1))
    verdicts = []
    for verdict in rounds.carry_out():
        verdicts.append(verdict)
        print(f"{verdict.workload}, {verdict.target}: {verdict.sentence}", file=sys.stderr, flush=True)
    if options.as_json:
        consoles.print_json([asdict(verdict) for verdict in verdicts])
    else:
        show(verdicts)
    if out.exists() and not any(out.iterdir()):
        out.rmdir()
    if rounds.ended_by is not None:
        return rounds.ended_by
    found = {verdict.verdict for verdict in verdicts}
    return next((code for verdict, code in EXIT_CODES.items() if verdict in found), ExitCode.OK)


def load(names: Sequence[str]) -> tuple[list[Workload], list[str]]:
    """The workloads named; without names all that go through a store, and why others do not. Raises ConfigError."""
    if names:
        return [load_shortened(name) for name in names], []
    found, left_out = [], []
    for name in (*packaged_workloads(), *packaged_pods()):
        try:
            found.append(load_shortened(name))
        except ConfigError as error:
            left_out.append(f"{name} is not checked: {error}")
    slow = [workload for workload in found if has_maintenance(workload)]
    left_out += [f"{each.name} is checked only when named: its steps cannot be shortened" for each in slow]
    return [workload for workload in found if workload not in slow], left_out


def show(verdicts: Sequence[Verdict]) -> None:
    """A table of workloads by targets, what was not checked, and of each target the first proof that it is wrong."""
    console = consoles.stdout()
    targets = list(dict.fromkeys(verdict.target for verdict in verdicts))
    table = Table(box=box.SIMPLE_HEAD, pad_edge=False)
    for title in ("workload", *targets):
        table.add_column(Text(title), overflow="fold")
    for workload in sorted({verdict.workload for verdict in verdicts}):
        own = [verdict for verdict in verdicts if verdict.workload == workload]
        table.add_row(Text(workload), *(Text(_cell([each for each in own if each.target == at])) for at in targets))
    console.print(table)

    def line(text: str) -> None:
        console.print(text, highlight=False, markup=False, soft_wrap=True)

    for target in targets:
        own = [verdict for verdict in verdicts if verdict.target == target]
        good = [verdict for verdict in own if verdict.verdict == OK]
        operations = sum(verdict.operations for verdict in own)
        line(f"{target}: nothing lost in {len(good):,} of {len(own):,} runs; {operations:,} operations checked")
        for what in dict.fromkeys((each.workload, what) for each in own for what in each.not_checked):
            line(f"  not checked in {what[0]}: {what[1]}")
        for bad in [verdict for verdict in own if verdict.verdict != OK]:
            line(f"  {bad.workload}, round {bad.round}: {bad.sentence}; see {bad.folder}")
        for proof in [verdict.proof for verdict in own if verdict.verdict == VIOLATED][:1]:
            line(f"\n{proof}")


def _cell(verdicts: Sequence[Verdict]) -> str:
    """What the rounds came to: "nothing lost", or how often each."""
    counts = {said: sum(verdict.verdict == kind for verdict in verdicts) for kind, said in SAID.items()}
    found = [said if count == len(verdicts) else f"{count} x {said}" for said, count in counts.items() if count]
    return ", ".join(found) or "-"
