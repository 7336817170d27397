"""``kvbench gate``: from options to pairs, and from the verdict to reports and an exit code."""

import json
import os
import secrets
import sys
import tempfile
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

import click

from kvbench.artifact import schema
from kvbench.artifact.errors import ArtifactError, cannot_write
from kvbench.artifact.files import write_json
from kvbench.capacity.gating import is_capacity_gate, judge_capacity
from kvbench.cli import consoles
from kvbench.cli.gate_options import GateOptions, parse_duration, settled
from kvbench.cli.running import confirm, default_folder
from kvbench.compare.benchmarks import is_benchmarks
from kvbench.compare.comparison import printable
from kvbench.compare.fault_costs import FAULTS
from kvbench.config.pods_run import load_for_run
from kvbench.config.workload import ConfigError, Workload, with_load
from kvbench.gate import alternating, reports
from kvbench.gate.benchmarks import judge_benchmarks
from kvbench.gate.result import GateResult
from kvbench.gate.running import GateRequest, carry_out
from kvbench.gate.stored import is_stored, is_target, judge_stored
from kvbench.gate.thresholds import Threshold, parse_thresholds
from kvbench.gate.verdict import Finding, Verdict, shows_failures
from kvbench.load.shares import operation_names
from kvbench.run.checks import hide_password, parse_targets
from kvbench.run.display import make_display
from kvbench.run.engines import CONTROL
from kvbench.run.request import ExitCode, RunRequest
from kvbench.stats.verdict import POD
from kvbench.targets.builds import BuildError

SUMMARY_BYTES_MAX = 1 << 20
"""Of $GITHUB_STEP_SUMMARY: beyond it GitHub shows nothing."""
SKIP = 125
"""What `git bisect run` takes for "cannot be tested"."""
ABORT = 128
"""Added to errors: `git bisect run` stops at codes above 127."""


def gate_command(options: GateOptions) -> int:
    """Carry out one ``kvbench gate``. Returns the exit code."""
    try:
        _check_writable("--junit", options.junit)
        _check_writable("--markdown", options.markdown)
        options = settled(options)
        result = judge(options, ("kvbench", *click.get_current_context().obj))
    except Exception as error:
        _report_error(options, error)
        if not options.bisect:
            raise
        from kvbench.cli.failures import explain

        code = explain(error, ["kvbench", "gate"])
        if isinstance(error, BuildError) and not error.commit:
            # Of the files that are checked out: this commit cannot be tested. A baseline has a commit= of its own.
            return SKIP
        return code if code == ExitCode.INTERRUPTED else ABORT + code
    _write_reports(options, result)
    return exit_code(options, result.verdict, result.findings)


def exit_code(options: GateOptions, verdict: Verdict, findings: Sequence[Finding] = ()) -> int:
    """What a verdict becomes. A self-test that is not clear proves nothing, so it never passes."""
    if verdict == Verdict.INCONCLUSIVE:
        if options.inconclusive == "pass" and not options.self_test and not shows_failures(findings):
            return ExitCode.OK
        return SKIP if options.bisect else ExitCode.INCONCLUSIVE
    if options.self_test:
        found = verdict == Verdict.REGRESSED
        said = "the gate found the load that was added" if found else "the gate missed the load that was added"
        print(f"self-test: {said} to the candidate's server", file=sys.stderr)
        return ExitCode.OK if found else ExitCode.REGRESSED
    return ExitCode.REGRESSED if verdict == Verdict.REGRESSED else ExitCode.OK


def judge(
    options: GateOptions, command: Sequence[str], new_folder: Callable[[str], Path] = default_folder
) -> GateResult:
    """Make the runs that settled options ask for, or take stored ones, and judge them.

    ``command``: for the manifests. ``new_folder``: takes a name and says where runs go if ``--out`` does not.
    """
    sides = os.path.expanduser(str(options.baseline)), os.path.expanduser(str(options.candidate))
    if is_capacity_gate(sides, options.fail):
        result = judge_capacity(sides, options.fail, options.place("fail"))
        _check_stored(options, [True, True])
        return result
    files = [is_benchmarks(side) and not is_target(side) for side in sides]
    if any(files):
        _check_stored(options, files)
        return judge_benchmarks(*sides, options.fail, options.place("fail"))
    thresholds = parse_thresholds(options.fail, options.place("fail"))
    stored = [is_stored(side) for side in sides]
    if any(stored):
        _check_stored(options, stored)
        return judge_stored(*sides, thresholds)
    if options.workload is None:
        if "workload" in options.places:
            raise ConfigError(f'{options.place("workload")} is missing: add a line such as workload = "put" to [gate]')
        raise ConfigError("a workload is needed, such as: kvbench gate put --baseline ... --candidate ...")
    seed = secrets.randbelow(2**31) if options.seed is None else options.seed
    workload = with_load(load_for_run(str(options.workload), options.settings), threads=None, cpus=(), seed=seed)
    # A cluster that fills up cannot take turns with another.
    alternates, pairs_max = not options.whole_runs and workload.placing is None, int(options.max_pairs or 0)
    _check_metrics(thresholds, alternates, options.place("fail"))
    workload = _for_sides(workload, options, alternates)
    _check_operations(thresholds, workload, options.place("fail"))
    run = RunRequest(
        workload=workload,
        targets=parse_targets(sides, (options.place("baseline"), options.place("candidate"))),
        out=options.out if options.out is not None else new_folder(f"gate-{workload.name}"),
        repeat=pairs_max,
        engine="fast" if workload.placing is None else CONTROL,
        seed=seed,
        command=tuple(map(hide_password, command)),
    )
    if not options.yes:
        confirm(run)
    budget_s = parse_duration(str(options.budget), options.place("budget"))
    request = GateRequest(run, thresholds, pairs_max, budget_s, alternates, options.self_test)
    result = carry_out(request, make_display())
    write_json(run.out / schema.GATE, reports.as_document(result))
    consoles.tell_results(run.out)
    return result


