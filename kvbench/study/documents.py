"""A study's answer as sentences, tables, Markdown, CSV and JSON."""

import csv
import io
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from kvbench.config.study_keys import FAILURES
from kvbench.export.table import cell
from kvbench.gate.reports import markdown_text
from kvbench.study import failure_matrix, noise, why
from kvbench.study.answer import answer, how_sure, knees, ratio_shown, shown
from kvbench.study.findings import Findings, Group

SCHEMA = 1
PAGE, PICTURE, MARKDOWN, CSV = "study.html", "study.png", "study.md", "study.csv"
Table = tuple[list[str], list[list[str]]]
"""Titles of the columns, and lines of cells; a line feed parts a figure from its ratio."""


def tables(findings: Findings) -> list[Table]:
    """A table per group: a line for each figure, a column for each side."""
    if findings.plan.study.against_itself:
        return noise.tables(findings.noise)
    if findings.plan.study.picture == FAILURES:
        return [failure_matrix.table(findings)]
    return [_table(findings, group) for group in findings.groups]


def _table(findings: Findings, group: Group) -> Table:
    lines = []
    for metric in findings.metrics:
        readings = list(findings.readings(group, metric))
        if any(reading.figure is not None for reading in readings):
            cells = ["\n".join(filter(None, (shown(reading), ratio_shown(reading)))) for reading in readings]
            lines.append([metric.titled(findings.operation), *cells])
    lines += why.pace(findings, group)
    return [group.place, *(side.name for side in group.comparison.sides)], lines


def sentence(findings: Findings) -> str:
    """The answer."""
    if findings.plan.study.picture == FAILURES:
        return failure_matrix.answer(findings)
    return noise.answer(findings.noise) if findings.plan.study.against_itself else answer(findings)


def notes(findings: Findings) -> list[str]:
    """What belongs to the tables: how sure they are, and the knees of load curves that are not the answer."""
    study = findings.plan.study
    if study.picture == FAILURES:
        return [f"{failure_matrix.how_sure(findings)}."]
    sure = noise.how_sure(findings.noise) if study.against_itself else how_sure(findings)
    once = [f"{cell.target} was run once." for cell in findings.plan.cells if cell.blocks < findings.plan.replicates]
    beside = [] if knees(findings) else findings.knees
    return [*beside, *why.sentences(findings), " ".join([f"{sure}.", *once])]


CITED = "Published by others and measured on other machines, so not comparable:"


def cited(findings: Findings) -> list[str]:
    """What others published, a line each."""
    return [
        f"{each.name}: {each.figure}" + (f" ({each.source})" if each.source else "")
        for each in findings.plan.study.cited
    ]


def rows(findings: Findings) -> Iterator[dict[str, Any]]:
    """Every figure of every side, in base units (ns, bytes, requests per second), with its ratio."""
    for group in findings.groups:
        for metric in findings.metrics:
            for reading in findings.readings(group, metric):
                figure, cell = reading.figure, reading.cell
                if figure is None:
                    continue
                ratio = reading.compared.ratio if reading.compared else None
                interval = ratio.interval if ratio else None
                yield {
                    "workload": cell.workload,
                    "target": cell.target,
                    "variant": cell.variant,
                    "phase": findings.phase,
                    "operation": findings.operation if metric.of_operation else "",
                    "figure": metric.name,
                    "median": figure.median,
                    "least": figure.least,
                    "most": figure.most,
                    "runs": figure.runs,
                    "reference": group.comparison.sides[0].name if ratio else "",
                    "ratio": ratio.estimate if ratio else None,
                    "ratio_low": interval.low if interval else None,
                    "ratio_high": interval.high if interval else None,
                    "pairs": ratio.pairs if ratio else None,
                    "quick": findings.plan.is_quick,
                }


def as_document(findings: Findings, folder: Path) -> dict[str, Any]:
    """What `kvbench study --json` prints."""
    plan, main = findings.plan, findings.plan.study.main
    found: dict[str, Any] = {
        "schema": SCHEMA,
        "study": plan.study.name,
        "question": plan.study.question,
        "answer": sentence(findings),
        "quick": plan.is_quick,
        "replicates": plan.replicates,
        "main": main and {
            "figure": main.metric.name, "phase": main.phase, "operation": main.operation, "compare": main.compare,
        },
        "warnings": list(findings.warnings),
        "folders": [str(folder / part.name) for part in plan.parts],
    }  # fmt: skip
    if plan.study.against_itself:
        return {**found, "gates": noise.rows(findings.noise)}
    return {**found, "figures": list(rows(findings)), "knees": findings.knees}


def markdown(findings: Findings) -> str:
    """Question, answer and tables."""
    return "\n".join([f"# {markdown_text(findings.plan.study.question)}", "", *answer_lines(findings)]) + "\n"


def answer_lines(findings: Findings, picture: str = "") -> list[str]:
    """The answer as Markdown, with a picture by its path, tables, and what to know before believing it."""
    lines = [f"**{markdown_text(sentence(findings))}**"]
    if picture:
        lines += ["", f"![{markdown_text(findings.plan.study.question)}]({picture})"]
    for titles, cells in tables(findings):
        lines += ["", f"| {' | '.join(map(markdown_text, titles))} |", "|---" * len(titles) + "|"]
        for line in cells:
            texts = ("<br>".join(map(markdown_text, text.split("\n"))) for text in line)
            lines.append(f"| {' | '.join(texts)} |")
    lines += ["", *(f"{markdown_text(note)}  " for note in notes(findings))]
    if cited(findings):
        lines += ["", CITED, "", *(f"- {markdown_text(each)}" for each in cited(findings))]
    if findings.warnings:
        lines += [
            "",
            "Caveats:",
            "",
            *(f"- {markdown_text(each)}" for each in findings.warnings),
        ]
    return lines


def table_as_csv(findings: Findings) -> str:
    """The rows as CSV."""
    found = noise.rows(findings.noise) if findings.plan.study.against_itself else list(rows(findings))
    stream = io.StringIO()
    writer = csv.DictWriter(stream, list(found[0]) if found else [], lineterminator="\n")
    writer.writeheader()
    for row in found:
        writer.writerow({name: value if isinstance(value, float) else cell(value) for name, value in row.items()})
    return stream.getvalue()


def facts(findings: Findings) -> list[tuple[str, str]]:
    """(name, value) of what the study was made with."""
    manifests = [run.manifest for run in findings.runs]
    first = manifests[0]
    machine = first.get("machine") or {}
    servers = dict.fromkeys(
        f"{each['target']['kind']} {each['target']['version']}" for each in manifests if each.get("target")
    )
    began, ended = (
        min(str(each.get("started")) for each in manifests),
        max(str(each.get("ended")) for each in manifests),
    )
    memory = int(machine.get("memory_bytes") or 0) / (1 << 30)
    return [
        ("Command", shlex.join(map(str, first.get("command") or ()))),
        ("Runs", f"{len(findings.runs)}, from {began} to {ended}"),
        ("Servers", ", ".join(servers)),
        ("Machine", f"{machine.get('cpu_model', '?')}, {machine.get('cpus', '?')} cores, {memory:.0f} GiB"),
        ("kvbench", f"{first.get('kvbench')} {str(first.get('commit', ''))[:12]}"),
    ]
