"""Whole reports from whole results: files, words, and what an unusual result does to them."""

import json
import re
import struct
import subprocess
import sys
from html.parser import HTMLParser
from pathlib import Path
from xml.etree import ElementTree

import numpy as np
import pytest

from kvbench import report
from kvbench.artifact.errors import ArtifactError
from kvbench.report import charts, page, tables, views
from kvbench.report.blocks import Picture
from kvbench.report.layout import NARROW, WIDE
from kvbench.report.writing import draw, pictures_of, write_page
from tests.report import results

pytestmark = pytest.mark.filterwarnings("error")

PROJECT = Path(__file__).parents[2]


class PageReader(HTMLParser):
    """Collects text, and whether every element is closed."""

    VOID = frozenset({"meta", "br"})

    def __init__(self) -> None:
        super().__init__()
        self.open: list[str] = []
        self.text: list[str] = []
        self.pictures = 0

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.pictures += tag == "figure"
        if tag not in self.VOID:
            self.open.append(tag)

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop() == tag

    def handle_data(self, data: str) -> None:
        if self.open and self.open[-1] not in ("style", "script"):
            self.text.append(data)


def read_page(path: Path) -> tuple[str, int]:
    """(its text, number of charts)"""
    reader = PageReader()
    reader.feed(path.read_text(encoding="utf-8"))
    assert reader.open == []
    return " ".join(" ".join(reader.text).split()), reader.pictures


def png_size(content: bytes) -> tuple[int, int]:
    assert content[:8] == b"\x89PNG\r\n\x1a\n"
    width, height = struct.unpack(">II", content[16:24])
    return width, height


def open_result(folder: Path) -> views.ReportView:
    return views.open_results([folder])


def test_a_comparison_of_two_targets(tmp_path: Path) -> None:
    results.write(tmp_path / "result")
    written = report.write(tmp_path / "result", tmp_path / "out")
    assert [path.name for path in written] == [
        "report.html", "ratios.png", "percentile-spectrum.png", "throughput.png", "response-time.png", "heat-map.png",
        "memory-and-cpu.png",
    ]  # fmt: skip
    assert all(min(png_size(path.read_bytes())) > 300 for path in written[1:])
    text, pictures = read_page(written[0])
    assert pictures == 6
    assert "How many puts can a cluster take from 1,000 clients?" in text
    assert "etcd 3.7.3 answered the most put requests" in text and "1 pair: too few for a confidence interval." in text
    assert "UNAVAILABLE 9" in text and "m3 486 MiB" in text
    assert "The server was the limit (server-bound)" in text
    assert "1 of 20 seconds had no success" in text
    assert "written by the makers" not in text
    assert "latency" not in text.lower()


def test_each_chart_says_in_itself_what_it_is_of(tmp_path: Path) -> None:
    results.write(tmp_path / "result")
    written = report.write(tmp_path / "result", tmp_path / "out")
    for path in written[1:]:
        drawing = ElementTree.parse(path.with_suffix(".svg")).getroot()
        text = " ".join(each.text or "" for each in drawing.iter("{http://www.w3.org/2000/svg}text"))
        for part in ("etcd 3.7.3", "zookeeper 3.9.5 (3 members)", "workload put", "Example CPU", "2026-01-23"):
            assert part in text, path
        assert "var(" not in path.with_suffix(".svg").read_text()


def test_the_page_loads_nothing_from_elsewhere(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=3)
    text = report.write(tmp_path / "result", tmp_path / "out")[0].read_text()
    assert not re.findall(r'(?:src|href)="(?!data:|#)', text) and "url(" not in text and "@import" not in text


def test_repeats_become_medians_with_intervals(tmp_path: Path) -> None:
    results.write(tmp_path / "result", repeats=5, seconds=2)
    view = open_result(tmp_path / "result")
    table = tables.side_by_side(view)
    assert table is not None and [column.name for column in table.columns][:3] == ["target", "throughput", "p50"]
    first, second = table.rows
    assert len(first[1].lines) == 2 and " to " in first[1].lines[1]
    assert re.fullmatch(r"0\.\d\d x \(0\.\d\d to 0\.\d\d\)", second[1].lines[2])
    runs = tables.each_run(view)
    assert runs is not None
    assert {row[1].lines[0] for row in runs.rows} == {f"run {number}" for number in range(1, 6)}
    assert [card.title for card in tables.limits_of(view)] == ["etcd 3.7.3", "zookeeper 3.9.5 (3 members)"]


