"""Drawings as SVG: within a page, where colours follow its theme, or as a file of its own."""

from collections.abc import Callable, Iterable
from html import escape
from itertools import groupby

import numpy as np

from kvbench.report.drawing import BOTH, INKS, Area, Box, Cells, Dot, Drawing, Floats, Group, Line, Plot, Shape, Text

FONT = 'system-ui, "Segoe UI", Roboto, "Helvetica Neue", Arial, "DejaVu Sans", sans-serif'
Colour = Callable[[str], str]
SHADES = 15
"""Of a heat map: as many as an eye tells apart."""
NO_BREAK = "\N{NO-BREAK SPACE}"


def inline(drawing: Drawing, label: str, kind: str = "", is_shown: bool = True) -> str:
    """For a page that defines a variable for each of INKS. ``kind``: its class.

    Where a security policy blocks the page's styles, as Jenkins' does, attributes give colours, size and visibility.
    """
    size = f'width="{drawing.width:g}" height="{drawing.height:g}"' if is_shown else 'display="none"'
    attributes = f'class="{kind}" {size} role="img" aria-label="{escape(label)}"'
    return _svg(drawing, lambda ink: f"var(--{ink},{INKS[ink][0]})", attributes)


def file(drawing: Drawing, label: str) -> str:
    """A file that needs nothing else, on a light ground."""
    ground = Box(0, 0, drawing.width, drawing.height, "ground")
    whole = Drawing(drawing.width, drawing.height, (ground, *drawing.items))
    size = f'width="{drawing.width:g}" height="{drawing.height:g}"'
    text = _svg(
        whole, lambda ink: INKS[ink][0], f'xmlns="http://www.w3.org/2000/svg" {size}', f"<title>{escape(label)}</title>"
    )
    return f'<?xml version="1.0" encoding="UTF-8"?>\n{text}\n'


def _svg(drawing: Drawing, colour: Colour, attributes: str, first: str = "") -> str:
    box = f"0 0 {drawing.width:g} {drawing.height:g}"
    body = "".join(_shape(item, colour) for item in drawing.items)
    return f"<svg {attributes} viewBox=\"{box}\" font-family='{FONT}'>{first}{body}</svg>"


def _shape(shape: Shape, colour: Colour) -> str:
    match shape:
        case Text():
            return _text(shape, colour)
        case Line():
            return _line(shape, colour)
        case Area():
            data = "".join(f"{_path(part)}z" for part in _rings(shape))
            return f'<path d="{data}" fill="{colour(shape.ink)}" opacity="{shape.opacity:g}"/>' if data else ""
        case Box():
            opacity = f' opacity="{shape.opacity:g}"' if shape.opacity < 1 else ""
            size = f'width="{shape.width:.5g}" height="{shape.height:.5g}"'
            return f'<rect x="{shape.x:.5g}" y="{shape.y:.5g}" {size} fill="{colour(shape.ink)}"{opacity}/>'
        case Dot():
            fill = f'fill="{colour("ground")}" stroke="{colour(shape.ink)}" stroke-width="1.6"'
            painted = fill if shape.hollow else f'fill="{colour(shape.ink)}"'
            return f'<circle cx="{shape.x:.5g}" cy="{shape.y:.5g}" r="{shape.radius:g}" {painted}/>'
        case Cells():
            return _cells(shape)
        case Group():
            return f"<g>{''.join(_shape(item, colour) for item in shape.items)}</g>"
        case Plot():
            axes = f' class="plot" data-x="{shape.x_axis}" data-y="{shape.y_axis}"' if shape.x_axis else ""
            size = f'width="{shape.width:.5g}" height="{shape.height:.5g}"'
            inside = "".join(_shape(item, colour) for item in shape.items)
            # Empty space takes part in read-outs too.
            ground = f'<path d="M0 0H{shape.width:.5g}V{shape.height:.5g}H0z" fill="none" pointer-events="all"/>'
            return f'<svg x="{shape.x:.5g}" y="{shape.y:.5g}" {size}{axes}>{ground}{inside}</svg>'


