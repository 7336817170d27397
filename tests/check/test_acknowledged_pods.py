"""Acknowledged pods against the store's final contents."""

import pytest

from kvbench.check.acknowledged_pods import PodWrite, check_pods
from kvbench.check.branches import Restore

RESTORE = Restore(backup_ns=100, saved_ns=200, restored_ns=300, revision=1)


def placed_at(time_ns: int) -> list[PodWrite]:
    return [PodWrite("web", time_ns, time_ns + 1), PodWrite("web", time_ns, time_ns + 2, "a")]


@pytest.mark.parametrize(
    ("time_ns", "stored", "problem", "rolled_back"),
    [
        (50, {"web": "a"}, "", 0),
        (50, {}, "vanished", 0),
        (50, {"web": "b"}, "has it on b", 0),
        (50, {"web": ""}, "has it on no node", 0),
        (150, {"web": "b"}, "", 1),
        (150, {}, "", 2),
        (250, {}, "", 2),
        (250, {"web": "a"}, "survived the restore", 0),
        (350, {}, "vanished", 0),
    ],
)
def test_a_restore_discards_only_what_came_after_its_backup(
    time_ns: int, stored: dict[str, str], problem: str, rolled_back: int
) -> None:
    found = check_pods(stored, placed_at(time_ns), (), (), [RESTORE])
    assert [problem in each for each in found.lost + found.wrong] == ([True] if problem else [])
    assert found.rolled_back_writes == rolled_back


def test_a_pod_may_be_missing_only_if_it_was_evicted_or_deleted_for_good() -> None:
    writes, deletions = placed_at(50), [PodWrite("web", 250, 251)]
    assert check_pods({}, writes, (), (), ()).lost
    assert not check_pods({}, writes, {"web"}, (), ()).lost
    assert check_pods({}, writes, (), deletions, ()) == ([], [], 0, 1, 0)
    assert check_pods({}, writes, (), deletions, [RESTORE]).lost


def test_a_missing_binding_that_spans_a_restore_is_not_called_rolled_back() -> None:
    writes = [PodWrite("web", 50, 51), PodWrite("web", 50, 400, "a")]
    found = check_pods({"web": ""}, writes, (), (), [RESTORE])
    assert (found.rolled_back_writes, found.unchecked_bindings) == (0, 1)
    assert check_pods({"web": "a"}, writes, (), (), [RESTORE]).unchecked_bindings == 0


def test_a_pod_must_not_survive_a_certain_deletion() -> None:
    stored, deletions = {"web": "a"}, [PodWrite("web", 150, 151)]
    assert check_pods(stored, placed_at(50), (), deletions, ()).wrong == ["web was deleted, but is still in the store"]
    assert not check_pods(stored, placed_at(50), (), deletions, [RESTORE]).wrong
    retried = [PodWrite("web", 50, 160)]
    assert not check_pods(stored, retried, (), deletions, ()).wrong