@pytest.mark.parametrize(("keys", "compared"), [((500_000, 504_000), True), ((500_000, 510_000), False)])
def test_memory_is_compared_at_equal_keys_only(tmp_path: Path, keys: tuple[int, int], compared: bool) -> None:
    results.write(tmp_path / "result", seconds=2, keys=keys)
    table = tables.side_by_side(open_result(tmp_path / "result"))
    assert table is not None
    memory = table.rows[1][-1]
    assert memory.lines[0].endswith("GiB")
    assert memory.lines[-1].endswith(" x") == compared != (memory.lines[-1] == "different numbers of keys")


def test_what_belongs_to_a_whole_run_stands_in_its_first_line(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), operations=("put", "get"), seconds=2)
    table = tables.each_run(open_result(tmp_path / "result"))
    assert table is not None
    put, get = table.rows
    assert put[-3].lines == ("5.00",) and put[-1].lines == ("server-bound",)
    assert get[-3:] == (tables.Cell((), key=get[-3].key), tables.Cell((), key=get[-2].key), tables.Cell(()))


def test_a_single_run_compares_with_nothing(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=3)
    view = open_result(tmp_path / "result")
    assert tables.side_by_side(view) is None and charts.ratios(view) is None
    assert "One run: another may differ." in page.page_of(view).sure


def test_one_artifact_alone_is_a_result(tmp_path: Path) -> None:
    results.write(tmp_path / "result", seconds=3)
    text, _ = read_page(report.write(tmp_path / "result" / "etcd-1", tmp_path / "out")[0])
    assert "put: etcd 3.7.3" in text and "zookeeper 3.9.5" not in text


def test_several_folders_are_compared_on_one_page(tmp_path: Path) -> None:
    results.write(tmp_path / "before", kinds=("etcd",), repeats=2, seconds=2)
    results.write(tmp_path / "after", kinds=("etcd",), repeats=2, seconds=2)
    view = views.open_results([tmp_path / "before", tmp_path / "after"])
    assert [target.label for target in view.targets] == ["etcd 3.7.3 (before)", "etcd 3.7.3 (after)"]
    found = page.page_of(view)
    assert "Not run in pairs, so there is no confidence interval." in found.sure
    text, _ = read_page(write_page(found, tmp_path / "out")[0])
    assert "run 1" in text and "run 1000001" not in text


def test_folders_of_unlike_workloads_are_refused(tmp_path: Path) -> None:
    results.write(tmp_path / "one", kinds=("etcd",), seconds=2)
    results.write(tmp_path / "other", kinds=("etcd",), seconds=2)
    path = tmp_path / "other" / "etcd-1" / "manifest.json"
    path.write_text(path.read_text().replace('"name": "put"', '"name": "get"'))
    with pytest.raises(ArtifactError, match="workload: put and get"):
        views.open_results([tmp_path / "one", tmp_path / "other"])


def test_steps_of_load_add_a_curve(tmp_path: Path) -> None:
    steps = ("1,000/s", "2,000/s", "3,000/s")
    results.write(tmp_path / "result", phases=steps, arrival="constant", seconds=3, kinds=("etcd",))
    written = report.write(tmp_path / "result", tmp_path / "out")
    assert "load-curve.png" in [path.name for path in written]
    text, _ = read_page(written[0])
    assert all(step in text for step in steps)


def test_phases_begin_at_the_same_place_for_all_runs(tmp_path: Path) -> None:
    results.write(tmp_path / "result", phases=("low", "high"), seconds=3)
    view = open_result(tmp_path / "result")
    starts = [[phase.start_s for phase in run.phases] for target in view.targets for run in target.runs]
    assert starts[0] == starts[1] == [0.0, 4.0]
    (run,) = view.targets[0].runs
    assert run.at_s([phase.result.start_ns for phase in run.phases]).tolist() == starts[0]


