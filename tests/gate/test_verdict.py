"""The verdict on simulated pairs: how often it is wrong, how often a loss is found, and what it does with odd ones."""

import numpy as np
import pytest

from kvbench.cli.gate_options import GateOptions
from kvbench.cli.gating import exit_code
from kvbench.compare.comparison import Side
from kvbench.gate import verdict, verdict_text
from kvbench.gate.result import FIXED_RATE, STORED, warnings_of
from kvbench.gate.thresholds import parse_threshold, parse_thresholds
from kvbench.gate.verdict import LOOKS, LOWER_RANKS, Verdict
from tests.compare.entries import with_p99
from tests.compare.test_fault_costs import cost, met
from tests.gate.sides import side

TRIALS = 150


def outcomes(loss: float, limit: str, scatter: float, seed: int = 1) -> dict[Verdict, float]:
    """Shares of the verdicts on 20 pairs whose log ratios scatter, on a machine that stalls now and then."""
    rng = np.random.default_rng(seed)
    found = dict.fromkeys(Verdict, 0.0)
    for _ in range(TRIALS):
        noise = rng.normal(0, scatter, 20) + (rng.random(20) < 0.05) * rng.normal(0, 0.4, 20)
        second = 1000.0 * np.exp(noise) / (1.0 + loss)
        findings = verdict.replay(
            (parse_threshold(limit),), side("a", [1000.0] * 20), side("b", second.tolist()), "measure", in_looks=True
        )
        found[verdict.overall(findings)] += 1 / TRIALS
    return found


def test_equal_sides_are_seldom_called_regressed_and_a_loss_is_found() -> None:
    assert outcomes(0.0, "throughput:5%", 0.09)[Verdict.REGRESSED] <= 0.08
    assert outcomes(0.10, "throughput:5%", 0.09)[Verdict.REGRESSED] >= 0.75
    assert outcomes(0.0, "throughput:10%", 0.03)[Verdict.PASSED] >= 0.99


def test_looking_again_and_again_raises_no_more_false_alarms_than_promised() -> None:
    rng = np.random.default_rng(3)
    values = rng.standard_normal((30_000, LOOKS[-1]))
    for gated, ranks in LOWER_RANKS.items():
        alarms = np.zeros(len(values), dtype=bool)
        for look, rank in zip(LOOKS, ranks, strict=True):
            first = values[:, :look]
            order = np.abs(first).argsort(axis=1).argsort(axis=1) + 1
            alarms |= (order * (first < 0)).sum(axis=1) <= rank - 1
        assert alarms.mean() <= 0.05 / gated + 0.004, gated


def test_a_sure_loss_within_the_limit_passes() -> None:
    second = [960.0, 961.0, 959.0, 960.5, 959.5, 960.2]
    (found,) = verdict.replay(
        (parse_threshold("throughput:10%"),), side("a", [1000.0] * 6), side("b", second), "measure", in_looks=True
    )
    assert found.verdict == Verdict.PASSED
    assert found.loss_least is not None and found.loss_least > 0.04 and found.loss == pytest.approx(0.0416, abs=1e-3)


def test_nothing_is_decided_between_looks_but_absolute_limits_are() -> None:
    thresholds = parse_thresholds(("throughput:5%", "errors:0"))
    five = side("a", [1000.0] * 5), side("b", [100.0] * 5, operations={"put": {
        **side("b", [100.0]).runs[0]["operations"]["put"], "errors": {}}})  # fmt: skip
    findings = verdict.replay(thresholds, *five, "measure", in_looks=True)
    assert [finding.verdict for finding in findings] == [Verdict.INCONCLUSIVE] * 2
    failing = verdict.replay(thresholds, side("a", [1000.0]), side("b", [1000.0]), "measure", in_looks=True)
    assert [finding.verdict for finding in failing] == [Verdict.INCONCLUSIVE, Verdict.REGRESSED]
    seven = verdict.replay(thresholds[:1], side("a", [1000.0] * 7), side("b", [500.0] * 7), "measure", in_looks=True)
    assert (seven[0].verdict, seven[0].pairs) == (Verdict.REGRESSED, 6)


