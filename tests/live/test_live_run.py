"""A live run on a real store, driven by its buttons."""

import re
import signal
from collections.abc import Callable

import pytest

from kvbench.config.workload import load_workload
from tests.live.page import Page
from tests.run.conftest import Command

pytestmark = pytest.mark.slow


def start_live(kvbench: Callable[..., Command], target: str, *settings: str) -> tuple[Command, Page]:
    short = ("phases.warm-up.duration_s=0.2", "phases.measure.duration_s=900", "phases.measure.rate_ops_s=100")
    options = [f"--set={setting}" for setting in (*short, "faults=[]", *settings)]
    command = kvbench("run", "leader-killed", "--target", target, "--live", *options)
    command.wait_for("live page: ")
    return command, Page(re.findall(r"live page: (\S+)", command.text)[0])


def test_buttons_break_and_mend_and_are_saved_as_a_workload(kvbench: Callable[..., Command]) -> None:
    command, page = start_live(kvbench, "etcd")
    page.wait_for("Store", lambda store: store["healthy"] and store["rate"] and store["nodes"][0]["role"] == "leader")
    assert page.request("POST", "/press/kill:m7")[0] == 409
    page.press("pause:m1")
    page.wait_for("Store", lambda store: not store["healthy"] and store["nodes"][0]["role"] == "down")
    page.press("mend:m1")
    page.wait_for("Store", lambda store: store["healthy"])
    page.press("delete-all")
    page.wait_for("Store", lambda store: not store["healthy"] and store["reason"] == "keys are missing")
    command.process.send_signal(signal.SIGINT)
    assert command.finish()[0] == 130
    replay = load_workload(next(command.out.glob("*/replay.toml")))
    assert [fault.title for fault in replay.faults] == ["leader paused", "all keys deleted"]
    assert replay.faults[0].until_s < replay.faults[1].at_s and replay.plan.phases[1].rates_ops_s == (100,)


@pytest.mark.long
@pytest.mark.parametrize("target", ["etcd", "zookeeper", "raft"])
def test_the_application_needs_the_store_only_to_hear_of_changes(kvbench: Callable[..., Command], target: str) -> None:
    command, page = start_live(kvbench, target, "application.replicas=2", "application.rate_ops_s=300")
    page.press("kill:m1")
    page.wait_for("Application", lambda app: app["healthy"] and app["rate"] and "last known" in app["reason"])
    page.press("freeze")
    stuck = page.wait_for("Application", lambda app: not app["healthy"] and app["nodes"][0]["role"] == "frozen")
    assert stuck["nodes"][0]["detail"] == "gets traffic"
    page.press("mend:m1")
    page.wait_for("Application", lambda app: app["healthy"] and [node["name"] for node in app["nodes"]] == ["app2"])
    command.process.send_signal(signal.SIGINT)
    assert command.finish()[0] == 130
    replay = load_workload(next(command.out.glob("*/replay.toml")))
    assert [event.what for event in replay.application.events] == ["freeze"]
