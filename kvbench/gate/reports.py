"""A gate's verdict as lines, JSON, Markdown and JUnit."""

import re
from typing import Any
from xml.etree import ElementTree

from kvbench.compare.comparison import printable
from kvbench.compare.identity import short_commit
from kvbench.compare.numbers import MISSING
from kvbench.gate import verdict_text
from kvbench.gate.result import GateResult
from kvbench.gate.thresholds import NO_MORE_ERRORS
from kvbench.gate.verdict import Finding, Verdict

SCHEMA = 1
MARKS = {Verdict.PASSED: "✅", Verdict.REGRESSED: "❌", Verdict.INCONCLUSIVE: "⚠️"}
ILLEGAL = re.compile("[^\t\n\r -\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
"""What XML 1.0 cannot hold, escaped or not."""
MARKDOWN = re.compile(r"([\\`*_\[\]<>|~#])")


def headline(result: GateResult) -> str:
    """The verdict in one line."""
    return f"{result.verdict}: {result.candidate} against {result.baseline}, {result.workload}, {result.phase}"


def lines(result: GateResult) -> list[str]:
    """All of it, for a terminal."""
    took = "" if result.elapsed_s is None else f" in {verdict_text.time_of(result.elapsed_s)}"
    found = [headline(result), *(f"  {verdict_text.sentence(finding)}" for finding in result.findings)]
    found.append(f"  {result.pairs} pair{'' if result.pairs == 1 else 's'} ({result.method}){took}")
    if result.baseline_commit or result.candidate_commit:
        commits = (short_commit(each) or "unknown" for each in (result.baseline_commit, result.candidate_commit))
        found.append(f"  commits: {' → '.join(commits)}")
    if result.disturbed:
        pairs = ", ".join(map(str, result.disturbed))
        found.append(f"  background load differed between the two sides of pair {pairs}")
    if result.ended_by:
        found.append(f"  inconclusive: {result.ended_by}")
        found.append(f"  {result.remedy}")
    return [*found, *(f"  warning: {warning}" for warning in result.warnings)]


def as_document(result: GateResult) -> dict[str, Any]:
    """What `kvbench gate --json` prints. Losses are shares: 0.05 is 5 % worse, below 0 is better."""
    return {
        "schema": SCHEMA,
        "verdict": str(result.verdict),
        "baseline": result.baseline,
        "candidate": result.candidate,
        "baseline_commit": result.baseline_commit,
        "candidate_commit": result.candidate_commit,
        "workload": result.workload,
        "phase": result.phase,
        "method": result.method,
        "pairs": result.pairs,
        "disturbed_pairs": list(result.disturbed),
        "elapsed_s": result.elapsed_s,
        "ended_by": result.ended_by,
        "remedy": result.remedy,
        "warnings": list(result.warnings),
        "thresholds": [_finding(finding) for finding in result.findings],
    }


def _finding(finding: Finding) -> dict[str, Any]:
    found: dict[str, Any] = {
        "fail": finding.threshold.text,
        "metric": finding.threshold.metric.name,
        "limit": finding.threshold.limit,
        "verdict": str(finding.verdict),
        "pairs": finding.pairs,
        "why": finding.why,
        "unrecovered_pairs": finding.unrecovered_pairs,
        "implicit": finding.threshold is NO_MORE_ERRORS,
        "baseline_value": finding.baseline_value,
        "candidate_value": finding.candidate_value,
        "change": finding.change,
        "text": _texts(finding),
    }
    if finding.threshold.is_absolute:
        return {**found, "candidate_most": finding.candidate_most, "baseline_most": finding.baseline_most}
    return {
        **found,
        "loss": finding.loss,
        "loss_least": finding.loss_least,
        "loss_most": finding.loss_most,
        "scatter": finding.scatter,
        "paired_change": None if finding.loss is None else finding.threshold.change_of(finding.loss),
        "allowed_change": finding.threshold.change_of(finding.threshold.limit),
    }


def _texts(finding: Finding) -> dict[str, str]:
    """A finding's cells in a table."""
    return {
        "measured": verdict_text.measured(finding),
        "paired": verdict_text.paired(finding) or MISSING,
        "allowed": verdict_text.allowed(finding.threshold),
    }


def markdown(result: GateResult) -> str:
    """A summary for a pull request or a job's page. Names stay text, whatever is in them."""
    rows = []
    for finding in result.findings:
        cells = (f"{MARKS[finding.verdict]} {finding.verdict}", finding.threshold.text, *_texts(finding).values())
        rows.append(f"| {' | '.join(map(markdown_text, cells))} |")
    notes = [markdown_text(line.strip()) for line in lines(result)[1 + len(result.findings) :]]
    return "\n".join(
        [
            f"### {MARKS[result.verdict]} {markdown_text(headline(result))}",
            "",
            "| verdict | limit | baseline → candidate | pair by pair | allowed |",
            "|---|---|---|---|---|",
            *rows,
            "",
            *(f"{note}  " for note in notes),
            "",
        ]
    )


def markdown_text(text: str) -> str:
    """A text that Markdown leaves as it is, and that mentions nobody."""
    return MARKDOWN.sub(r"\\\1", printable(text)).replace("&", "&amp;").replace("@", "&#64;")


def junit(result: GateResult) -> str:
    """One test case per threshold; an inconclusive one is skipped."""
    cases = [finding.verdict for finding in result.findings]
    counts = {
        "tests": str(len(cases)),
        "failures": str(cases.count(Verdict.REGRESSED)),
        "skipped": str(cases.count(Verdict.INCONCLUSIVE)),
    }
    suites = ElementTree.Element("testsuites", counts)
    suite = ElementTree.SubElement(suites, "testsuite", {"name": "kvbench gate", **counts})
    for finding in result.findings:
        case = ElementTree.SubElement(
            suite,
            "testcase",
            {
                "classname": _legal(f"kvbench.{result.workload}"),
                "name": _legal(finding.threshold.text),
                "time": f"{(result.elapsed_s or 0.0) / len(cases):.3f}",
            },
        )
        if finding.verdict != Verdict.PASSED:
            kind = "failure" if finding.verdict == Verdict.REGRESSED else "skipped"
            outcome = ElementTree.SubElement(case, kind, {"message": _legal(verdict_text.sentence(finding))})
            # GitLab shows the text and not the message.
            outcome.text = _legal("\n".join(lines(result)))
        else:
            ElementTree.SubElement(case, "system-out").text = _legal("\n".join(lines(result)))
    ElementTree.indent(suites)
    return ElementTree.tostring(suites, encoding="unicode", xml_declaration=True) + "\n"


def markdown_of_error(what: str, details: str) -> str:
    """The same for a gate without a verdict: what went wrong, and a server's or compiler's last words."""
    indented = "\n".join(f"    {printable(line)}" for line in details.splitlines())
    return f"### 🛑 no verdict: {markdown_text(what)}\n\n{indented}\n\n"


def junit_of_error(what: str, details: str) -> str:
    """One test case that could not be carried out."""
    counts = {"tests": "1", "errors": "1"}
    suites = ElementTree.Element("testsuites", counts)
    suite = ElementTree.SubElement(suites, "testsuite", {"name": "kvbench gate", **counts})
    case = ElementTree.SubElement(suite, "testcase", {"classname": "kvbench", "name": "gate", "time": "0"})
    ElementTree.SubElement(case, "error", {"message": _legal(what)}).text = _legal(f"{what}\n{details}")
    ElementTree.indent(suites)
    return ElementTree.tostring(suites, encoding="unicode", xml_declaration=True) + "\n"


def _legal(text: str) -> str:
    return ILLEGAL.sub("\N{REPLACEMENT CHARACTER}", text)
