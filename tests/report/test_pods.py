"""Charts of runs that placed pods."""

import json
from pathlib import Path

import numpy as np

from kvbench.artifact import schema
from kvbench.artifact.reader import artifact_folders, read
from kvbench.report import charts, page, views
from kvbench.report.writing import pictures_of
from tests.report import results

SECONDS = 6


def placed(folder: Path, rate: int = 200, noted: bool = True) -> Path:
    """A result whose runs bound ``rate`` pods a second while the nodes filled up."""
    results.write(folder, operations=("create", "bind", "pod"), seconds=SECONDS)
    for artifact in artifact_folders(folder) if noted else ():
        start_ns = read(artifact).phases["measure"].start_ns
        lines = []
        for second in range(SECONDS + 1):
            use = {
                f"{name}_{place}": second * share / 10
                for name in ("cpu_requested", "memory_requested", "node_pods")
                for place, share in (("min", 0.5), ("p25", 0.8), ("p50", 1.0), ("p75", 1.1), ("max", 1.5))
            }
            lines.append(
                {"t_ns": start_ns + second * schema.SECOND_NS, "phase": "measure", "created": rate * second + 50,
                 "bound": rate * second, "pending": 50, "unfit": 0, "conflicts": 0, "requests": 3 * rate * second,
                 **use}
            )  # fmt: skip
        (artifact / schema.PODS).write_text("".join(json.dumps(line) + "\n" for line in lines))
    return folder


def test_the_queue_and_the_nodes_have_charts(tmp_path: Path) -> None:
    view = views.open_results([placed(tmp_path / "result")])
    queue, nodes = charts.queue(view), charts.node_use(view)
    assert queue is not None and nodes is not None
    titles = [panel.title for panel in queue.panels]
    assert titles == [
        "pods bound per second", "pending pods", "created to bound, p50 (ms)", "created to bound, p99 (ms)",
        "requests to the store per second",
    ]  # fmt: skip
    bound, pending, *_, requests = queue.panels
    assert np.allclose(bound.traces[0].ys, 200) and np.allclose(pending.traces[0].ys, 50)
    assert np.allclose(requests.traces[0].ys, 600)
    everyone, middle = nodes.panels[0].traces[:2]
    assert everyone.high is not None and middle.low is not None
    assert np.allclose([everyone.high[-1], middle.ys[-1], middle.low[-1]], [90, 60, 48])


def test_runs_of_an_older_release_have_the_charts_that_their_files_allow(tmp_path: Path) -> None:
    view = views.open_results([placed(tmp_path / "result", noted=False)])
    queue = charts.queue(view)
    assert queue is not None and charts.node_use(view) is None
    assert queue.panels[0].title == "pods bound per second" and len(queue.panels) == 3


def test_pods_are_no_requests(tmp_path: Path) -> None:
    view = views.open_results([placed(tmp_path / "result")])
    assert view.operations[0] == "pod"
    throughput, times = charts.throughput(view), charts.response_time(view)
    assert throughput is not None and times is not None
    phase = view.targets[0].runs[0].phases[0]
    assert throughput.panels[0].traces[0].ys[0] == phase.result.completed[0, :2].sum()
    assert not any("pod" in panel.title for panel in times.panels)


def test_runs_without_pods_have_no_such_charts(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=2)
    view = views.open_results([tmp_path / "result"])
    assert charts.queue(view) is None and charts.node_use(view) is None
    names = {picture.chart.name for picture in pictures_of(page.page_of(view))}
    assert not names & {"pods-over-time", "node-use"}
