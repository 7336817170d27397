"""``kvbench capacity``: from options to searches, and from their answers to an exit code."""

import os
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

from kvbench import __version__
from kvbench.admin.contract import AdminError
from kvbench.capacity.page import write_report
from kvbench.capacity.result import Result, Search, save
from kvbench.capacity.running import Runner, Subject, fit_to_machine
from kvbench.capacity.search import FULL, QUICK, Procedure
from kvbench.capacity.traffic import WORKLOAD, load_traffic
from kvbench.cli.capacity_output import print_result
from kvbench.cli.failures import explain
from kvbench.cli.gate_options import parse_duration
from kvbench.cli.running import default_folder
from kvbench.config.pods import PodsWorkload
from kvbench.config.pods_run import load_for_run
from kvbench.config.source import ConfigError
from kvbench.load.interface import EngineError
from kvbench.measure import machine
from kvbench.revision import revision
from kvbench.run.checks import check_folder, check_runnable, parse_targets
from kvbench.run.display import make_display
from kvbench.run.engines import CONTROL, compile_kernels
from kvbench.run.interrupt import Interruption
from kvbench.run.rehearsal import check_snapshot
from kvbench.run.request import Display, ExitCode, RunRequest, Target
from kvbench.store_kinds import STORE_KINDS
from kvbench.targets.launch import check_startable
from kvbench.targets.running import TargetError

SEARCHES_MAX = 8


@dataclass(frozen=True)
class CapacityOptions:
    """The command's options; None where the default depends on others."""

    targets: tuple[str, ...]
    quick: bool
    changes: tuple[str, ...]
    settings: tuple[str, ...]
    pods_per_node: int
    data_dir: Path | None
    data: Path | None
    start_nodes: int | None
    max_nodes: int | None
    resolution: int | None
    budget: str | None
    max_other_load: int
    out: Path | None
    as_json: bool


class Variant(NamedTuple):
    """The conditions of one ``--try``, or with an empty ``change`` the unchanged ones."""

    change: str
    traffic: PodsWorkload
    data_dir: Path | None


def capacity_command(options: CapacityOptions) -> int:
    """Check everything, run the searches and report. Returns the exit code."""
    targets, procedure, variants = _targets(options), _procedure(options), list(_variants(options))
    out, display = options.out or default_folder("capacity"), make_display()
    request = RunRequest(load_for_run(WORKLOAD), targets, out, engine=CONTROL, data=options.data)
    check_runnable(request, display.say)
    check_snapshot(request)
    check_folder(out)
    planned = list(_plan(request, variants, procedure))
    compile_kernels(CONTROL, [target.spec for target in targets], display)
    result = Result(
        kvbench=f"{__version__}{revision().local_version}",
        started=datetime.now(UTC).isoformat(timespec="seconds"),
        machine={**machine.describe(out), "cpus": len(os.sched_getaffinity(0))},
        pods_per_node=options.pods_per_node,
        settings=["".join(setting.split()) for setting in options.settings],
        backup=options.data.name if options.data else "",
        searches=[search for search, _ in planned],
    )
    display.say(f"results: {out}")
    code = _run_all(result, [subject for _, subject in planned], out, display)
    page, slide = write_report(result, out / "report")
    print(f"page: {page}\npicture: {slide}", file=sys.stderr)
    print_result(result, options.as_json)
    return code or (ExitCode.OK if all(each.answer.has_verdict for each in result.searches) else ExitCode.INVALID_RUN)


def _run_all(result: Result, subjects: Sequence[Subject], out: Path, display: Display) -> int:
    """A target that fails does not stop the others; Ctrl-C does."""
    code: int = ExitCode.OK
    try:
        with Interruption() as interruption:
            runner = Runner(display, interruption, lambda: save(result, out))
            for search, subject in zip(result.searches, subjects, strict=True):
                try:
                    runner.run(search, subject)
                except (TargetError, AdminError, EngineError) as error:
                    search.error, code = str(error), explain(error, ["kvbench", "capacity"])
    except KeyboardInterrupt:
        code = ExitCode.INTERRUPTED
    save(result, out)
    return code


