"""The verdict of `kvbench gate` at the top of its page, from the gate.json beside its runs."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from kvbench.artifact import schema
from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.files import read_json
from kvbench.compare.folders import StoredRun, run_folders
from kvbench.compare.identity import result_names
from kvbench.report.blocks import Cell, Column, Facts, Page, Section, Table

COLUMNS = (
    Column("limit", is_text=True),
    Column("verdict", is_text=True),
    Column("baseline → candidate", is_text=True),
    Column("pair by pair", is_text=True),
    Column("allowed", is_text=True),
)
NO_VERDICT = "no verdict"


@dataclass(frozen=True)
class GateView:
    """What a page shows of one gate."""

    verdict: str
    answer: str
    question: str = ""
    blocks: tuple[Table | Facts, ...] = ()


def gate_of(runs: Sequence[StoredRun]) -> GateView | None:
    """The gate that made the runs of one result; None if no gate did, or if these are only some of its runs."""
    path = runs[0].result / schema.GATE
    is_gate = path.exists() or any(list(run.manifest.get("command") or ())[1:2] == ["gate"] for run in runs)
    if not is_gate or len(runs) < len(run_folders(path.parent)):
        return None
    if any(run.invalid for run in runs):
        return GateView(NO_VERDICT, "No verdict: not all runs of this gate count.")
    if not path.exists():
        return GateView(NO_VERDICT, "This gate recorded no verdict. kvbench gate can judge its stored runs.")
    try:
        return _read(path)
    except (ArtifactError, AttributeError, KeyError, TypeError):
        return GateView(NO_VERDICT, f"No verdict: {schema.GATE} is damaged. kvbench gate can judge the stored runs.")


def _read(path: Path) -> GateView:
    gate = read_json(path)
    verdict, limits = gate["verdict"], gate["thresholds"]
    rows = [
        (each["fail"], each["verdict"], *(each["text"][key] for key in ("measured", "paired", "allowed")))
        for each in limits
    ]
    cells = tuple(tuple(Cell(tuple(text.split(", ", 1))) for text in row) for row in rows)
    deciding = [
        f"{each['fail'].partition(':')[0]} {each['text']['measured']}" for each in limits if each["verdict"] == verdict
    ]
    facts = [
        (side.capitalize(), ", commit ".join(filter(None, (gate[side], gate[f"{side}_commit"]))))
        for side in ("baseline", "candidate")
    ]
    facts.append(("Pairs", f"{gate['pairs']} ({gate['method']})"))
    if gate["ended_by"]:
        facts.append(("Inconclusive", f"{gate['ended_by']}; {gate['remedy']}"))
    return GateView(
        verdict,
        f"{verdict.capitalize()}: {'; '.join(deciding)}.",
        f"Is {gate['candidate']} worse than {gate['baseline']}?",
        (Table(COLUMNS, cells), Facts(tuple(facts))),
    )


def with_verdicts(page: Page, runs: Sequence[StoredRun]) -> Page:
    """The page with a first section for each gate among the runs. A single gate's verdict is the page's answer."""
    names = result_names([run.result for run in runs])
    for result, name in reversed(names.items()):
        gate = gate_of([run for run in runs if run.result == result])
        if gate is None:
            continue
        if not gate.blocks:
            page = replace(page, notes=(f"{name}: {gate.answer}" if len(names) > 1 else gate.answer, *page.notes))
            continue
        title = f"{name}: {gate.verdict}" if len(names) > 1 else "Verdict"
        page = replace(page, sections=(Section(title, gate.blocks, title), *page.sections))
        if len(names) == 1:
            page = replace(page, title=f"{gate.verdict}: {page.title}", question=gate.question, answer=gate.answer)
    return page