def test_a_limit_broken_between_looks_counts() -> None:
    runs = [dict(run) for run in side("b", [1000.0] * 7).runs]
    for run in runs[:6]:
        run["operations"] = {"put": {**run["operations"]["put"], "errors": {}}}
    thresholds = parse_thresholds(("errors:0", "throughput:5%"))
    second = Side("b", "b", tuple(runs))
    found = verdict.replay(thresholds, side("a", [1000.0] * 7), second, "measure", in_looks=True)
    assert [finding.verdict for finding in found] == [Verdict.REGRESSED, Verdict.PASSED]


def test_pairs_of_a_run_with_repeats_are_judged_once_with_all_of_them() -> None:
    threshold = (parse_threshold("throughput:5%"),)
    five = verdict.replay(threshold, side("a", [1000.0] * 5), side("b", [500.0] * 5), "measure", in_looks=False)
    assert five[0].verdict == Verdict.REGRESSED and five[0].pairs == 5
    four = verdict.replay(threshold, side("a", [1000.0] * 4), side("b", [500.0] * 4), "measure", in_looks=False)
    assert four[0].verdict == Verdict.INCONCLUSIVE


def test_a_percentile_that_is_no_fact_decides_nothing() -> None:
    second = side("b", [1000.0] * 6)
    with_p99(dict(second.runs[2]), 4_000_000, ("p99",))
    threshold = (parse_threshold("p99:5%"),)
    (found,) = verdict.replay(threshold, side("a", [1000.0] * 6), second, "measure", in_looks=True)
    assert found.verdict == Verdict.INCONCLUSIVE and "1 of 6 pairs have no p99 of put" in found.why


def test_pairs_that_other_work_disturbed_are_named() -> None:
    first, second = side("a", [1.0] * 3), side("b", [1.0] * 3)
    for run, share in zip((*first.runs, *second.runs), (0.1, 0.1, 0.1, 0.15, 0.4, 0.05), strict=True):
        dict.__setitem__(run, "machine", {"other_cpu_share": share})  # type: ignore[arg-type]
    assert verdict.disturbed(first, second, "measure") == [2]


def failing(name: str, failures: list[int], code: str = "UNAVAILABLE") -> Side:
    found = side(name, [10_000.0] * len(failures))
    for run, count in zip(found.runs, failures, strict=True):
        run["operations"]["put"]["errors"] = {code: count}
    return found


@pytest.mark.parametrize(
    ("before", "after", "limits", "expected"),
    [
        ([0] * 6, [500] * 6, (), Verdict.REGRESSED),
        ([100] * 6, [180] * 6, (), Verdict.REGRESSED),
        ([0] * 6, [500] * 6, ("errors:6%",), Verdict.PASSED),
        ([0] * 6, [1, 3, 2, 1, 1, 4], (), Verdict.PASSED),
        ([500] * 6, [520] * 6, (), Verdict.PASSED),
        ([0] * 6, [0, 500, 0, 500, 500, 0], (), Verdict.INCONCLUSIVE),
        ([0] * 6, [0, 0, 10_000, 0, 0, 0], (), Verdict.INCONCLUSIVE),
        ([0] * 10, [0, 500, 0, *[500] * 7], (), Verdict.REGRESSED),
    ],
)
def test_a_candidate_that_surely_fails_more_requests_is_worse(
    before: list[int], after: list[int], limits: tuple[str, ...], expected: Verdict
) -> None:
    thresholds = parse_thresholds(("throughput:10%", *limits))
    findings = verdict.replay(thresholds, failing("a", before), failing("b", after), "measure", in_looks=True)
    assert verdict.overall(findings) == expected and findings[0].verdict == Verdict.PASSED


def test_a_lost_compare_and_swap_is_no_failure() -> None:
    sides = failing("a", [0] * 6), failing("b", [500] * 6, "COMPARE_FAILED")
    assert verdict.overall(verdict.replay(parse_thresholds(("p50:5%",)), *sides, "measure", True)) == Verdict.PASSED


