"""``kvbench run``: from options to a request, and from the outcome to tables, JSON and exit code."""

import secrets
import sys
from contextlib import closing
from dataclasses import replace
from datetime import datetime
from pathlib import Path

import click

from kvbench.cli import consoles
from kvbench.cli.failures import tell
from kvbench.config.pods_run import load_for_run
from kvbench.config.rate_cap import capped
from kvbench.config.workload import ConfigError, Workload, with_load
from kvbench.run.checks import check_cpus, hide_password, parse_targets
from kvbench.run.display import make_display
from kvbench.run.distributing import with_workers
from kvbench.run.engines import CONTROL
from kvbench.run.interleave import FailedRun, RunOutcome, run_all
from kvbench.run.request import RunRequest
from kvbench.run.stop_rules import parse_stop_rule


def run_command(
    *, workload: str, targets: tuple[str, ...], settings: tuple[str, ...], out: Path | None, as_json: bool,
    engine: str, load_threads: int | None, load_cpus: str | None, seed: int | None, yes: bool,
    data: Path | None = None, live: bool | None = None, live_port: int = 0, max_rate: float | None = None,
    stop_if: tuple[str, ...] = (), workers: str | None = None, **rest: object,
) -> int:  # fmt: skip
    """Carry out one ``kvbench run``. Returns the exit code."""
    drawn = secrets.randbelow(2**31) if seed is None else seed
    if engine == "grpcio" and (load_threads is not None or load_cpus is not None):
        raise ConfigError("--load-threads and --load-cpus are for the fast engine; the grpcio engine uses --processes")
    found = load_for_run(workload, settings)
    if found.placing is not None:
        if engine == "grpcio" or load_threads is not None:
            raise ConfigError(
                f"{found.name} places pods: --engine and --load-threads do not apply; each scheduler has a thread"
                " (--set scheduler.count=2)"
            )
        engine = CONTROL
    loaded = with_load(found, threads=load_threads, cpus=parse_cpus(load_cpus), seed=drawn)
    loaded = replace(loaded, plan=capped(loaded.plan, max_rate or 0.0))
    request = make_request(loaded, targets, out, engine, drawn, rest)
    request = replace(request, stop_rules=tuple(map(parse_stop_rule, stop_if)))
    if data is not None:
        request = replace(request, data=data.absolute())
    if not yes:
        confirm(request)
    is_live = (loaded.live or live_port > 0) if live is None else live
    display = make_display()
    with with_workers(request, workers, display) as request:
        outcome = run_live(request, live_port) if is_live else run_all(request, display)
    show(request, outcome, as_json)
    return int(outcome.exit_code)


def run_live(request: RunRequest, port: int) -> RunOutcome:
    """``run_all`` with the live view."""
    from kvbench.live.session import LiveSession

    with closing(LiveSession(request.workload, make_display(), port)) as session:
        return run_all(replace(request, observer=session), session)


def make_request(
    workload: Workload, targets: tuple[str, ...], out: Path | None, engine: str, seed: int, rest: dict[str, object]
) -> RunRequest:
    """The request that options mean. Raises ConfigError."""
    return RunRequest(
        workload=workload,
        targets=parse_targets(targets),
        out=out if out is not None else default_folder(workload.name),
        repeat=int(str(rest["repeat"])),
        engine=engine,
        processes=int(str(rest["processes"])),
        sample_period_s=float(str(rest["sample_period"])),
        seed=seed,
        keep_data=bool(rest["keep_data"]),
        command=("kvbench", *(hide_password(argument) for argument in click.get_current_context().obj)),
    )


def default_folder(workload: str) -> Path:
    """results/WORKLOAD/DATE-TIME below the current folder, with a number behind it where that is taken."""
    parent = Path("results") / workload
    name = f"{datetime.now():%Y-%m-%d-%H%M%S}"
    folder = parent / name
    number = 2
    while folder.exists():
        folder = parent / f"{name}-{number}"
        number += 1
    return folder


def parse_cpus(text: str | None) -> tuple[int, ...]:
    """ "0,1" as core numbers that this process may use. Raises ConfigError."""
    if text is None:
        return ()
    parts = text.split(",")
    if not all(part.strip().isdigit() for part in parts):
        raise ConfigError(f'--load-cpus "{text}": give comma-separated core numbers, such as 0,1')
    cpus = tuple(int(part) for part in parts)
    check_cpus("--load-cpus", cpus)
    return cpus


def confirm(request: RunRequest) -> None:
    """Ask, on a terminal, before an existing cluster is loaded."""
    existing = [target.text_with_addresses for target in request.targets if not target.spec.is_local]
    if not existing or not sys.stdin.isatty():
        return
    prefix = request.workload.plan.keys.prefix
    cap = request.workload.plan.max_rate_ops_s
    pace = f"with up to {cap:,g} requests/s" if cap else "at the workload's full rate"
    click.confirm(
        f'This loads {", ".join(existing)} {pace}, under the prefix "{prefix}". Continue?',
        abort=True,
        err=True,
    )


def show(request: RunRequest, outcome: RunOutcome, as_json: bool) -> None:
    """Tables or JSON on standard output, problems and where things are on standard error."""
    if outcome.summary is not None:
        if as_json:
            consoles.print_json(outcome.summary)
        elif outcome.summary["runs"]:
            from kvbench.run import results

            results.show(outcome.summary, consoles.stdout())
        consoles.tell_results(request.out)
    tell_failures(request, outcome)


def tell_failures(request: RunRequest, outcome: RunOutcome) -> None:
    """The first failure of each target in full, what ended all, and last of several runs which ones failed."""
    by_target: dict[str, list[FailedRun]] = {}
    for each in outcome.failed:
        by_target.setdefault(each.target, []).append(each)
    endings = [several[0].failure for several in by_target.values()]
    for ending in (*endings, *([outcome.ended_by] if outcome.ended_by is not None else [])):
        tell(ending.what, ending.remedy, ending.log_tail)
    runs = request.repeat * len(request.targets)
    if runs > 1 and outcome.failed:
        named = [
            target + (f" (repeat {', '.join(str(each.repeat) for each in several)})" if request.repeat > 1 else "")
            for target, several in by_target.items()
        ]
        print(f"{len(outcome.failed)} of {runs} runs failed: {', '.join(named)}", file=sys.stderr)
