"""What charts stand on: thinning, axes, colours, paths, and what happened during a run."""

import json
import re
from itertools import pairwise
from pathlib import Path

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from kvbench.report import svg
from kvbench.report.axes import LINEAR, LOG, ODDS, TIME, Axis
from kvbench.report.drawing import BOTH, INKS, folded, letter, text_width
from kvbench.report.figure import Figure, Panel, Span, Ticks
from kvbench.report.layout import SPAN_ROWS_MAX, drawing_of, spread
from kvbench.report.marks import STALLS, spans_of, ticks_of
from kvbench.report.thinning import thinned, thinned_band
from kvbench.report.views import open_results
from tests.report import results

SECOND_NS = results.SECOND_NS


@given(st.lists(st.floats(-1e6, 1e6), min_size=1, max_size=900), st.integers(1, 50))
def test_no_peak_and_no_stall_is_lost(values: list[float], columns: int) -> None:
    xs, ys = np.arange(len(values), dtype=np.float64), np.array(values)
    times, kept = thinned(xs, ys, columns)
    assert (kept.min(), kept.max()) == (ys.min(), ys.max())
    assert len(kept) <= max(2 * columns, 2) or len(kept) == len(ys)
    assert (np.diff(times) >= 0).all() and (ys[times.astype(int)] == kept).all()
    _, low, high = thinned_band(xs, ys, ys + 1, columns)
    assert (low.min(), high.max()) == (ys.min(), (ys + 1).max())


def test_a_long_gap_stays_one() -> None:
    values = np.ones(1000)
    values[400:600] = np.nan
    times, kept = thinned(np.arange(1000.0), values, 20)
    assert np.isnan(kept[(times >= 400) & (times < 600)]).all() and not np.isnan(kept[times < 400]).any()


def luminance(colour: str) -> float:
    parts = [int(colour[place : place + 2], 16) / 255 for place in (1, 3, 5)]
    linear = [part / 12.92 if part <= 0.03928 else ((part + 0.055) / 1.055) ** 2.4 for part in parts]
    return float(np.dot([0.2126, 0.7152, 0.0722], linear))


def contrast(one: str, other: str) -> float:
    dark, light = sorted((luminance(one), luminance(other)))
    return (light + 0.05) / (dark + 0.05)


@pytest.mark.parametrize("theme", [0, 1])
def test_colours_are_legible(theme: int) -> None:
    ground = INKS["ground"][theme]
    for name, colours in INKS.items():
        if name not in ("ground", "grid"):
            assert contrast(colours[theme], ground) >= (3 if name == "axis" else 4.5), name
    assert all(contrast(colour, ground) >= 3 for colour in BOTH)


@given(st.lists(st.tuples(st.floats(-900, 900), st.floats(-900, 900)), min_size=2, max_size=40))
def test_paths_lead_where_the_points_are(points: list[tuple[float, float]]) -> None:
    numbers = re.findall(r"-?(?:\d+\.?\d*|\.\d+)", svg._path(np.array(points)))
    found = np.cumsum(np.array(numbers, dtype=np.float64).reshape(-1, 2), axis=0)
    np.testing.assert_allclose(found, points, atol=0.0501)


@pytest.mark.parametrize(
    ("axis", "most", "expected"),
    [
        (Axis(LINEAR, 0, 31_000), 5, ["0", "10,000", "20,000", "30,000"]),
        (Axis(LINEAR, 0, 0.9), 5, ["0", "0.2", "0.4", "0.6", "0.8"]),
        (Axis(LOG, 0.9, 2100), 5, ["1", "10", "100", "1,000"]),
        (Axis(LOG, 0.55, 2.1), 7, ["0.6", "0.8", "1", "1.5", "2"]),
        (Axis(TIME, 0, 60), 7, ["0", "10", "20", "30", "40", "50", "60"]),
        (Axis(TIME, 0, 6 * 3600), 7, ["0", "1", "2", "3", "4", "5", "6"]),
        (Axis(ODDS, 1, 12_000), 9, ["50 %", "90 %", "99 %", "99.9 %", "99.99 %"]),
    ],
)
def test_ticks_are_round_numbers(axis: Axis, most: int, expected: list[str]) -> None:
    assert [name for _, name in axis.ticks(most)] == expected


@given(st.floats(1e-6, 1e6), st.floats(1.01, 1e6), st.integers(3, 12), st.sampled_from([LINEAR, LOG, TIME]))
def test_ticks_lie_on_their_axis(low: float, span: float, most: int, kind: str) -> None:
    axis = Axis(kind, low if kind == LOG else 0.0, low * span)
    places = axis.place([value for value, _ in axis.ticks(most)])
    assert len(places) <= most + 2 and ((places > -0.01) & (places < 1.01)).all()


