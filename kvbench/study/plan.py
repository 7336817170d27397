"""Which runs a study takes: its cells, the folders that they go to, and the order of each block."""

import random
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any

from kvbench.config.study import Study, with_options
from kvbench.config.workload import ConfigError, Workload, effective
from kvbench.gate import alternating
from kvbench.load.plan import Plan
from kvbench.run.checks import hide_password, parse_targets
from kvbench.run.request import Target
from kvbench.targets.launch import check_startable
from kvbench.targets.running import TargetError
from kvbench.targets.spec import parse_target

QUICK = "quick try, no answer"
"""Said wherever figures of a quick study are shown."""
QUICK_REPLICATES = 2
QUICK_S = 3.0
"""Longest phase of a quick study."""
QUICK_KEYS = 10_000
"""Most keys that it writes before the first phase."""


@dataclass(frozen=True, eq=False)
class Part:
    """Cells that carry out the same plan. Their runs share a folder, as those of one `kvbench run` do."""

    name: str
    """Of the folder below the study's; empty: the study's own."""
    workload: Workload
    targets: tuple[Target, ...]


@dataclass(frozen=True, eq=False)
class Cell:
    """One kind of run. Each block makes one of each."""

    workload: str
    target: str
    """As the study names it, without the variant's options."""
    variant: str
    part: Part
    runs: tuple[Target, ...]
    """What is started: one target, or both sides of a pair."""
    blocks: int
    """It takes part in so many, from the first on."""


@dataclass(frozen=True)
class StudyPlan:
    """All runs of a study."""

    study: Study
    is_quick: bool
    replicates: int
    cells: tuple[Cell, ...]
    left_out: tuple[str, ...] = ()
    """Why targets that were to stand beside the others are not there, a sentence each."""

    @property
    def parts(self) -> tuple[Part, ...]:
        """In the order of their first cells."""
        return tuple({cell.part.name: cell.part for cell in self.cells}.values())

    @property
    def runs(self) -> int:
        """Of all blocks."""
        return sum(cell.blocks for cell in self.cells)

    @cached_property
    def definition(self) -> dict[str, Any]:
        """What decides which runs are made and what the answer speaks of: studies that agree in it can share runs."""
        study, main = self.study, self.study.main
        named = None if main is None else (main.metric.name, main.phase, main.operation, main.compare)
        return {
            "quick": self.is_quick,
            "replicates": self.replicates,
            "against_itself": study.against_itself,
            "main": named and dict(zip(("figure", "phase", "operation", "compare"), named, strict=True)),
            "targets": [" and ".join(target.text for target in cell.runs) for cell in self.cells],
            "workloads": {part.name or part.workload.name: effective(part.workload)["plan"] for part in self.parts},
        }

    def called(self, cell: Cell) -> str:
        """A cell's name for people: what tells it from the others."""
        targets = len(self.study.targets) + len(self.study.beside)
        several = len(self.study.workload_names) > 1, targets > 1, len(self.study.variants) > 1
        names = cell.workload, cell.target, cell.variant
        return ", ".join(name for name, shown in zip(names, several, strict=True) if shown and name) or cell.target

    def blocks(self, seed: int) -> Iterator[tuple[int, tuple[Cell, ...]]]:
        """The number of each block, from 1, and its cells in their order: a pure function of the seed."""
        for block in range(1, self.replicates + 1):
            cells = [cell for cell in self.cells if cell.blocks >= block]
            yield block, tuple(random.Random(f"{seed}/{block}").sample(cells, len(cells)))

    @staticmethod
    def folders(cell: Cell, block: int) -> tuple[str, ...]:
        """Where a run goes, relative to the study's folder; a pair has a folder for each side."""
        before = f"{cell.part.name}/" if cell.part.name else ""
        return tuple(f"{before}r{block:02d}-{target.label}" for target in cell.runs)


def make_plan(study: Study, is_quick: bool) -> StudyPlan:
    """Raises ConfigError for a workload that cannot alternate between two servers."""
    replicates = min(study.replicates, QUICK_REPLICATES) if is_quick else study.replicates
    missing = {target: why for target in study.beside if (why := _why_not_here(target))}
    study = replace(study, beside=tuple(target for target in study.beside if target not in missing))
    groups = _groups(study)
    names = _part_names(study, list(groups))
    found: dict[tuple[str, str, str], Cell] = {}
    for key, members in groups.items():
        workload = study.workloads[members[0][0], members[0][2]]
        workload = _as_carried_out(workload, study.against_itself, is_quick)
        sides = 2 if study.against_itself else 1
        options = {"": "", **{variant.name: variant.options for variant in study.variants}}
        texts = [with_options(target, options[variant]) for _, target, variant in members for _ in range(sides)]
        targets = parse_targets(texts)
        part = Part(names[key], workload, targets)
        for place, member in enumerate(members):
            name, target, variant = member
            own = targets[sides * place : sides * (place + 1)]
            blocks = 1 if target in study.beside else replicates
            found[member] = Cell(name, hide_password(target), variant, part, own, blocks)
    cells = tuple(found[member] for member in _members(study))
    return StudyPlan(study, is_quick, replicates, cells, tuple(missing.values()))


