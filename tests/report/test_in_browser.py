"""The page as people open it: in Chromium, in both themes, on desk, phone and paper, with scripts and without."""

import base64
import io
import time
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

import numpy as np
import pytest
from PIL import Image

from kvbench import report
from tests.report import results
from tests.report.browser import Browser, browser, program
from tests.report.policies import POLICIES, served

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(program() is None, reason="there is no Chromium on PATH; `make browser` gets it"),
]

DESK, PHONE, PAPER = 1200, 360, 718

BEYOND = """
(() => {
  const wrong = [];
  for (const drawing of document.querySelectorAll("figure > svg")) {
    const whole = drawing.getBoundingClientRect();
    if (!whole.width) continue;
    for (const text of drawing.querySelectorAll("text")) {
      const box = text.getBoundingClientRect();
      if (box.left < whole.left - 2 || box.right > whole.right + 2 || box.top < whole.top - 2 ||
          box.bottom > whole.bottom + 2) wrong.push(text.textContent);
    }
  }
  return wrong;
})()
"""
"""Names that are cut off at the edge of their chart."""
FIGURES = '[...document.querySelectorAll("figure")].map(each => [...each.querySelectorAll(":scope > svg")].filter(one => one.getBoundingClientRect().height > 60).length)'  # noqa: E501
"""How many drawings of each chart are seen."""


@pytest.fixture(scope="module")
def page(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("page")
    results.write(folder / "result", repeats=2, operations=("put", "get"), phases=("low", "high"), seconds=8)
    return report.write(folder / "result", folder / "out")[0]


@pytest.fixture(scope="module")
def window(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Browser]:
    with browser(tmp_path_factory.mktemp("browser") / "profile") as opened:
        yield opened


@pytest.mark.parametrize("theme", ["light", "dark"])
@pytest.mark.parametrize("width", [DESK, PHONE])
def test_nothing_is_cut_off_or_wider_than_the_window(window: Browser, page: Path, width: int, theme: str) -> None:
    window.told.clear()
    window.show(page, width, theme)
    assert window.ask("document.documentElement.scrollWidth") <= width
    assert window.ask(BEYOND) == []
    sentences = window.ask('[...document.querySelectorAll("td.long")].map(each => each.offsetWidth)')
    assert sentences and max(sentences) < 0.65 * width
    shown = window.ask(FIGURES)
    assert len(shown) >= 5 and set(shown) == {1}
    pixels = np.asarray(Image.open(io.BytesIO(window.picture())).convert("L"))
    assert (np.median(pixels) > 128) == (theme == "light")
    assert window.told == []


def test_without_scripts_all_of_it_can_be_read(window: Browser, page: Path) -> None:
    window.show(page, DESK, scripts=False)
    heights = window.ask('[...document.querySelectorAll("main > section")].map(each => each.offsetHeight)')
    assert len(heights) >= 8 and min(heights) > 60
    assert set(window.ask(FIGURES)) == {1}
    assert "answered the most put requests" in window.ask('document.querySelector(".answer").innerText')


def test_on_paper_it_is_light_and_fits(window: Browser, page: Path) -> None:
    window.show(page, PAPER, "dark", medium="print")
    assert window.ask("document.documentElement.scrollWidth") <= PAPER
    assert window.ask("getComputedStyle(document.body).backgroundColor") == "rgb(255, 255, 255)"
    assert window.ask('getComputedStyle(document.querySelector("nav")).display') == "none"


def test_tables_sort(window: Browser, page: Path) -> None:
    window.show(page, DESK)
    table = '[...document.querySelectorAll("table")].find(each => each.rows.length > 10)'
    place = window.ask(f'[...{table}.tHead.rows[0].cells].findIndex(each => each.textContent.startsWith("throughput"))')
    rates = f"[...{table}.tBodies[0].rows].map(row => Number(row.cells[{place}].dataset.key))"
    before = window.ask(rates)
    assert before != sorted(before)
    for expected in (sorted(before), sorted(before, reverse=True), before):
        window.ask(f"{table}.tHead.rows[0].cells[{place}].click()")
        assert window.ask(rates) == expected


def test_charts_are_saved_with_their_captions(window: Browser, page: Path) -> None:
    window.show(page, DESK, "dark")
    window.ask("""
    URL.createObjectURL = (blob) => {
      const reader = new FileReader();
      reader.onload = () => { window.saved = reader.result; };
      reader.readAsDataURL(blob);
      return "#";
    };
    HTMLAnchorElement.prototype.click = () => {};
    """)
    for place, kind in enumerate(("png", "svg+xml")):
        window.ask(f"document.querySelectorAll('figure[data-name=throughput] .save button')[{place}].click()")
        end = time.monotonic() + 30
        while not (saved := window.ask("window.saved") or "").startswith(f"data:image/{kind}"):
            assert time.monotonic() < end
            time.sleep(0.05)
        content = base64.b64decode(saved.partition("base64,")[2])
        if kind == "png":
            assert min(Image.open(io.BytesIO(content)).size) > 500
        else:
            text = " ".join(ElementTree.fromstring(content).itertext())
            assert "Throughput over time" in text and "workload put" in text and "Example CPU" in text


def test_charts_are_read_out_and_zoomed(window: Browser, page: Path) -> None:
    window.show(page, DESK)
    plot = 'document.querySelector("figure.zoomable .wide .plot[data-y]")'
    window.ask(f'{plot}.scrollIntoView({{block: "center"}})')
    box = window.ask(f"(({{x, y, width, height}}) => [x, y, width, height])({plot}.getBoundingClientRect())")
    left, top, width, height = box
    window.mouse("mouseMoved", left + width / 4, top + height / 2)
    read = window.ask('document.querySelector(".read").innerText')
    assert read.splitlines()[0].endswith(" s") and "A etcd 3.7.3: 3," in read
    window.mouse("mousePressed", left + width / 4, top + height / 2, pressed=True)
    window.mouse("mouseMoved", left + width / 2, top + height / 2, pressed=True)
    window.mouse("mouseReleased", left + width / 2, top + height / 2)
    part = window.ask(f"[{plot}.viewBox.baseVal.x / {plot}.width.baseVal.value, "
                      f"{plot}.viewBox.baseVal.width / {plot}.width.baseVal.value]")  # fmt: skip
    assert part == pytest.approx([0.25, 0.25], abs=0.02)
    window.ask('document.querySelector("button.whole").click()')
    assert window.ask(f"{plot}.viewBox.baseVal.x") == 0


@pytest.mark.parametrize("policy", POLICIES)
def test_charts_look_the_same_behind_a_security_policy(window: Browser, page: Path, policy: str) -> None:
    paints = """[...document.querySelectorAll(".wide :is(path, circle, rect, text)")]
        .map(each => getComputedStyle(each)).map(style => style.fill + style.stroke)"""
    window.show(page, DESK)
    expected = window.ask(paints)
    with served(page, policy) as url:
        window.show(url, DESK)
    assert window.ask('document.querySelectorAll(".save, image").length') == 0
    assert window.ask(paints) == expected and set(window.ask(FIGURES)) == {1}
