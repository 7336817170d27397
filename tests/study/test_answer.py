"""What a study says of its runs: a sentence that claims no more than they show, tables, a picture and a page."""

import csv
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.reader import read_result
from kvbench.compare.comparison import Comparison, of_summary
from kvbench.study import documents, pictures, publishing, readme
from kvbench.study.answer import answer, how_sure
from kvbench.study.findings import Findings, Group, find
from tests.compare.entries import curve
from tests.gate.sides import side
from tests.study import stored

STEADY = (100, 101, 99, 102, 100)


@pytest.fixture(scope="module")
def findings(tmp_path_factory: pytest.TempPathFactory) -> Findings:
    with stored.write(tmp_path_factory.mktemp("study"), more='cited = [{name = "=A|B", figure = "9/s"}]') as folder:
        return find(folder)


def said(findings: Findings, *rates: tuple[float, ...], places: tuple[str, ...] = ("",)) -> str:
    """The answer if the groups had these sides, of which the first is the reference."""
    names = ("etcd", "zookeeper", "raft")
    sides = tuple(side(name, each) for name, each in zip(names, rates, strict=False))
    for run in (run for each in sides for run in each.runs):
        run["operations"]["put"]["errors"] = {}
    groups = tuple(Group(place, Comparison(sides), findings.plan.cells[:1] * len(sides)) for place in places)
    return answer(Findings(findings.plan, "measure", "put", groups, Comparison(sides), (), (), ()))


def test_a_difference_that_is_sure_is_a_plain_sentence(findings: Findings) -> None:
    faster = tuple(2.5 * rate for rate in STEADY)
    assert said(findings, STEADY, faster) == "Compared with etcd, throughput on zookeeper is 2.50 times as high."


def test_one_that_is_not_sure_is_none(findings: Findings) -> None:
    scattered = (90, 112, 104, 97, 101)
    found = said(findings, STEADY, scattered, tuple(3 * rate for rate in STEADY))
    assert found.startswith("Compared with etcd, throughput on raft is 3.00 times as high.")
    assert found.endswith("No difference in throughput was seen between etcd and zookeeper.")


def test_places_are_told_apart(findings: Findings) -> None:
    half = tuple(rate / 2 for rate in STEADY)
    found = said(findings, STEADY, half, places=("with fsync", "with no fsync"))
    assert found.endswith("is 50 % lower with fsync and 50 % lower with no fsync.")


def test_few_runs_give_figures_and_no_claim(findings: Findings) -> None:
    found = said(findings, (100.0,), (200.0,))
    assert found == (
        "Throughput is 100 requests/s on etcd and 200 requests/s on zookeeper. One run each is too few for a"
        " confidence interval."
    )


def test_the_same_figures_everywhere(findings: Findings, tmp_path: Path) -> None:
    ((titles, lines),) = documents.tables(findings)
    assert titles == ["", "etcd", "zookeeper?members=3"] and lines[0][0] == "throughput (requests / s)"
    written = {path.name: path for path in publishing.write(findings, tmp_path)}
    page, markdown = (written[name].read_text() for name in (documents.PAGE, documents.MARKDOWN))
    median, ratio = lines[0][2].split("\n")
    assert median in page and ratio in page and f"{median}<br>{ratio}" in markdown
    assert written[documents.PICTURE].read_bytes().startswith(b"\x89PNG")
    rows = list(csv.DictReader(written[documents.CSV].open()))
    assert f"{float(rows[1]['median']):,.0f}" == median and rows[1]["pairs"] == "5"
    # What others published stands beside it, as text.
    assert "=A|B: 9/s" in page and "=A\\|B" in markdown
    document = documents.as_document(findings, tmp_path)
    assert document["answer"] in page.replace("\N{NO-BREAK SPACE}", " ")
    assert "Requests failed: 0.2" in document["answer"] and document["figures"][1]["median"] == float(rows[1]["median"])


def test_a_load_curve_is_answered_by_the_load_that_each_store_carries(tmp_path: Path) -> None:
    with stored.write(tmp_path, picture="load-curve") as folder:
        found = find(folder)
    runs = [*curve([1, 1, 1, 90]), *curve([1, 1, 1, 1], target="raft")]
    found = replace(found, everything=of_summary({"runs": runs}))
    assert answer(found) == (
        "Response time rises sharply beyond 4,000 requests/s for etcd (1.2.3). No knee was seen up to 8,000 requests/s"
        " for raft (1.2.3)."
    )
    assert documents.notes(found) == [f"{how_sure(found)}."] and ", phase measure;" in how_sure(found)


@pytest.mark.parametrize("picture", ["over-time", "load-curve"])
def test_other_pictures(tmp_path: Path, picture: str) -> None:
    with stored.write(tmp_path, replicates=1, picture=picture) as folder:
        assert pictures.draw(find(folder)).startswith(b"\x89PNG")


def test_long_lines_become_means_with_their_gaps() -> None:
    values = np.arange(2 * pictures.POINTS_MAX, dtype=np.float64)
    values[:2], values[5] = np.nan, np.nan
    seconds, means = pictures.thinned(values)
    assert len(means) == pictures.POINTS_MAX and seconds[:2].tolist() == [1.0, 3.0]
    assert np.isnan(means[0]) and means[1:4].tolist() == [2.5, 4.0, 6.5]
    assert pictures.thinned(values[6:9])[1].tolist() == [6.0, 7.0, 8.0]


def test_runs_that_are_missing_are_said(tmp_path: Path) -> None:
    with stored.write(tmp_path, replicates=2) as folder:
        (folder.path / "r02-etcd" / "summary.json").unlink()
        found = find(folder)
    assert found.warnings[0] == "etcd: 1 of 2 runs are missing"
    assert len(read_result(folder.path).artifacts) == 4


def test_the_answer_in_a_readme_replaces_the_last_one_and_nothing_else(tmp_path: Path) -> None:
    with stored.write(tmp_path, replicates=1) as folder:
        found = find(folder)
        publishing.write(found, folder.path)
        page = readme.update(found, folder.path)
        text = page.read_text()
        assert text.startswith("# Which one takes more puts?") and "| throughput (requests / s) |" in text
        assert (tmp_path / "study.png").exists() and "](study.png)" in text
        page.write_text(text.replace("Throughput", "Old") + "\n## Caveat\nMine.\n")
        assert readme.update(found, folder.path).read_text() == text + "\n## Caveat\nMine.\n"
        page.write_text("# Mine\n")
        with pytest.raises(ArtifactError, match="has no markers for the answer"):
            readme.update(found, folder.path)


def test_a_damaged_run_is_left_out_and_named(tmp_path: Path) -> None:
    with stored.write(tmp_path, replicates=2) as folder:
        assert folder.made == 4
        (folder.path / "r02-etcd" / "intervals.parquet").write_text("")
        found = find(folder)
    assert folder.made == len(found.runs) == 3 and found.gaps[1].startswith("r02-etcd does not count: cannot read")