def _targets(options: CapacityOptions) -> tuple[Target, ...]:
    if (searches := len(options.targets) * (1 + len(options.changes))) > SEARCHES_MAX:
        raise ConfigError(f"--target and --try make {searches} searches; one command runs at most {SEARCHES_MAX}")
    targets = parse_targets(options.targets)
    for target in targets:
        if not target.spec.is_local:
            raise ConfigError(
                f"--target {target.text}: a capacity search overloads its store, so it never runs on one that others"
                " may use. Restore a backup into a store of your own, on the same kind of machine:\n"
                "  etcdctl snapshot save backup.db\n"
                "  kvbench capacity --target etcd --data backup.db"
            )
        if target.spec.kind not in STORE_KINDS:
            raise ConfigError(f"--target {target.text}: a capacity search needs a store: {', '.join(STORE_KINDS)}")
    return targets


def _procedure(options: CapacityOptions) -> Procedure:
    if options.start_nodes and options.max_nodes and options.start_nodes > options.max_nodes:
        raise ConfigError(f"--start-nodes {options.start_nodes} is larger than --max-nodes {options.max_nodes}")
    default = QUICK if options.quick else FULL
    return replace(
        default,
        start_nodes=options.start_nodes or default.start_nodes,
        max_nodes=options.max_nodes or default.max_nodes,
        resolution=options.resolution / 100 if options.resolution else default.resolution,
        budget_s=default.budget_s if options.budget is None else parse_duration(options.budget),
        max_other_load=options.max_other_load / 100,
    )


def _variants(options: CapacityOptions) -> Iterator[Variant]:
    traffic = load_traffic(options.pods_per_node, options.settings)
    yield Variant("", traffic, options.data_dir and _writable("--data-dir ", str(options.data_dir)))
    for change in options.changes:
        key, _, value = (part.strip() for part in change.partition("="))
        if key.replace("_", "-") == "data-dir":
            yield Variant(change, traffic, _writable("--try data-dir=", os.path.expanduser(value)))
        else:
            try:
                yield Variant(
                    change, load_traffic(options.pods_per_node, (*options.settings, change)), options.data_dir
                )
            except ConfigError as error:
                hint = "--try also takes data-dir=FOLDER; to try an option of the store, add a second --target"
                raise ConfigError(f"--try {change}: {error}\n  {hint}") from None


def _writable(option: str, folder: str) -> Path:
    if not os.path.isdir(folder) or not os.access(folder, os.W_OK | os.X_OK):
        raise ConfigError(f"{option}{folder}: not a writable folder; create it, or give another")
    return Path(folder)


def _plan(request: RunRequest, variants: Sequence[Variant], procedure: Procedure) -> Iterator[tuple[Search, Subject]]:
    names: list[str] = []
    for target in request.targets:
        server = check_startable(target.spec)
        version = server.version if server else ""
        for change, traffic, data_dir in variants:
            name = _title(target, version) + (f" with {change}" if change else "")
            names.append(name)
            if names.count(name) > 1:
                name += f" #{names.count(name)}"
            log_dir = request.out / "logs" / f"{len(names)}-{target.label}"
            subject = Subject(
                target, traffic, data_dir or request.out, log_dir, request.data and request.data.absolute()
            )
            file_system = machine.file_system(subject.data_dir).kind
            yield Search(name, fit_to_machine(procedure, subject), version, file_system, change), subject


def _title(target: Target, version: str) -> str:
    """For example "etcd 3.7.3 (members=3)"."""
    spec = target.spec
    if spec.name or spec.command:
        return target.text
    title = spec.store_kind.title if spec.store_kind.built_in else f"{spec.store_kind.title} {version}"
    options = ",".join(each for each in target.text.partition("?")[2].split(",") if not each.startswith("version="))
    return f"{title} ({options})" if options else title
