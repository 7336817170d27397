"""Studies: TOML in, a frozen Study out. Which runs are made, and what is compared, is fixed here before the first run.

``study_keys`` has the keys with their types and bounds. A key that makes no sense is refused with file and line.
"""

import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import NoReturn

from kvbench.compare.metrics import Metric
from kvbench.config.manifest import texts
from kvbench.config.pods_run import load_for_run
from kvbench.config.source import ConfigError, Document, nearest
from kvbench.config.study_keys import BETWEEN, CITED, FIGURES, MAIN, SHOWN, SHOWN_OF_PODS, STUDY, VARIANT
from kvbench.config.table import Table
from kvbench.config.workload import Workload
from kvbench.load.shares import operation_names
from kvbench.stats.verdict import POD
from kvbench.targets.spec import TargetSpecError, parse_target

FILE = "study.toml"
STUDIES_FOLDER = Path(__file__).parent.parent / "_studies"
"""kvbench's own studies: in a checkout a link to analysis/, in a wheel the files themselves."""
RUNS_MAX = 10_000
TABLES = ("main", "variants", "cited")


@dataclass(frozen=True)
class Variant:
    """What is done to every target and workload alike."""

    name: str
    options: str = ""
    settings: tuple[str, ...] = ()


@dataclass(frozen=True)
class MainFigure:
    """What the answer speaks of."""

    metric: Metric
    phase: str
    operation: str
    compare: str
    """One of BETWEEN."""


@dataclass(frozen=True)
class Cited:
    """A figure that others published: shown beside the study's own, never compared."""

    name: str
    figure: str
    source: str


@dataclass(frozen=True)
class Study:
    """A validated study."""

    name: str
    question: str
    description: str
    path: Path
    targets: tuple[str, ...]
    beside: tuple[str, ...]
    """Targets that are run once, in no variant."""
    variants: tuple[Variant, ...]
    """One without a name when the file has none."""
    workloads: Mapping[tuple[str, str], Workload]
    """By the workload's and the variant's name, with all settings applied; "": without a variant's."""
    replicates: int
    main: MainFigure | None
    """None: the study is ``against_itself``."""
    figures: tuple[Metric, ...]
    picture: str
    against_itself: bool = False
    cited: tuple[Cited, ...] = ()

    @property
    def workload_names(self) -> tuple[str, ...]:
        """In the file's order."""
        return tuple(dict.fromkeys(workload for workload, _ in self.workloads))


def packaged_studies() -> dict[str, Path]:
    """kvbench's own studies, by name."""
    return {path.parent.name: path for path in sorted(STUDIES_FOLDER.glob(f"*/{FILE}"))}


def find_study(name: str) -> Path:
    """The file that a name, a file or a folder means. Raises ConfigError naming the nearest."""
    path = Path(os.path.expanduser(name))
    if path.suffix.lower() == ".toml" or "/" in name:
        if path.is_dir():
            path = path / FILE
        if not path.exists():
            raise ConfigError(f"{path}: there is no such file; `kvbench study` lists the bundled studies")
        return path
    own = packaged_studies()
    if name not in own:
        raise ConfigError(f'unknown study "{name}"{nearest(name, own)} (for your own file, give its path)')
    return own[name]


def load_study(name: str) -> Study:
    """Read a study by name or path and check all of it. Raises ConfigError: file, line, key, what is wrong."""
    path = find_study(name)
    called = path.parent.resolve().name if path.name == FILE else path.stem
    is_own = path.parent.parent == STUDIES_FOLDER
    document = Document.read(path, f"analysis/{called}/{FILE}" if is_own else str(path))
    top = Table(document, (), document.values, STUDY)
    for key in top.values:
        if key not in (*STUDY, *TABLES):
            top.fail_unknown(key, (*STUDY, *TABLES))
    variants = _variants(top)
    targets, beside = _targets(top, variants), texts(top, "beside")
    for target in beside:
        if target in targets:
            top.fail("beside", f'has "{target.partition("?")[0]}", which is among the targets already')
        _check_target(top, "beside", target, Variant(""))
    workloads = _workloads(top, path.parent, variants if not beside else (*variants, Variant("")))
    against_itself = top.flag("against_itself")
    study = Study(
        name=called,
        question=" ".join(top.text("question").split()),
        description=top.text("description").strip(),
        path=path,
        targets=targets,
        beside=beside,
        variants=variants,
        workloads=workloads,
        replicates=top.integer("replicates"),
        main=None if against_itself else _main(top, workloads, targets, variants),
        figures=tuple(FIGURES[_known_figure(top, name)] for name in texts(top, "figures") or _shown(workloads)),
        picture=top.text("picture"),
        against_itself=against_itself,
        cited=tuple(
            Cited(each.text("name"), each.text("figure"), each.text("source")) for each in top.tables("cited", CITED)
        ),
    )
    if against_itself and beside:
        top.fail("beside", "does not apply to against_itself, which compares no targets")
    runs = len(targets) * len(variants) * len(study.workload_names) * study.replicates
    if runs > RUNS_MAX:
        top.fail("replicates", f"add up to {runs:,} runs; the limit is {RUNS_MAX:,}")
    return study


def with_options(target: str, options: str) -> str:
    """A target's text with more options."""
    return f"{target}{',' if '?' in target else '?'}{options}" if options else target