@given(st.lists(st.floats(0, 100), max_size=6))
def test_letters_are_moved_apart_and_stay_within(places: list[float]) -> None:
    found = spread(sorted(places), 11, 100)
    assert all(later - earlier >= 11 - 1e-9 for earlier, later in pairwise(found))
    assert all(place <= 100 for place in found)


@given(st.text(max_size=80))
def test_folded_lines_have_room_and_lose_nothing(text: str) -> None:
    lines = folded(text, 10, 120)
    assert "".join(lines).replace(" ", "") == "".join(text.split())
    assert all(text_width(line, 10) <= 120 for line in lines)


def test_letters_go_on_behind_z() -> None:
    assert [letter(place) for place in (0, 25, 26, 52)] == ["A", "Z", "A2", "A3"]


def test_faults_are_spans_and_marks_are_lines(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=20)
    folder = tmp_path / "result" / "etcd-1"
    (run,) = open_results([tmp_path / "result"]).targets[0].runs
    start_ns = run.phases[0].result.start_ns
    events = [
        {"kind": "fault_started", "fault": 1, "what": "leader m2 killed", "t_ns": start_ns + 5 * SECOND_NS},
        {"kind": "fault_finished", "fault": 1, "what": "leader m2 killed", "t_ns": start_ns + 9 * SECOND_NS},
        {"kind": "fault_started", "fault": 2, "what": "m1 paused", "t_ns": start_ns + 15 * SECOND_NS},
        {"kind": "mark", "what": "<b>backup</b>", "t_ns": start_ns + 12 * SECOND_NS},
        {"kind": "mark", "what": "long before", "t_ns": start_ns - 12 * SECOND_NS},
    ]
    with (folder / "events.jsonl").open("a") as file:
        file.writelines(json.dumps({"wall_s": 0.0, **event}) + "\n" for event in events)
    view = open_results([tmp_path / "result"])
    found = [(span.text, span.start, round(span.end, 1), span.ink) for span in spans_of(view)]
    assert found == [
        ("leader m2 killed", 5.0, 9.0, "alarm"), ("m1 paused", 15.0, 20.0, "alarm"),
        ("<b>backup</b>", 12.0, 12.0, "text"),
    ]  # fmt: skip


def test_stalls_and_counters_become_ticks(tmp_path: Path) -> None:
    counter = "etcd_debugging_snap_save_total_duration_seconds_count"
    results.write(tmp_path / "result", seconds=20, counters={counter: 7})
    found = {(row.what, row.place): row.spans for row in ticks_of(open_results([tmp_path / "result"]))}
    assert found[STALLS, 1] == ((10.0, 11.0),) and (STALLS, 0) not in found
    # The counter grows every 7 seconds from 2 s before the start.
    assert [start for start, _ in found["snapshots", 0]] == [4.5, 11.5, 18.5]


@pytest.mark.parametrize("width", [340, 1000])
def test_every_fault_keeps_its_whole_label_and_labels_without_room_are_counted(width: int) -> None:
    faults = [Span(90 + number, 99, f"leader m{number} cut off from its peers", "alarm") for number in range(8)]
    events = [Span(89, 89, "an event that is not a fault", "text")] * SPAN_ROWS_MAX
    panel = Panel("", Axis(TIME, 0, 100), Axis(LINEAR, 0, 1), spans=(*events, *faults))
    drawing = drawing_of(Figure("name", "title", "", (panel,)), width)
    assert all(fault.text in repr(drawing) for fault in faults) and "and 8 more without a label" in repr(drawing)
    assert all(left >= 0 and right <= width + 0.5 for left, right in results.extents(drawing.items))


def test_changes_of_health_are_periods_below_the_chart(tmp_path: Path) -> None:
    folder = results.write(tmp_path, kinds=("etcd",), seconds=4)
    with (folder / "etcd-1" / "events.jsonl").open("a") as events:
        for second, healthy in ((1, False), (3, True)):
            t_ns = results.phase_results.START_NS + second * SECOND_NS
            event = {"t_ns": t_ns, "kind": "health_changed", "service": "store", "healthy": healthy}
            print(json.dumps(event), file=events)
    view = open_results([folder])
    assert spans_of(view) == () and ticks_of(view) == (Ticks("store not healthy", 0, ((1.0, 3.0),)),)
