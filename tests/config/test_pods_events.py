"""[[events]]: which nodes they are about, and what is refused with its line."""

from pathlib import Path

import pytest

from kvbench.config.pods import PodsWorkload, load_pods
from kvbench.config.pods_run import load_for_run
from kvbench.config.source import ConfigError

CLUSTER = """
[store]
duration_s = 20

[[nodes]]
name = "node"
count = 8

[[nodes]]
name = "spare"
count = 2

[[pods]]
count = 5
"""


def load(folder: Path, *events: str) -> PodsWorkload:
    path = folder / "mine.toml"
    path.write_text(CLUSTER + "".join(f"[[events]]\n{event}\n" for event in events))
    return load_pods(str(path))


def test_nodes_are_drawn_from_those_that_nothing_else_happens_to(tmp_path: Path) -> None:
    joining = 'at_s = 9\nwhat = "join"\nnodes = ["spare"]'
    workload = load(tmp_path, 'at_s = 3\nnodes = "50%"', 'at_s = 4\nwhat = "drain"\nnodes = 2', joining)
    died, drained, joined = workload.events
    assert len(died.nodes) == 5 and len(drained.nodes) == 2 and joined.nodes == (8, 9) == workload.joining
    assert len({*died.nodes, *drained.nodes, *joined.nodes}) == 9
    assert load(tmp_path, "at_s = 3\nnodes = 4").events == load(tmp_path, "at_s = 3\nnodes = 4").events


def test_a_node_may_die_again_once_it_is_back(tmp_path: Path) -> None:
    first = 'at_s = 1\nfor_s = 3\nnodes = ["node-1"]'
    assert len(load(tmp_path, first, 'at_s = 5\nnodes = ["node-1"]').events) == 2
    with pytest.raises(ConfigError, match=r'has "node-1", which is cordoned, or away because of another event'):
        load(tmp_path, first, 'at_s = 3\nnodes = ["node-1"]')


@pytest.mark.parametrize(
    ("event", "said"),
    [
        ("at_s = 1\nnodes = 11", r"mine.toml:17: events.0.nodes is 11, but there are only 10"),
        ("at_s = 1\nnodes = 10", "leaves no node"),
        ("at_s = 1\nnodes = 0", "has to be at least 1"),
        ('at_s = 1\nnodes = ["nod-1"]', "is neither a node nor a"),
        ('at_s = 1\nnodes = "many"', "give a number, a share"),
        ("at_s = 1", "nodes is missing"),
        ("nodes = 1", "at_s is missing"),
        ("at_s = 20\nnodes = 1", "the run ends after 20 s"),
        ("at_s = 5\nnodes = 1\ntolerate_s = 300", "would be replaced 301 s later"),
        ('at_s = 1\nwhat = "join"\nfor_s = 1\nnodes = 1', 'for_s does not apply to what = "join"'),
        ('at_s = 1\nwhat = "kill-scheduler"\nnodes = 1', "nodes does not apply"),
        ('at_s = 19\nfor_s = 5\nwhat = "kill-scheduler"', "there would be no scheduler"),
        ('at_s = 1\nwhat = "fall"', 'cannot be "fall"'),
    ],
)
def test_what_cannot_happen_is_refused(tmp_path: Path, event: str, said: str) -> None:
    with pytest.raises(ConfigError, match=said):
        load(tmp_path, event)


def test_members_of_the_store_break_as_in_other_workloads(tmp_path: Path) -> None:
    path = tmp_path / "mine.toml"
    path.write_text(CLUSTER + "[[faults]]\nat_s = 3\nfor_s = 2\n")
    (fault,) = load_for_run(str(path)).faults
    assert (fault.phase, fault.title, fault.until_s) == ("measure", "leader killed", 5)
    with pytest.raises(ConfigError, match="ends after 20 s"):
        load_for_run(str(path), ["faults.0.at_s=30"])


def test_two_schedulers_are_not_killed_at_once(tmp_path: Path) -> None:
    kill = 'what = "kill-scheduler"\nat_s = 3\nfor_s = 2'
    with pytest.raises(ConfigError, match="is not back yet"):
        load(tmp_path, kill, 'what = "kill-scheduler"\nat_s = 4')


def test_domains_that_come_later_are_refused_where_pods_are_spread_over_them(tmp_path: Path) -> None:
    spread = 'at_s = 9\nwhat = "join"\nnodes = ["spare"]\n[[pods.topologySpreadConstraints]]\n'
    with pytest.raises(ConfigError, match="would add new values of"):
        load(tmp_path, spread + 'topologyKey = "kubernetes.io/hostname"\nlabelSelector = {}')