def test_a_run_that_was_cut_off_is_reported_as_such(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=3, finish=False)
    text, pictures = read_page(report.write(tmp_path / "result", tmp_path / "out")[0])
    assert "Some runs did not finish: etcd-1" in text
    assert "the phase was interrupted" in text
    assert pictures == 5


def test_a_run_that_never_measured_says_so(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), phases=(), seconds=3)
    written = report.write(tmp_path / "result", tmp_path / "out")
    assert [path.name for path in written] == ["report.html"]
    assert "nothing to show" in read_page(written[0])[0]


def test_names_and_errors_stay_texts(tmp_path: Path) -> None:
    evil = "<img src=x onerror=alert(1)>\x1b[31m\x00 & </script>"
    results.write(tmp_path / "result", kinds=("etcd",), phases=(evil, "b"), seconds=2)
    folder = tmp_path / "result" / "etcd-1"
    manifest = json.loads((folder / "manifest.json").read_text())
    manifest["workload"] = {"name": evil, "question": evil}
    manifest["target"] |= {"version": evil, "text": evil}
    manifest["command"] = ["kvbench", evil]
    (folder / "manifest.json").write_text(json.dumps(manifest))
    written = report.write(tmp_path / "result", tmp_path / "out")
    raw = written[0].read_text()
    assert "<img" not in raw and "\x1b" not in raw and "\x00" not in raw and raw.count("</script>") == 1
    assert "<img src=x onerror=alert(1)>" in read_page(written[0])[0]
    for path in written[1:]:
        ElementTree.parse(path.with_suffix(".svg"))


def test_targets_keep_their_labels_apart() -> None:
    same = {"kind": "etcd", "version": "3.7.3"}
    assert views._labels([{**same, "text": "etcd?cpus=0"}, {**same, "text": "etcd?cpus=1"}]) == [
        "etcd 3.7.3 [etcd?cpus=0]", "etcd 3.7.3 [etcd?cpus=1]",
    ]  # fmt: skip
    assert views.label_of({**same, "members": 3, "snapshots": "off", "fsync": False}) == (
        "etcd 3.7.3 (3 members, snapshots off, no fsync)"
    )


def test_the_built_in_store_is_named_as_the_makers_own(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=2)
    path = tmp_path / "result" / "etcd-1" / "manifest.json"
    path.write_text(path.read_text().replace('"kind": "etcd"', '"kind": "raft"'))
    text, _ = read_page(report.write(tmp_path / "result", tmp_path / "out")[0])
    assert "This store is kvbench's own" in text and "KV.Put. Linearizable" in text


@pytest.mark.parametrize("make", [False, True])
def test_a_folder_without_results_is_named(tmp_path: Path, make: bool) -> None:
    folder = tmp_path / "nothing"
    if make:
        folder.mkdir()
    with pytest.raises(ArtifactError, match="nothing holds no kvbench results"):
        report.write(folder, tmp_path / "out")


def test_an_output_folder_that_cannot_be_made_is_named(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=2)
    (tmp_path / "file").write_text("")
    with pytest.raises(ArtifactError, match="cannot write results to"):
        report.write(tmp_path / "result", tmp_path / "file" / "out")


def test_charts_stay_within_their_width(tmp_path: Path) -> None:
    results.write(tmp_path / "result", repeats=2, seconds=4, operations=("put", "get"))
    found = page.page_of(open_result(tmp_path / "result"))
    for picture in pictures_of(found):
        assert isinstance(picture, Picture)
        for width in (WIDE, NARROW):
            drawing = draw(picture.chart, width)
            for left, right in results.extents(drawing.items):
                assert left >= -1 and right <= width + 1, (picture.chart.name, width, left, right)


def test_importing_artifacts_and_reports_loads_no_heavy_package() -> None:
    script = (
        "import sys, kvbench.report, kvbench.artifact.writer, kvbench.artifact.reader, kvbench.artifact.summary\n"
        "print([name for name in ('matplotlib', 'pandas', 'pyarrow', 'jinja2', 'numba') if name in sys.modules])"
    )
    found = subprocess.run([sys.executable, "-c", script], cwd=PROJECT, capture_output=True, text=True, check=True)
    assert found.stdout.strip() == "[]"


