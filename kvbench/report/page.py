"""A result's page: which sections it has, in which order."""

from collections.abc import Sequence
from dataclasses import replace

from kvbench.artifact.schema import VERSION
from kvbench.compare import fault_costs, numbers, ratio_text
from kvbench.compare.answer import Answer, answer, percentile_notes
from kvbench.compare.folders import invalid_notes
from kvbench.compare.history import history_of
from kvbench.compare.warnings import warnings_of, where
from kvbench.export.table import csv_of
from kvbench.report import facts, tables
from kvbench.report.blocks import Block, Cards, Commands, Download, Facts, Page, Paragraph, Picture, Points, Section
from kvbench.report.charts import CHARTS
from kvbench.report.gates import with_verdicts
from kvbench.report.views import ReportView, changed

SENTENCES_MAX = 12
"""Of more comparisons the charts say the same in less room."""
WARNING_LETTERS_MAX = 300
OTHER_CPU_SHARE_MAX = 0.2
"""If other processes took more, the page says so next to the answer, not only among the caveats."""
NOTHING = "No measured phase was reached, so there is nothing to show."
SHORT = {
    "pods-over-time": "Pods over time", "node-use": "Nodes",
    "percentile-spectrum": "Percentiles", "throughput": "Throughput", "response-time": "Response time",
    "load-curve": "Load curve", "heat-map": "Heat map", "memory-and-cpu": "Resources",
    "memory-by-keys": "Memory by keys",
}  # fmt: skip
"""Charts with a section of their own, and its name in the list of sections."""


def page_of(view: ReportView) -> Page:
    """The page of one result, or of several side by side."""
    names = [target.name for target in view.targets]
    found = answer(view.comparison, names) if names else Answer(NOTHING)
    settings = changed(view.manifest)
    cut_off = f"Some runs did not finish: {', '.join(view.unfinished)}. The numbers cover only the part that ran."
    caveats = (found.sure, *percentile_notes(view.comparison), f"Set for this run: {settings}." if settings else "")
    page = Page(
        title=title_of(view),
        question=view.question or title_of(view),
        answer=found.text,
        sure=" ".join(filter(None, caveats)),
        about=" · ".join(filter(None, (f"workload {view.workload}", facts.dates_of(view)))),
        sections=tuple(sections_of(view)),
        notes=(*invalid_notes(view.stored), *((cut_off,) if view.unfinished else ()), *_busy_machine_notes(view)),
    )
    return with_verdicts(page, view.stored)


def _busy_machine_notes(view: ReportView) -> list[str]:
    shares = [run["machine"]["other_cpu_share"] or 0.0 for side in view.comparison.sides for run in side.runs]
    if max(shares, default=0.0) <= OTHER_CPU_SHARE_MAX:
        return []
    share = ("up to " if len(shares) > 1 else "") + numbers.percent(max(shares))
    return [f"Other processes took {share} of the CPU. Run again on an idle machine before you quote these figures."]


def title_of(view: ReportView) -> str:
    """The workload, and the targets while their names fit in a line."""
    names = [target.name for target in view.targets]
    if not names:
        return f"kvbench: {view.workload}"
    listed = " against ".join(names) if len(names) <= 3 else f"{len(names)} targets"
    return f"{view.workload}: {listed}"


def sections_of(view: ReportView, called: str = "") -> list[Section]:
    """All sections that the results have something for. ``called``: tells them and their charts' files from those of
    other results on the same page.
    """
    if not view.targets:
        return [_made_with(view)]
    caption = facts.caption_of(view)
    pictures = [Picture(chart, caption) for draw in CHARTS if (chart := draw(view)) is not None]
    faults, pods, checks = tables.faults_of(view), tables.pods_of(view), tuple(tables.checks_of(view))
    found = [
        _warnings(view),
        _compared(view, [picture for picture in pictures if picture.chart.name not in SHORT]),
        Section("Was anything lost?", (Points(checks),), "Checks") if checks else None,
        None if pods is None else Section("Pods", (pods,), "Pods"),
        None if faults is None else Section("What faults cost", (*_fault_sentences(view), faults), "Faults"),
        *(Section(each.chart.title, (each,), SHORT[each.chart.name]) for each in pictures if each.chart.name in SHORT),
        Section("What limited each target", (Cards(tuple(tables.limits_of(view))),), "Limits"),
        _runs(view),
        _fairness(view),
        _made_with(view),
    ]
    sections = [section for section in found if section is not None]
    return [_called(section, called) for section in sections] if called else sections


def _fault_sentences(view: ReportView) -> list[Block]:
    """What each fault cost in a sentence, and how the clients behaved, which decides half of it."""
    said, rules = fault_costs.sentences(view.comparison), fault_costs.rules(view.comparison)
    return [Points(tuple((sentence, "") for sentence in said)), *map(Paragraph, rules)] if said else []


def _called(section: Section, called: str) -> Section:
    """The same section among those of other results."""
    before = "".join(letter if letter.isalnum() else "-" for letter in called)
    blocks = tuple(
        replace(block, chart=replace(block.chart, name=f"{before}-{block.chart.name}"))
        if isinstance(block, Picture)
        else block
        for block in section.blocks
    )
    return replace(section, title=f"{called}: {section.title}", blocks=blocks, short="")


def _cut(text: str) -> str:
    """A warning that quotes a server's log may be as long as that."""
    return text if len(text) <= WARNING_LETTERS_MAX else f"{text[:WARNING_LETTERS_MAX].rstrip()}…"


def _warnings(view: ReportView) -> Section | None:
    names = [target.name for target in view.targets]
    found = tuple((_cut(each.text), where(each, view.comparison, names)) for each in warnings_of(view.comparison))
    return Section("Caveats", (Points(found),), "Warnings") if found else None


def _compared(view: ReportView, pictures: Sequence[Picture]) -> Section | None:
    """The ratios as a picture and as a table."""
    table = tables.side_by_side(view)
    if table is None:
        return None
    said = [*ratio_text.sentences(view.comparison), *ratio_text.knees(view.comparison)]
    points = [Points(tuple((sentence, "") for sentence in said))]
    title = "Side by side" if len(view.targets) > 1 else "Across repeats"
    in_words = len(view.phase_names) > 1 and 0 < len(said) <= SENTENCES_MAX
    return Section(title, (*(points if in_words else ()), *pictures, table), title)


def _runs(view: ReportView) -> Section | None:
    table = tables.each_run(view)
    if table is None:
        return None
    content = csv_of(history_of(view.stored, valid_only=True))
    data = Download("kvbench-runs.csv", "These figures as CSV, one row per valid run", content, "text/csv")
    return Section("Each run" if view.repeats > 1 else "All figures", (table, data), "Figures")


def _fairness(view: ReportView) -> Section:
    """What one has to know to attack the comparison."""
    blocks: list[Block] = [Cards(tuple(facts.target_card(target) for target in view.targets))]
    operations = facts.operations_table(view)
    if operations is not None:
        blocks += [Paragraph("The requests that each operation sent, and their guarantees:"), operations]
    return Section("What was compared", tuple(blocks), "Set-up")


def _made_with(view: ReportView) -> Section:
    blocks: list[Block] = [Facts(tuple(facts.machine_facts(view)))]
    commands = facts.commands_of(view)
    if commands:
        blocks.append(Commands(tuple(commands)))
    blocks.append(
        Paragraph(
            f"Every figure here is computed from the files that the runs left (schema {VERSION}); docs/results.md "
            "describes them."
        )
    )
    return Section("How it was run", tuple(blocks), "Commands")
