"""What faults cost, in figures that can be compared and in sentences that can be read out."""

from typing import Any

from kvbench.compare import fault_costs
from kvbench.compare.comparison import of_summary
from kvbench.run import outages
from tests.compare.entries import entry

RULES = {"reconnect_to": "next", "reconnect_s": 0.01, "silence_s": 0.0, "retry": "nothing"}


def cost(unavailable_s: float, failed: int, **changes: Any) -> dict[str, Any]:
    return {
        "unavailable_s": unavailable_s, "unavailable_from_s": 10.0, "unavailable_to_s": 10.0 + unavailable_s,
        "unavailable_before_s": 0.01, "recovery_s": unavailable_s, "goodput_share": 0.9, "failed": failed,
        "errors": {"UNAVAILABLE": failed}, "unknown_outcomes": failed, "clients_of_lost": None, "other_clients": None,
        **changes,
    }  # fmt: skip


def met(target: str, repeat: int, *costs: dict[str, Any], **changes: Any) -> dict[str, Any]:
    found = [{"title": "leader killed", "what": "leader m2 killed", "operations": {"put": each}} for each in costs]
    return entry(target, repeat, 1000.0, faults=found, client_rules=RULES, **changes)


def sentences(*runs: dict[str, Any]) -> list[str]:
    return fault_costs.sentences(of_summary({"runs": list(runs)}))


def test_one_run_is_told_as_it_was() -> None:
    assert sentences(met("etcd", 1, cost(1.4, 12), check={"verdict": "ok"})) == [
        "etcd (1.2.3), leader killed: 1.40 s without writes, 12 requests failed, nothing lost"
    ]
    assert sentences(met("etcd", 1, cost(1.4, 1), check={"verdict": "violated"})) == [
        "etcd (1.2.3), leader killed: 1.40 s without writes, 1 request failed, and something was LOST or WRONG"
    ]
    assert sentences(met("etcd", 1, cost(5.0, 0, unavailable_to_s=None))) == [
        "etcd (1.2.3), leader killed: at least 5.00 s without writes, no request failed"
    ]


def test_several_runs_have_a_median_and_a_range() -> None:
    runs = [met("etcd", number, cost(length, failed)) for number, (length, failed) in
            enumerate([(1.1, 900), (1.7, 1500), (1.3, 1200)], 1)]  # fmt: skip
    assert sentences(*runs) == [
        "etcd (1.2.3), leader killed: 1.30 s (median of 3; 1.10 s to 1.70 s) without writes,"
        " 1,200 requests failed (900 to 1,500)"
    ]


def test_what_was_so_before_is_said() -> None:
    (said,) = sentences(met("etcd", 1, cost(0.1, 0, unavailable_before_s=0.08)))
    assert said.endswith("100 ms without writes, no request failed (longest gap before it: 80.0 ms)")


def test_figures_are_the_worst_of_a_phases_faults() -> None:
    run = met("etcd", 1, cost(1.0, 5), cost(2.0, 7, goodput_share=0.5, recovery_s=0.0))
    read = {metric.name: metric.read(run, "put") for metric in fault_costs.FAULTS}
    assert read == {"unavailable": 2e9, "recovery": 1e9, "goodput": 50.0, "lost": 12.0}
    assert fault_costs.RECOVERY.read(met("etcd", 1, cost(0.0, 0)), "put") == 1e7
    assert fault_costs.RECOVERY.read(met("etcd", 1, cost(9.0, 0, recovery_s=None)), "put") is None
    assert all(metric.read(entry("etcd", 1, 5.0), "put") is None for metric in fault_costs.FAULTS)


def test_the_clients_rules_are_told_once() -> None:
    comparison = of_summary({"runs": [met("etcd", 1, cost(1.0, 5)), met("raft", 1, cost(1.0, 5))]})
    assert fault_costs.rules(comparison) == [
        "clients: a client that loses its connection reconnects to the next member after 10 ms; failed requests are"
        " not retried"
    ]


def test_what_happens_again_and_again_is_told_once() -> None:
    run = met("etcd", 1, cost(1.0, 5), cost(3.0, 7), cost(2.0, 6))
    for fault in run["faults"]:
        fault["repeated"] = True
    assert sentences(run) == [
        "etcd (1.2.3), leader killed 3 times: 2.00 s (median of 3; 1.00 s to 3.00 s) without writes,"
        " 6 requests failed (5 to 7)"
    ]
    (worst,) = fault_costs.worst_of_each(run["faults"])
    assert worst["what"] == "leader m2 killed, the worst of 3 times"
    assert worst["operations"]["put"]["unavailable_s"] == 3.0


def test_a_fault_whose_time_another_one_ended_says_so() -> None:
    run = met("etcd", 1, cost(1.0, 5), cost(2.0, 7))
    run["faults"][0]["overlapped_by"] = "m1 killed"
    first, second = sentences(run)
    assert first.endswith("5 requests failed (until the next fault, which began before this one was undone)")
    assert second.endswith("7 requests failed")


def test_stranded_clients_late_answers_outcome_and_overhead_are_reported() -> None:
    run = met("etcd", 1, cost(1.4, 0, goodput_share=0.6, clients_of_lost={"unavailable_s": 9.0, "failed": 0}))
    run["faults"][0] |= {"outcome": "m2 was restarted", "helper_cores": {"relay": 0.04}}
    assert sentences(run) == [
        "etcd (1.2.3), leader killed: 1.40 s without writes (9.00 s for its own clients), no request failed but only"
        " 60 % were answered in time; m2 was restarted"
    ]
    overhead = fault_costs.rules(of_summary({"runs": [run]}))[-1]
    assert overhead == "overhead: kvbench's relay used 4.0 % of a core for etcd (1.2.3)"


def test_runs_that_never_recovered_count_in_the_median() -> None:
    for times, shown in (([1, None, None], "not seen in 2 of 3"), ([1, 2, None], "2.00 s (not seen in 1 of 3)")):
        runs = [met("etcd", repeat, cost(1.0, 0, recovery_s=each)) for repeat, each in enumerate(times)]
        (row,) = fault_costs.met(of_summary({"runs": runs}), "measure")
        assert list(outages.cells(row))[1] == shown


def test_nothing_lost_needs_every_run_checked() -> None:
    (text,) = sentences(met("etcd", 1, cost(1.0, 0), check={"verdict": "ok"}), met("etcd", 2, cost(1.0, 0)))
    assert "whether anything was lost is unknown" in text


def test_a_missed_fault_does_not_shift_the_others() -> None:
    runs = [met("etcd", repeat, cost(1.0, 0), cost(5.0, 0)) for repeat in (1, 2)]
    for run in runs:
        for number, fault in enumerate(run["faults"], 1):
            fault.update(fault=number, at_s=10.0 * number)
    del runs[0]["faults"][0]
    rows = fault_costs.met(of_summary({"runs": runs}), "measure")
    assert [row.known("unavailable_s") for row in rows] == [[1.0], [5.0, 5.0]]


def test_a_step_is_not_blamed_for_an_outage_that_was_already_under_way() -> None:
    run = met("etcd", 1, cost(40.0, 0), cost(45.0, 0))
    run["faults"][0].update(fault=1, at_s=10.1)
    run["faults"][1].update(fault=2, at_s=50.0)
    assert [fault_costs.INHERITED in sentence for sentence in sentences(run)] == [False, True]