def _why_not_here(target: str) -> str:
    """Why a target that would stand beside the others is left out; "" when this machine has it."""
    try:
        check_startable(parse_target(target))
    except TargetError as error:
        remedy = f": {error.remedy}" if error.remedy else ""
        return f"{hide_password(target)} is left out because {error.what}{remedy}"
    return ""


def _members(study: Study) -> list[tuple[str, str, str]]:
    """(workload, target, variant) of every cell, in the file's order; those that stand beside the others are last."""
    return [
        (workload, target, variant)
        for workload in study.workload_names
        for targets, variants in ((study.targets, [each.name for each in study.variants]), (study.beside, [""]))
        for target in targets
        for variant in variants
    ]


def _groups(study: Study) -> dict[tuple[str, ...], list[tuple[str, str, str]]]:
    """The cells by what makes a part of its own: the workload, settings of a variant, and of pairs the target."""
    settings = {"": (), **{variant.name: variant.settings for variant in study.variants}}
    found: dict[tuple[str, ...], list[tuple[str, str, str]]] = {}
    for workload, target, variant in _members(study):
        key: tuple[str, ...] = (workload, variant if settings[variant] or study.against_itself else "")
        if study.against_itself:
            key = (*key, target)
        found.setdefault(key, []).append((workload, target, variant))
    return found


def _part_names(study: Study, keys: list[tuple[str, ...]]) -> dict[tuple[str, ...], str]:
    """A folder for each part; none when there is one part only."""
    if len(keys) == 1:
        return {keys[0]: ""}
    several_workloads = len(study.workload_names) > 1
    found: dict[tuple[str, ...], str] = {}
    for key in keys:
        parts = key if several_workloads else key[1:]
        slug = re.sub(r"[^A-Za-z0-9.]+", "-", hide_password(" ".join(filter(None, parts)))).strip("-.")[:60] or key[0]
        name, number = slug, 2
        while name in found.values():
            name, number = f"{slug}-{number}", number + 1
        found[key] = name
    return found


def _as_carried_out(workload: Workload, against_itself: bool, is_quick: bool) -> Workload:
    if against_itself and workload.placing is not None:
        raise ConfigError(f"{workload.name} places pods, and a cluster that fills up cannot take turns with another")
    if is_quick:
        said = f"{QUICK[0].upper()}{QUICK[1:]}: {workload.question}"
        workload = replace(workload, question=said, plan=shortened(workload.plan))
    if not against_itself:
        return workload
    measured = [phase for phase in workload.plan.phases if phase.measured]
    turns = round(measured[0].duration_s) or alternating.TURNS
    try:
        return replace(workload, plan=alternating.for_turns(workload.plan, max(2, turns)))
    except ValueError as error:
        raise ConfigError(f"{workload.name} cannot alternate between two servers: {error}") from None


def shortened(plan: Plan) -> Plan:
    """The plan with phases of a few seconds and few keys to write before them."""
    phases = tuple(replace(phase, duration_s=min(phase.duration_s or QUICK_S, QUICK_S)) for phase in plan.phases)
    if plan.preload <= QUICK_KEYS:
        return replace(plan, phases=phases)
    keys = replace(plan.keys, count=QUICK_KEYS)
    watched = min(plan.watched_keys, QUICK_KEYS)
    return replace(plan, phases=phases, keys=keys, preload=QUICK_KEYS, watched_keys=watched)


def differences(first: Mapping[str, Any], second: Mapping[str, Any]) -> list[str]:
    """Where two definitions differ, each with both values."""
    left, right = dict(_flat("", first)), dict(_flat("", second))
    return [
        f"{key}: {left.get(key, 'nothing')} and {right.get(key, 'nothing')}"
        for key in dict.fromkeys([*left, *right])
        if left.get(key) != right.get(key)
    ]


def _flat(name: str, value: Any) -> Iterator[tuple[str, Any]]:
    if isinstance(value, Mapping):
        for key, inner in value.items():
            yield from _flat(f"{name}.{key}" if name else str(key), inner)
    elif isinstance(value, list | tuple):
        for place, inner in enumerate(value, 1):
            yield from _flat(f"{name} {place}", inner)
    else:
        yield name, value