@pytest.mark.parametrize(
    ("limits", "rates", "remedy"),
    [
        (("throughput:5%", "p99:5%"), [500, 700, 600, 800, 550, 750], "run 8 pairs or more"),
        (("throughput:5%",), [700, 1300, 800, 1200, 900, 1100], "allow a larger loss"),
        (("throughput:5%",), [700, 1300], "run 6 pairs or more"),
        (("recovery:5%",), [1000] * 6, "remove recovery:5%"),
    ],
)
def test_the_remedy_names_what_was_lacking(limits: tuple[str, ...], rates: list[int], remedy: str) -> None:
    findings = verdict.replay(parse_thresholds(limits), side("a", [1000.0] * 6), side("b", rates), "measure", True)
    assert remedy in verdict_text.remedy(findings, STORED)


@pytest.mark.parametrize(("failures", "code"), [(0, 0), (500, 5)])
def test_inconclusive_pass_does_not_excuse_failed_requests(failures: int, code: int) -> None:
    sides = failing("a", [0] * 3), failing("b", [failures] * 3)
    findings = verdict.replay(parse_thresholds(("p50:5%",)), *sides, "measure", True)
    assert exit_code(GateOptions(inconclusive="pass"), verdict.overall(findings), findings) == code


def test_an_error_limit_covers_every_phase_and_ignores_watch_events() -> None:
    early = {**failing("b", [500]).runs[0], "phase": "early"}
    early["operations"]["watch"] = {"completed": 1_000_000, "errors": {}}
    candidate = Side("b", "b", (early, *failing("b", [0]).runs))
    (found,) = verdict.replay(parse_thresholds(("errors:1%",)), failing("a", [0]), candidate, "measure", True)
    assert (found.verdict, found.candidate_most) == (Verdict.REGRESSED, 500 / 10_500)


@pytest.mark.parametrize(("never", "expected"), [(6, Verdict.REGRESSED), (1, Verdict.INCONCLUSIVE)])
def test_no_recovery_is_worse_than_any_time(never: int, expected: Verdict) -> None:
    baseline, candidate = (
        Side(name, name, tuple(met(name, pair, cost(1.0, 0, recovery_s=each)) for pair, each in enumerate(times)))
        for name, times in (("a", [1.0] * 6), ("b", [None] * never + [1.0] * (6 - never)))
    )
    (found,) = verdict.replay(parse_thresholds(("recovery:20%",)), baseline, candidate, "measure", True)
    assert found.verdict == expected and f"did not recover in {never} of 6" in verdict_text.sentence(found)


def test_failures_after_the_last_look_prevent_a_pass() -> None:
    sides = failing("a", [0] * 7), failing("b", [0] * 6 + [5000])
    findings = verdict.replay(parse_thresholds(("p50:5%",)), *sides, "measure", True)
    assert exit_code(GateOptions(inconclusive="pass"), verdict.overall(findings), findings) == 5


def test_a_stall_limit_covers_every_measured_phase() -> None:
    (early,) = side("b", [1.0], phase="early").runs
    early["operations"]["put"]["response_time_ns"]["max"] = 2e9
    candidate = Side("b", "b", (early, *side("b", [1.0]).runs))
    (found,) = verdict.replay(parse_thresholds(("stall:1s",)), side("a", [1.0]), candidate, "measure", True)
    assert (found.verdict, found.candidate_most) == (Verdict.REGRESSED, 2e9)


@pytest.mark.parametrize(
    ("loop", "limit", "warns"), [("open", "throughput", True), ("open", "p50", False), ("closed", "throughput", False)]
)
def test_a_throughput_limit_at_a_fixed_rate_passes_with_a_warning(loop: str, limit: str, warns: bool) -> None:
    sides = side("a", [1000.0] * 6, loop=loop), side("b", [1000.0] * 6, loop=loop)
    findings = verdict.replay(parse_thresholds((f"{limit}:5%",)), *sides, "measure", True)
    assert verdict.overall(findings) == Verdict.PASSED
    assert (FIXED_RATE in warnings_of(*sides, "measure", findings)) == warns
