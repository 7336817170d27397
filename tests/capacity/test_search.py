"""The choice of steps, and the answer that follows from them."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from kvbench.capacity import text
from kvbench.capacity.search import FULL, QUICK, StepPlan
from kvbench.capacity.steps import Cpu, Space, Step
from tests.capacity.simulated import result_of, searched, store


@given(st.integers(50, 300_000), st.floats(1, 8))
def test_the_range_contains_the_limit_and_ends_with_a_confirmation(limit: int, power: float) -> None:
    search = searched(store(limit, power), replace(FULL, budget_s=1e9))
    answer, last = search.answer, search.steps[-1]
    assert answer.high is not None and answer.low <= limit < answer.high <= 1.25 * answer.low
    assert (last.nodes, last.measured_s, answer.rough) == (answer.low, 360, False)


@given(st.integers(1000, 15_000), st.floats(1, 8))
def test_the_plan_fits_its_budget(limit: int, power: float) -> None:
    assert searched(store(limit, power)).steps[-1].elapsed_s <= 25 * 60
    quick = searched(store(limit, power), QUICK)
    assert quick.steps[-1].elapsed_s <= 300 and "(rough)" in text.sentence(quick)


@given(st.lists(st.tuples(st.booleans(), st.booleans())), st.sampled_from([FULL, QUICK]))
def test_an_erratic_store_gets_no_better_answer_than_was_seen(outcomes, procedure) -> None:
    def erratic(plan: StepPlan) -> Step:
        passes, disturbed = outcomes.pop() if outcomes else (False, False)
        return replace(store(2 * plan.nodes if passes else plan.nodes / 2)(plan), disturbed=disturbed)

    search = searched(erratic, procedure)
    answer = search.answer
    assert answer.low in {0, *(step.nodes for step in search.steps if step.passed and (answer.rough or step.confirms))}
    assert answer.high in {None, *(step.nodes for step in search.steps if not step.passed and not step.disturbed)}
    assert answer.high is None or answer.low < answer.high
    assert text.sentence(search).startswith("etcd carries" if answer.has_verdict else "No verdict")


def test_a_single_failure_is_outvoted() -> None:
    limits = iter([10])
    search = searched(lambda plan: store(next(limits, 7000))(plan))
    assert [step.nodes for step in search.steps[:4]] == [1000, 1000, 1000, 4000] and search.answer.low > 5000


def test_one_failed_step_alone_is_no_verdict() -> None:
    assert not searched(store(10), replace(QUICK, budget_s=1)).answer.has_verdict
    assert searched(store(10), replace(FULL, budget_s=1)).answer.high == 1000


def test_a_failed_confirmation_lowers_the_answer() -> None:
    answer = searched(lambda plan: store(5000 if plan.confirms else 7000)(plan)).answer
    assert answer.low <= 5000 < answer.high <= 7000 and not answer.rough


def test_failures_on_a_busy_machine_give_no_verdict() -> None:
    search = searched(lambda plan: replace(store(7000)(plan), disturbed=True, cpu=Cpu(2, others=1.5)))
    assert text.sentence(search).startswith("No verdict on etcd: other processes used 1.5 of 2 cores")


def test_a_saturated_client_is_not_the_stores_limit() -> None:
    answer = searched(lambda plan: replace(store(7000)(plan), cpu=Cpu(client_thread=0.97))).answer
    assert (answer.high, answer.limit) == (None, "client")


@pytest.mark.parametrize("space", ["quota", "disk", "memory"])
def test_space_is_named_as_the_limit_before_it_runs_out(space: str) -> None:
    search = searched(lambda plan: replace(store(99_000)(plan), space={space: Space(1, 2 << 30, 5000)}))
    assert max(step.nodes for step in search.steps) == 4600
    assert f"4,600 to 5,000 nodes here: {text.SPACES[space]} (2.00 GiB) would run out first" in text.sentence(search)


def test_a_search_that_finds_no_limit_gives_a_lower_bound() -> None:
    assert "at least 2,345 nodes" in text.sentence(searched(store(7000), replace(FULL, max_nodes=2345)))
    assert searched(store(7000), replace(QUICK, budget_s=1)).answer.limit == "budget"


@pytest.mark.parametrize(("limit", "claim"), [(12_000, "helps"), (7100, "shows no clear"), (4000, "costs")])
def test_a_change_is_recommended_only_if_the_ranges_are_apart(limit: int, claim: str) -> None:
    result = result_of(searched(store(7000)), searched(store(limit), change="store.lease_s=20"))
    assert text.comparisons(result)[0].startswith(f"On etcd, store.lease_s=20 {claim}")


@pytest.mark.parametrize("procedure", [FULL, QUICK])
def test_the_largest_allowed_size_is_not_carried_if_its_history_would_not_fit(procedure) -> None:
    space = {"quota": Space(1, 2 << 30, 500)}
    answer = searched(lambda plan: replace(store(7000)(plan), space=space), replace(procedure, max_nodes=1000)).answer
    assert (answer.low, answer.high, answer.limit) == (460, 500, "quota")


def test_a_rough_answer_below_a_failure_must_fit_too() -> None:
    def filling(plan: StepPlan) -> Step:
        fatal = "quota" if plan.nodes > 800 else ""
        return replace(store(7000)(plan), fatal=fatal, space={"quota": Space(1, 2 << 30, 500)})

    answer = searched(filling, QUICK).answer
    assert (answer.low, answer.high, answer.projected) == (460, 500, True)


def test_a_crash_above_the_range_is_mentioned() -> None:
    search = searched(lambda plan: replace(store(500)(plan), fatal="crash" if plan.nodes == 1000 else ""))
    assert search.answer.limit == "service level" and "a member crashed at 1,000 nodes" in text.sentence(search)


@pytest.mark.parametrize("space", [{}, {"quota": Space(1, 2, 3000)}])
def test_a_confirmation_without_its_compaction_leaves_the_answer_rough(space: dict[str, Space]) -> None:
    search = searched(lambda plan: replace(store(7000)(plan), space=space, lacks_compaction=plan.confirms))
    assert search.answer.rough and search.answer.low == search.steps[-1].nodes
    assert text.outcome(search.steps[-1]) == "not confirmed: the compaction failed"
