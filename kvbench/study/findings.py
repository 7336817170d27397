"""What a study's runs say: figures of each side and their ratios to the first one, all by ``kvbench.compare``."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field

from kvbench.artifact.errors import ArtifactError
from kvbench.compare import ratio_text
from kvbench.compare.comparison import Compared, Comparison, Figure, Side
from kvbench.compare.folders import StoredRun, check_alike, side_of
from kvbench.compare.metrics import Metric
from kvbench.compare.warnings import warning_lines
from kvbench.gate.verdict import main_operation
from kvbench.study.folder import StudyFolder, stored_run
from kvbench.study.noise import Noise, of_pairs
from kvbench.study.plan import Cell, StudyPlan
from kvbench.targets.spec import MEMORY

PREPOSITIONS = {"variants": "with", "targets": "on", "workloads": "in"}
"""How a sentence names a place among the variants, targets or workloads."""


@dataclass(frozen=True)
class Group:
    """Sides that are compared with the first one: all but one thing about them is equal."""

    place: str
    """What is equal, as "on etcd"; empty when there is one group only."""
    comparison: Comparison
    cells: tuple[Cell, ...]
    """Of each side."""


@dataclass(frozen=True)
class Reading:
    """One figure of one side."""

    metric: Metric
    side: Side
    cell: Cell
    figure: Figure | None
    compared: Compared | None
    """None: the side that ratios refer to."""


@dataclass(frozen=True)
class Findings:
    """All that a study's runs say."""

    plan: StudyPlan
    phase: str
    operation: str
    groups: tuple[Group, ...]
    everything: Comparison
    """All cells side by side, in the study's order."""
    runs: tuple[StoredRun, ...]
    gaps: tuple[str, ...]
    """Runs that are missing, or were made by another kvbench."""
    warnings: tuple[str, ...]
    """These, and what the runs themselves warn of."""
    noise: tuple[Noise, ...] = ()
    """Of a study of pairs whose sides were the same."""
    verdicts: Mapping[Cell, list[str]] = field(default_factory=dict)
    """Of each run's consistency check, "" if it had none. A run that lost data does not count, but is listed here."""

    def readings(self, group: Group, metric: Metric) -> Iterator[Reading]:
        """A figure of each side of a group."""
        comparison = group.comparison
        for side, cell in zip(comparison.sides, group.cells, strict=True):
            figure = comparison.figure(side, self.phase, self.operation, metric)
            is_first = side is comparison.sides[0]
            compared = None if is_first else comparison.compared(side, self.phase, self.operation, metric)
            yield Reading(metric, side, cell, figure, compared)

    @property
    def metrics(self) -> tuple[Metric, ...]:
        """Of the table: the main figure first."""
        main = self.plan.study.main
        return tuple(dict.fromkeys([*([main.metric] if main else []), *self.plan.study.figures]))

    @property
    def knees(self) -> list[str]:
        """Where response time turns up, of workloads that are a load curve."""
        return ratio_text.knees(self.everything)


def side_name(plan: StudyPlan, cell: Cell, compare: str) -> str:
    """What a cell is called among those that it is compared with."""
    return {"variants": cell.variant, "targets": cell.target, "workloads": cell.workload}[compare] or plan.called(cell)


def find(folder: StudyFolder) -> Findings:
    """Read all runs that count. Raises ArtifactError when there are none, or when they cannot be compared."""
    plan = folder.plan
    main = plan.study.main
    stored = {cell: _read(folder, cell) for cell in plan.cells}
    runs = tuple(run for own in stored.values() for run in own)
    if not runs:
        raise ArtifactError(f"{folder.path} holds no run that counts", "see the failures above")
    for part in plan.parts:
        check_alike([run for cell, own in stored.items() if cell.part is part for run in own])
    compare = main.compare if main else "targets"
    sides = {cell: side_of(own, plan.called(cell), plan.called(cell)) for cell, own in stored.items() if own}
    everything = Comparison(tuple(sides.values()))
    phase = main.phase if main else everything.phases[-1]
    operation = main.operation if main else main_operation(everything.sides[0], phase)
    gaps = (*plan.left_out, *_missing(plan, stored), *folder.invalid_notes(), *_makers(runs))
    return Findings(
        plan=plan,
        phase=phase,
        operation=operation,
        groups=tuple(_groups(plan, sides, compare)),
        everything=everything,
        runs=runs,
        gaps=gaps,
        warnings=(*gaps, *warning_lines(everything)),
        noise=() if main else tuple(_noise(plan, stored, phase, operation)),
        verdicts={cell: list(_verdicts(folder, cell)) for cell in plan.cells},
    )


def _read(folder: StudyFolder, cell: Cell) -> list[StoredRun]:
    """The runs of a cell that count; of pairs, those of both sides."""
    blocks = range(1, cell.blocks + 1)
    names = [name for block in blocks if folder.is_made(cell, block) for name in folder.plan.folders(cell, block)]
    return [stored_run(folder.path / name) for name in names]


def _verdicts(folder: StudyFolder, cell: Cell) -> Iterator[str]:
    for block in range(1, cell.blocks + 1):
        for name in folder.plan.folders(cell, block):
            if (folder.path / name).is_dir():
                checks = (entry["check"] for entry in stored_run(folder.path / name).phases if entry.get("check"))
                yield next((str(check["verdict"]) for check in checks), "")


def _groups(plan: StudyPlan, sides: dict[Cell, Side], compare: str) -> Iterator[Group]:
    by_place: dict[str, list[Cell]] = {}
    for cell in sides:
        by_place.setdefault(_place(plan, cell, compare), []).append(cell)
    for place, cells in by_place.items():
        named = [Side(sides[cell].key, side_name(plan, cell, compare), sides[cell].runs) for cell in cells]
        yield Group(place, Comparison(tuple(named)), tuple(cells))


def _place(plan: StudyPlan, cell: Cell, compare: str) -> str:
    """All that tells a cell's group from the others: "on etcd with fsync off"."""
    study = plan.study
    prepositions = PREPOSITIONS | ({"targets": "in"} if cell.runs[0].spec.kind == MEMORY else {})
    names = {
        "targets": (cell.target, len(study.targets) + len(study.beside)),
        "variants": (cell.variant, len(study.variants)),
        "workloads": (cell.workload, len(study.workload_names)),
    }
    return " ".join(
        f"{prepositions[kind]} {name}"
        for kind, (name, count) in names.items()
        if kind != compare and count > 1 and name
    )


def _noise(plan: StudyPlan, stored: dict[Cell, list[StoredRun]], phase: str, operation: str) -> Iterator[Noise]:
    for cell, own in stored.items():
        first, second = (
            side_of([run for run in own if run.target == target.label], target.label, target.text)
            for target in cell.runs
        )
        yield from of_pairs(plan.called(cell), first, second, phase, operation, plan.study.figures)


def _missing(plan: StudyPlan, stored: dict[Cell, list[StoredRun]]) -> Iterator[str]:
    """Cells without all of their runs."""
    for cell, own in stored.items():
        made = len(own) // len(cell.runs)
        if made < cell.blocks:
            yield f"{plan.called(cell)}: {cell.blocks - made} of {cell.blocks} runs are missing"


def _makers(runs: tuple[StoredRun, ...]) -> Iterator[str]:
    """More than one state of kvbench made the runs."""
    makers = dict.fromkeys(f"{run.manifest.get('kvbench')} ({run.manifest.get('commit', '')[:12]})" for run in runs)
    if len(makers) > 1:
        yield f"the runs were made by {len(makers)} builds of kvbench: {', '.join(makers)}"
