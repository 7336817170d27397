"""A verdict in every form, with names that try to be markup."""

import json
from dataclasses import replace
from xml.etree import ElementTree

import pytest

from kvbench.gate import reports, verdict
from kvbench.gate.result import WHOLE_RUNS, GateResult
from kvbench.gate.thresholds import parse_thresholds
from tests.gate.sides import side

EVIL = "<b>etcd</b> | `x`\x1b[31m\x00 & [a](http://b)"


@pytest.fixture
def result() -> GateResult:
    thresholds = parse_thresholds(("throughput:5%", "p99:5%", "errors:1%"))
    findings = verdict.replay(thresholds, side("a", [1000.0] * 8), side("b", [800.0] * 8), "measure", in_looks=True)
    return GateResult(
        verdict.overall(findings), tuple(findings), "etcd (3.6.16)", EVIL, "put", "measure", WHOLE_RUNS, 8, (2, 5),
        elapsed_s=90.0,
    )  # fmt: skip


def test_lines_say_what_is_sure(result: GateResult) -> None:
    text = "\n".join(reports.lines(result))
    assert text.startswith("regressed: ")
    plain = text.replace("\N{MINUS SIGN}", "-")
    assert "throughput:5%: regressed: 1,000 → 800 requests/s (-20 %); pair by pair -20 %, at best -20 %" in plain
    assert "allowed: down to -4.8 %" in plain and "allowed: up to +5 %" in plain
    assert "p99:5%: passed: 4.00 → 4.00 ms (0.0 %)" in text
    assert "8 pairs (whole runs) in 90 s" in text and "differed between the two sides of pair 2, 5" in text


def test_json_has_the_verdict_of_each_threshold(result: GateResult) -> None:
    found = json.loads(json.dumps(reports.as_document(result), allow_nan=False))
    assert found["verdict"] == "regressed" and found["candidate"] == EVIL
    assert [each["verdict"] for each in found["thresholds"]] == ["regressed", "passed", "passed"]
    assert found["thresholds"][0]["loss"] == pytest.approx(0.25)
    keys = ("baseline_value", "candidate_value", "change", "paired_change", "allowed_change")
    assert [found["thresholds"][0][key] for key in keys] == pytest.approx([1000, 800, -0.2, -0.2, 1 / 1.05 - 1])


def test_markdown_keeps_names_as_text(result: GateResult) -> None:
    text = reports.markdown(result)
    assert "<b>" not in text and "\x1b" not in text and "\x00" not in text and "\\[a\\](http" in text
    assert {line.count(" | ") for line in text.splitlines() if line.startswith("| ")} == {4}


def test_junit_is_xml_with_a_case_for_each_threshold(result: GateResult) -> None:
    unclear = replace(result.findings[1], verdict=verdict.Verdict.INCONCLUSIVE)
    suites = ElementTree.fromstring(reports.junit(replace(result, findings=(result.findings[0], unclear))))
    (suite,) = suites
    assert suite.attrib | {"tests": "2", "failures": "1", "skipped": "1"} == suite.attrib
    assert [[child.tag for child in case] for case in suite] == [["failure"], ["skipped"]]
    assert "<b>etcd</b>" in str(suite[0][0].text)
