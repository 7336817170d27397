"""Axes: where values stand, and which of them are named."""

import math
from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np
import numpy.typing as npt

from kvbench.compare import numbers

Floats = npt.NDArray[np.float64]

LINEAR, LOG, TIME, ODDS, INDEX = "linear", "log", "time", "odds", "index"
LOG_RATIO_MIN = 15.0
"""Values that span more than this are shown on a logarithmic axis."""
HEADROOM = 1.06
TIME_UNITS: tuple[tuple[float, str, tuple[float, ...]], ...] = (
    (1.0, "s", (1, 2, 5, 10, 15, 20, 30, 60)),
    (60.0, "min", (1, 2, 5, 10, 15, 20, 30, 60)),
    (3600.0, "h", (0.5, 1, 2, 3, 6, 12, 24, 48)),
)
TIME_UNIT_MAX = 180.0
"""A longer time is given in the next unit."""


@dataclass(frozen=True)
class Axis:
    """One direction of a plot."""

    kind: str
    """LINEAR, LOG, TIME (in s), INDEX (positions from 1), or ODDS: 1 / (1 - p) for a percentile p."""
    low: float
    high: float
    labels: tuple[str, ...] = ()
    """Of an INDEX axis: the name of each position, in one or more lines."""

    def place(self, values: npt.ArrayLike) -> Floats:
        """0 at the low end, 1 at the high one."""
        given = np.asarray(values, dtype=np.float64)
        if self.kind in (LINEAR, TIME, INDEX):
            return np.asarray((given - self.low) / (self.high - self.low))
        with np.errstate(divide="ignore", invalid="ignore"):
            found = np.log(np.maximum(given, self.low / 10) / self.low) / math.log(self.high / self.low)
        return np.asarray(found)

    def ticks(self, most: int) -> list[tuple[float, str]]:
        """Up to about ``most`` values with their names."""
        if self.kind == TIME:
            return self._times(most)
        if self.kind == INDEX:
            # Labels are wider than numbers. The last position is always named.
            step = math.ceil(1.5 * len(self.labels) / most)
            return [(index, self.labels[index - 1]) for index in reversed(range(len(self.labels), 0, -step))]
        if self.kind == ODDS:
            return self._odds()
        return self._decades(most) if self.kind == LOG else self._steps(most)

    @property
    def unit(self) -> str:
        """Of a TIME axis."""
        return self._time_unit()[1]

    @property
    def text(self) -> str:
        """For read-outs."""
        return f"{self.kind} {self.low:.6g} {self.high:.6g}"

    def _time_unit(self) -> tuple[float, str, tuple[float, ...]]:
        return next((unit for unit in TIME_UNITS if self.high <= TIME_UNIT_MAX * unit[0]), TIME_UNITS[-1])

    def _times(self, most: int) -> list[tuple[float, str]]:
        scale, _, steps = self._time_unit()
        if self.high / scale <= 1:
            return [(value, name) for value, name in self._steps(most)]
        fitting = (step for step in steps if self.high / scale / step <= most)
        step = next(fitting, math.ceil(self.high / scale / most))
        count = int(self.high / scale / step + 1e-9)
        return [(number * step * scale, f"{number * step:g}") for number in range(count + 1)]

    def _odds(self) -> list[tuple[float, str]]:
        powers = int(math.log10(self.high) + 1e-9)
        return [(odds, percent_of(odds)) for odds in (2.0, *(10.0**power for power in range(1, powers + 1)))]

    def _decades(self, most: int) -> list[tuple[float, str]]:
        first, last = math.floor(math.log10(self.low)), math.ceil(math.log10(self.high))
        for digits in ((1, 1.5, 2, 3, 4, 5, 6, 8), (1, 2, 5), (1, 3), (1,)):
            known = [digit * 10.0**power for power in range(first, last + 1) for digit in digits]
            inside = [value for value in known if self.low * 0.999 <= value <= self.high * 1.001]
            if len(inside) <= most:
                break
        if not inside:
            return self._steps(most)
        every = math.ceil(len(inside) / max(1, most))
        return [(value, plain(value)) for value in inside[::every]]

    def _steps(self, most: int) -> list[tuple[float, str]]:
        span = self.high - self.low
        power = 10.0 ** math.floor(math.log10(span / max(1, most)))
        step = next(digit * power for digit in (1, 2, 2.5, 5, 10, 20) if span / (digit * power) <= most)
        first, last = math.ceil(self.low / step - 1e-9), math.floor(self.high / step + 1e-9)
        return [(number * step, plain(number * step)) for number in range(first, last + 1)]


def plain(value: float) -> str:
    """A tick's name: as short as it goes."""
    return f"{value:,.10g}"


def percent_of(odds: float) -> str:
    """ "99.9" for 1,000."""
    nines = max(0, round(math.log10(odds), 6))
    return f"{100 - 100 / odds:.{max(0, int(nines) - 2)}f} %"


def for_values(values: Sequence[Floats], from_zero: bool = True) -> Axis:
    """An axis with room for all values: from 0, or logarithmic when they span a lot. NaN is no value."""
    joined = np.concatenate([np.zeros(0), *(np.ravel(each) for each in values)])
    known = joined[np.isfinite(joined)]
    positive = known[known > 0]
    if not len(positive):
        return Axis(LINEAR, 0.0, 1.0)
    least, most = float(positive.min()), float(positive.max())
    if not from_zero or (most / least > LOG_RATIO_MIN and len(positive) == len(known)):
        # A share of the height, so that marks at the ends are not cut.
        margin = max(1.15, (most / least) ** 0.06)
        return Axis(LOG, least / margin, max(most * margin, least * 2))
    return Axis(LINEAR, 0.0, most * HEADROOM)


def from_zero(values: Sequence[Floats]) -> Axis:
    """The same, never logarithmic: for what adds up, such as rates, where half as high means half as much."""
    found = for_values(values)
    most = max((float(np.nanmax(each, initial=0.0)) for each in values), default=0.0)
    return found if found.kind == LINEAR else Axis(LINEAR, 0.0, most * HEADROOM)


def shown(value: float) -> str:
    """A value for people: three digits that matter."""
    return numbers.significant(value)