def _fail(top: Table, key: str, error: object) -> NoReturn:
    raise ConfigError(f"{top.document.where((key,))}: {error}")


def _required(top: Table, key: str) -> tuple[str, ...]:
    """A list of texts that names something, each once."""
    found = texts(top, key)
    if key not in top.values or not found:
        top.fail(key, "are missing: a study needs at least one")
    twice = next((each for each in found if found.count(each) > 1), None)
    if twice is not None:
        top.fail(key, f'name "{twice}" twice')
    return found


def _variants(top: Table) -> tuple[Variant, ...]:
    found: dict[str, Variant] = {}
    for table in top.tables("variants", VARIANT):
        variant = Variant(table.text("name").strip(), table.text("options").strip(" ?,"), texts(table, "set"))
        if not variant.name:
            table.fail("name", "is empty")
        if variant.name in found:
            table.fail("name", f'"{variant.name}" appears twice')
        same = next((each.name for each in found.values() if _does(each) == _does(variant)), None)
        if same is not None:
            table.fail("name", f'"{variant.name}" does the same as "{same}"')
        found[variant.name] = variant
    return tuple(found.values()) or (Variant(""),)


def _does(variant: Variant) -> tuple[str, tuple[str, ...]]:
    return variant.options, variant.settings


def _shown(workloads: Mapping[tuple[str, str], Workload]) -> tuple[str, ...]:
    """Figures of the table, where the file names none."""
    return SHOWN_OF_PODS if all(workload.placing is not None for workload in workloads.values()) else SHOWN


def _targets(top: Table, variants: tuple[Variant, ...]) -> tuple[str, ...]:
    targets = _required(top, "targets")
    for target in targets:
        for variant in variants:
            _check_target(top, "targets", target, variant)
    return targets


def _check_target(top: Table, key: str, target: str, variant: Variant) -> None:
    try:
        parse_target(with_options(target, variant.options))
    except TargetSpecError as error:
        said = f"{error.what}: {error.remedy}" if error.remedy else error.what
        # Options may hold a password.
        called = ", ".join(filter(None, (target.partition("?")[0], variant.name)))
        _fail(top, key, f"{called}: {said}")


def _workloads(top: Table, folder: Path, variants: tuple[Variant, ...]) -> dict[tuple[str, str], Workload]:
    found: dict[tuple[str, str], Workload] = {}
    for name in _required(top, "workloads"):
        is_path = name.lower().endswith(".toml") or "/" in name
        place = str(folder / name) if is_path and (folder / name).exists() else name
        try:
            called = load_for_run(place).name
        except ConfigError as error:
            _fail(top, "workloads", error)
        if any(workload == called for workload, _ in found):
            top.fail("workloads", f'name "{called}" twice')
        for variant in variants:
            try:
                found[called, variant.name] = load_for_run(place, (*texts(top, "set"), *variant.settings))
            except ConfigError as error:
                _fail(top, "variants" if variant.settings else "set", error)
    return found


def _known_figure(top: Table, name: str) -> str:
    if name.lower() not in FIGURES:
        top.fail("figures", f'cannot have "{name}"{nearest(name, FIGURES)}')
    return name.lower()


def _main(
    top: Table,
    workloads: Mapping[tuple[str, str], Workload],
    targets: tuple[str, ...],
    variants: tuple[Variant, ...],
) -> MainFigure:
    if "main" not in top.values:
        raise ConfigError(
            f"{top.document.shown}: the table [main] is missing: it names the figure on which the answer is based,"
            ' such as figure = "throughput"'
        )
    main = top.table("main", MAIN)
    counts = {
        "variants": len(variants),
        "targets": len(targets),
        "workloads": len({workload for workload, _ in workloads}),
    }
    compare = main.text("compare", next((each for each in BETWEEN if counts[each] > 1), "targets"))
    if "compare" in main.values and counts[compare] < 2:
        main.fail("compare", f'is "{compare}", of which there is only one')
    first = next(iter(workloads.values()))
    phase = main.text("phase", [phase.name for phase in first.plan.phases if phase.measured][-1])
    operation = main.text("operation", _operations(first, phase)[0] if _has_phase(first, phase) else "")
    for workload in workloads.values():
        _check_phase(main, workload, phase, operation)
    return MainFigure(FIGURES[main.text("figure")], phase, operation, compare)


def _has_phase(workload: Workload, name: str) -> bool:
    return any(phase.measured and phase.name == name for phase in workload.plan.phases)


def _operations(workload: Workload, phase_name: str) -> list[str]:
    """Of a phase, the most frequent one first."""
    if workload.placing is not None:
        return [POD]
    plan = workload.plan
    phase = next(phase for phase in plan.phases if phase.name == phase_name)
    mix = sorted(phase.operations or plan.operations, key=lambda operation: -operation.weight)
    return list(operation_names(tuple(mix), watched=bool(plan.watchers)))


def _check_phase(main: Table, workload: Workload, phase: str, operation: str) -> None:
    if not _has_phase(workload, phase):
        known = [each.name for each in workload.plan.phases if each.measured]
        main.fail("phase", f'cannot be "{phase}" in {workload.name}{nearest(phase, known)}')
    names = _operations(workload, phase)
    if operation not in names:
        main.fail("operation", f'cannot be "{operation}" in {workload.name}, {phase}{nearest(operation, names)}')
