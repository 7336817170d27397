"""Faults beneath kvbench's own scheduler: how long no pod is placed, and whether its cache matches the store."""

from collections.abc import Callable
from typing import Any

import pytest

from tests.run.conftest import Command, summary_of

pytestmark = [pytest.mark.slow, pytest.mark.long]

Start = Callable[..., Command]


def run(kvbench: Start, workload: str, *settings: str) -> dict[str, Any]:
    """The summary of a run on the built-in store."""
    command = kvbench("run", workload, "--target", "raft", *(f"--set={each}" for each in settings))
    assert command.finish()[0] == 0, command.text
    return dict(summary_of(command)["runs"][0])


def differences(found: dict[str, Any]) -> set[str]:
    return {key for key, count in found["scheduling"]["listing"].items() if count and key != "stored"}


def test_pods_wait_while_the_store_is_down_and_none_is_lost(kvbench: Start) -> None:
    found = run(kvbench, "k8s-store-down", "store.duration_s=12", "faults.0.at_s=2", "faults.0.for_s=3", "check=true")
    assert found["faults"][0]["operations"]["pod"]["unavailable_s"] > 2
    assert found["scheduling"]["bound"] == found["scheduling"]["listing"]["stored"] and not differences(found)
    assert not found["scheduling"]["service_levels"]["one object"]["kept"]


RESTORE = "store.duration_s=15", "faults.0.at_s=1", "faults.1.at_s=7"


def test_a_restore_with_the_revision_bump_brings_deleted_pods_back_into_the_cache(kvbench: Start) -> None:
    found = run(kvbench, "k8s-restore", *RESTORE, "store.filled=true", "store.reports=2", "check=true")
    assert not differences(found) and "not_started" not in found["scheduling"]["service_levels"]["pod start"]


def test_a_restore_without_the_revision_bump_leaves_the_cache_wrong(kvbench: Start) -> None:
    found = run(kvbench, "k8s-restore", *RESTORE, "faults.1.bump=false")
    assert {"unlisted", "phantom"} <= differences(found)
    assert found["scheduling"]["service_levels"]["pod start"]["not_started"] > 0


def test_pods_are_placed_while_nodes_join_and_drain(kvbench: Start) -> None:
    found = run(kvbench, "k8s-scale-and-drain", "store.duration_s=7", "events.0.at_s=1", "events.1.at_s=4")
    assert [0 < event["unavailable_s"] < 3 for event in found["scheduling"]["events"]] == [True, True]
    assert not differences(found)