def _check_writable(option: str, path: Path | None) -> None:
    """Try a report's path before the work. Creates nothing, since it may lie in --out. Raises ConfigError."""
    if path is None:
        return
    try:
        if not path.exists():
            tempfile.TemporaryFile(dir=next(each for each in path.resolve().parents if each.exists())).close()
        elif not path.is_fifo():
            os.close(os.open(path, os.O_WRONLY))
    except OSError as error:
        raise ConfigError(f"{option} {path} cannot be written: {error.strerror}; give another file") from None


def _check_stored(options: GateOptions, stored: list[bool]) -> None:
    """Refuse what makes no sense for runs that are there already. Raises ConfigError."""
    if not all(stored):
        target = options.candidate if stored[0] else options.baseline
        raise ConfigError(
            f"{target} is a target, but the other side is a stored result: give two targets, two folders or two files"
        )
    given = {
        # A file that names the folders is there for that.
        "a workload": options.workload is not None and "baseline" not in options.places,
        "--self-test": options.self_test,
        "--whole-runs": bool(options.whole_runs),
        "--seconds": options.seconds is not None,
        "--set": bool(options.settings),
        "--out": options.out is not None,
    }
    wrong = [name for name, is_given in given.items() if is_given]
    if wrong:
        raise ConfigError(f"{', '.join(wrong)}: applies only to targets, not to stored results")


def _check_metrics(thresholds: tuple[Threshold, ...], alternates: bool, place: str) -> None:
    for threshold in thresholds:
        if alternates and (threshold.metric.name in ("stall", "memory") or threshold.metric in FAULTS):
            raise ConfigError(f"{place} {threshold.text}: {threshold.metric.name} needs whole runs: add --whole-runs")


def _check_operations(thresholds: tuple[Threshold, ...], workload: Workload, place: str) -> None:
    plan = workload.plan
    phase = [phase for phase in plan.phases if phase.measured][-1]
    names = (POD,) if workload.placing else operation_names(phase.operations or plan.operations, watched=False)
    for threshold in thresholds:
        if plan.max_rate_ops_s and threshold.metric.name == "throughput":
            raise ConfigError(
                f"{place} {threshold.text}: load.max_rate_ops_s would hide a loss of throughput; gate p99 or server-cpu"
            )
        if threshold.operation and threshold.operation not in names:
            raise ConfigError(f"{place} {threshold.text}: {workload.name} has no such operation: {', '.join(names)}")


def _for_sides(workload: Workload, options: GateOptions, alternates: bool) -> Workload:
    """The workload as each side of a pair gets it."""
    if not alternates:
        if options.seconds is not None or options.self_test:
            option = "--self-test" if options.self_test else "--seconds"
            raise ConfigError(
                f"{option} is for alternating load; whole runs use the workload's own phases (change them with --set)"
            )
        return workload
    if workload.faults:
        raise ConfigError(f"{workload.name} injects faults, which needs whole runs: add --whole-runs")
    try:
        return replace(workload, plan=alternating.for_turns(workload.plan, options.seconds or alternating.TURNS))
    except ValueError as error:
        raise ConfigError(f"{workload.name} cannot alternate between two servers: {error}: add --whole-runs") from None


def _write_reports(options: GateOptions, result: GateResult) -> None:
    if options.as_json:
        print(json.dumps(reports.as_document(result), indent=2, ensure_ascii=False, allow_nan=False))
    else:
        print("\n".join(printable(line) for line in reports.lines(result)))
    _write_files(options, reports.markdown(result), reports.junit(result))


def _report_error(options: GateOptions, error: Exception) -> None:
    """Say in the same places why there is no verdict; what cannot be written is nothing beside the error itself."""
    details = "\n".join(filter(None, (getattr(error, "remedy", ""), getattr(error, "log_tail", ""))))
    with suppress(ArtifactError):
        _write_files(
            options, reports.markdown_of_error(str(error), details), reports.junit_of_error(str(error), details)
        )


def _write_files(options: GateOptions, markdown: str, junit: str) -> None:
    if options.junit is not None:
        _write(options.junit, junit)
    if options.markdown is not None:
        _write(options.markdown, markdown)
    summary = os.environ.get("GITHUB_STEP_SUMMARY")
    if summary:
        with suppress(OSError):
            path = Path(summary)
            taken = path.stat().st_size if path.exists() else 0
            if taken + len(markdown.encode()) <= SUMMARY_BYTES_MAX:
                with path.open("a", encoding="utf-8") as stream:
                    stream.write(markdown)


def _write(path: Path, content: str) -> None:
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(content, encoding="utf-8")
    except OSError as error:
        raise cannot_write(path, error) from error
