"""The judge of pods' histories finds what is planted, with its proof, and nothing in what is right."""

from collections.abc import Mapping

import pytest

from kvbench.control.history import Claims, History, Problem, Version, node_in

RIGHT = [Version("a", 2, ""), Version("b", 3, ""), Version("a", 4, "n1"), Version("a", 6, "n1"), Version("b", 7, "n2")]
FINAL = {"a": 6, "b": 7}
BOUND = {"a": "n1", "b": "n2"}


def judged(
    versions: list[Version], final: Mapping[str, int], bound: Mapping[str, str] = BOUND, deletions: int = 0
) -> list[Problem]:
    history = History()
    for version in versions:
        history.take(version)
    return history.judge(final, Claims(bound, len(bound), deletions))


def test_what_is_right_is_left_alone() -> None:
    assert judged(RIGHT, FINAL) == []
    ended = [*RIGHT, Version("b", 9, deleted=True)]
    # The control plane had not heard of the deletion when it ended.
    assert judged(ended, {"a": 6}, deletions=1) == []
    # A pod may come again under the same name, and others' objects may do what they like.
    again = [Version("b", 10, ""), Version("b", 11, "n1"), Version("x", 12), Version("x", 13, deleted=True)]
    assert judged([*ended, *again], {"a": 6, "b": 11}, {"a": "n1", "b": "n1"}, deletions=1) == []


@pytest.mark.parametrize(
    ("planted", "final", "said", "proof"),
    [
        ([Version("b", 8, "n3")], {"a": 6, "b": 8}, "b was moved from n2 to n3", [3, 7, 8]),
        (
            [Version("b", 8, ""), Version("b", 9, "n2"), Version("b", 10, "n4")], {"a": 6, "b": 10},
            "b was bound twice: to n2, and then to n2", [3, 7, 8, 9],
        ),
        ([Version("b", 8, "")], {"a": 6, "b": 8}, "b lost its node n2", [3, 7, 8]),
        ([], {"a": 6}, "b vanished: it is not in the store, and nothing deleted it", [3, 7, 7]),
        ([Version("b", 8, deleted=True)], {"a": 6}, "b vanished: it was deleted without a request", [3, 7, 8]),
        ([], {"a": 6, "b": 9}, "b was written at revision 9, which its watch did not report", [3, 7]),
        ([], {**FINAL, "c": 9}, "c was written at revision 9, which its watch did not report", []),
    ],
)  # fmt: skip
def test_what_is_planted_is_found(planted: list[Version], final: dict[str, int], said: str, proof: list[int]) -> None:
    found = judged([*RIGHT, *planted], final)[0]
    assert found.what == said and [note.revision for note in found.notes] == proof
    assert all(str(revision) in found.proof for revision in proof)


def test_a_fault_outlasts_the_pod() -> None:
    planted = [*RIGHT, Version("b", 8, "n3"), Version("b", 9, deleted=True)]
    (found,) = judged(planted, {"a": 6}, {"a": "n1"}, deletions=1)
    assert found.what == "b was moved from n2 to n3"


def test_the_control_planes_word_is_held_against_the_history() -> None:
    assert judged(RIGHT, FINAL, {"a": "n1", "b": "n1"})[0].what == (
        "b counts as bound to n1, which its history does not show"
    )
    whats = [problem.what for problem in judged(RIGHT[:3], {"a": 4, "b": 3})]
    assert whats == [
        "b counts as bound to n2, which its history does not show", "2 pods count as bound, but only 1 were",
    ]  # fmt: skip
    many = [*RIGHT, Version("a", 8, deleted=True), Version("b", 9, deleted=True)]
    assert judged(many, {}, {}, deletions=1)[0].what == ("2 pods were deleted, but only 1 deletions were requested")


def test_more_pods_than_it_takes_end_it() -> None:
    history = History(pods_max=1)
    for version in RIGHT:
        history.take(version)
    assert history.is_full and list(history.lives) == ["a"]


def test_the_node_is_read_from_the_object_alone() -> None:
    head = b'{"createdNs":"1","status":{"phase":"Pending"},"spec":{"nodeName":"%s",\n"priority":0'
    assert (node_in(head % b""), node_in(head % b"node-7"), node_in(b"k8s")) == ("", "node-7", None)