def _text(shape: Text, colour: Colour) -> str:
    more = f' text-anchor="{shape.anchor}"' if shape.anchor != "start" else ""
    more += ' font-weight="600"' if shape.bold else ""
    more += f' data-at="{shape.at:.6g}"' if shape.at is not None else ""
    if shape.halo:
        more += f' stroke="{colour("ground")}" stroke-width="3" stroke-linejoin="round" paint-order="stroke"'
    where = f'x="{shape.x:.5g}" y="{shape.y:.5g}" font-size="{shape.size:g}"'
    return f'<text {where} fill="{colour(shape.ink)}"{more}>{escape(printable(shape.text))}</text>'


def _line(shape: Line, colour: Colour) -> str:
    data = "".join(_path(part) for part in _parts(shape.points))
    if not data:
        return ""
    more = f' stroke-dasharray="{" ".join(f"{each:g}" for each in shape.dash)}"' if shape.dash else ""
    more += f' opacity="{shape.opacity:g}"' if shape.opacity < 1 else ""
    more += f' data-name="{escape(printable(shape.name))}"' if shape.name else ""
    stroke = f'fill="none" stroke="{colour(shape.ink)}" stroke-width="{shape.width:g}" stroke-linejoin="round"'
    return f'<path d="{data}" {stroke} vector-effect="non-scaling-stroke"{more}/>'


def _parts(points: Floats) -> Iterable[Floats]:
    """The stretches of a line between its gaps."""
    known = np.isfinite(points).all(axis=1)
    edges = np.flatnonzero(np.diff(np.concatenate(([False], known, [False])).astype(np.int8)))
    return (points[first:end] for first, end in edges.reshape(-1, 2))


def _rings(shape: Area) -> Iterable[Floats]:
    both = np.hstack([shape.lower, shape.upper])
    return (np.concatenate([part[:, :2], part[::-1, 2:]]) for part in _parts(both))


def _path(points: Floats) -> str:
    """One stretch as a path in tenths of a pixel, each point from the one before: half as long as with full numbers."""
    tenths = np.round(points * 10).astype(np.int64)
    steps = np.diff(tenths, axis=0)
    moves = "".join(f"{_tenths(x, ' ')}{_tenths(y, ' ')}" for x, y in steps.tolist())
    x, y = tenths[0].tolist()
    # A single point is a dot as wide as the line.
    return f"M{x / 10:g} {y / 10:g}l{moves.lstrip() or '.1 0'}"


def _tenths(value: int, before: str) -> str:
    """-12 -> "-1.2", 7 -> " .7"; a minus sign needs no space before it."""
    whole, rest = divmod(abs(value), 10)
    text = (str(whole) if whole or not rest else "") + (f".{rest}" if rest else "")
    return f"-{text}" if value < 0 else f"{before}{text}"


def _cells(shape: Cells) -> str:
    """One path of horizontal strokes per shade. An embedded bitmap would be blocked by Jenkins' security policy."""
    strokes: dict[int, list[str]] = {}
    pens: dict[int, tuple[int, int]] = {}
    for y, row in enumerate(np.round(np.clip(shape.shares, 0, 1) * SHADES).astype(int).tolist()):
        x = 0
        for shade, cells in groupby(row):
            length = len(list(cells))
            if shade:
                pen_x, pen_y = pens.get(shade, (0, 0))
                strokes.setdefault(shade, []).append(f"m{x - pen_x} {y - pen_y}h{length}")
                pens[shade] = x + length, y
            x += length
    rows, columns = shape.shares.shape
    placed = f"translate({shape.x:.5g} {shape.y:.5g}) scale({shape.width / columns:.5g} {shape.height / rows:.5g})"
    paths = "".join(f'<path d="M0 .5{"".join(own)}" opacity="{shade / SHADES:.2g}"/>' for shade, own in strokes.items())
    return f'<g transform="{placed}" stroke="{BOTH[shape.series % len(BOTH)]}" shape-rendering="crispEdges">{paths}</g>'


def printable(text: str) -> str:
    """``text`` with a sign for each control character: XML has no place for them, and no reader sees them."""
    known = (letter if letter.isprintable() or letter == NO_BREAK else "\N{REPLACEMENT CHARACTER}" for letter in text)
    return "".join(known)