def test_a_report_needs_neither_pandas_nor_a_compiler(tmp_path: Path) -> None:
    results.write(tmp_path / "result", seconds=2)
    script = (
        "import sys; from pathlib import Path; from kvbench import report\n"
        f"report.write(Path({str(tmp_path / 'result')!r}), Path({str(tmp_path / 'out')!r}))\n"
        "print([name for name in ('pandas', 'numba', 'matplotlib.pyplot') if name in sys.modules])"
    )
    found = subprocess.run([sys.executable, "-c", script], cwd=PROJECT, capture_output=True, text=True, check=True)
    assert found.stdout.strip() == "[]"


def test_heat_maps_count_every_request(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=4)
    figure = charts.heat_map(open_result(tmp_path / "result"))
    assert figure is not None
    (patch,) = figure.panels[0].patches
    assert patch.shares.shape[1] == 4 and (patch.end - patch.start) == 4
    assert np.all(patch.shares.max(axis=0) > 0.3)


def test_a_spectrum_is_dotted_where_too_few_values_lie_beyond(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=4)
    view = open_result(tmp_path / "result")
    figure = charts.spectrum(view)
    assert figure is not None
    sure, doubtful = (each for each in figure.panels[0].traces if "service" not in each.name)
    count = int(view.phases()[0].result.completed.sum())
    assert not sure.dash and doubtful.dash and sure.xs[-1] == doubtful.xs[0]
    assert 0.8 * count / 20 < sure.xs[-1] <= count / 20 and 0.8 * count < doubtful.xs[-1] <= count


def test_events_of_watchers_are_no_requests(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), operations=("put", "watch"), seconds=2)
    view = open_result(tmp_path / "result")
    figure = charts.throughput(view)
    assert figure is not None
    completed = view.phases()[0].result.completed
    assert [panel.traces[0].ys[0] for panel in figure.panels] == completed[0].tolist()


def test_a_workload_that_was_changed_is_named_with_its_settings(tmp_path: Path) -> None:
    results.write(tmp_path / "result", kinds=("etcd",), seconds=2)
    path = tmp_path / "result" / "etcd-1" / "manifest.json"
    manifest = json.loads(path.read_text())
    manifest["workload"]["settings"] = [f"keys.count={number}" for number in range(5)]
    path.write_text(json.dumps(manifest))
    found = page.page_of(open_result(tmp_path / "result"))
    said = "keys.count=0, keys.count=1, keys.count=2 and 2 more"
    assert found.sure.endswith(f"Set for this run: {said}.")
    assert all(f"workload put with {said}" in picture.caption for picture in pictures_of(found))


def study_of_two(folder: Path) -> Path:
    """A study whose workloads have a folder each."""
    for name in ("put", "get"):
        results.write(folder / name, kinds=("etcd",), seconds=2)
    definition = {"workloads": {"put": {}, "get": {}}}
    (folder / "study.json").write_text(json.dumps({"question": "Which is quicker?", "definition": definition}))
    return folder


def test_a_study_of_several_workloads_has_one_page(tmp_path: Path) -> None:
    written = report.write(study_of_two(tmp_path / "study"), tmp_path / "out")
    text, pictures = read_page(written[0])
    assert "Which is quicker?" in text and pictures == len(written) - 1 == 10
    assert 0 < text.index("put: Throughput over time") < text.index("get: Throughput over time")
    assert {"put-throughput.png", "get-throughput.png"} <= {path.name for path in written}


def test_such_a_study_is_not_compared_as_a_whole(tmp_path: Path) -> None:
    results.write(tmp_path / "other", kinds=("etcd",), seconds=2)
    with pytest.raises(ArtifactError, match="study holds 2 workloads") as refused:
        report.write([tmp_path / "other", study_of_two(tmp_path / "study")], tmp_path / "out")
    assert refused.value.remedy == "give one of its folders: put, get"
