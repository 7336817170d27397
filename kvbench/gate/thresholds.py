"""What ``--fail`` means: a figure, and how much worse the candidate may be."""

import difflib
import re
from dataclasses import dataclass

from kvbench.compare.fault_costs import GOODPUT, RECOVERY, UNAVAILABLE
from kvbench.compare.metrics import DECISION, ERRORS, METRICS, POD_CPU, REQUESTS, STALL, Metric
from kvbench.config.workload import ConfigError

ABSOLUTE = (ERRORS, STALL)
"""Figures that can be 0, so that no ratio says how much worse they are."""
RELATIVE = (*METRICS, UNAVAILABLE, RECOVERY, GOODPUT, DECISION, REQUESTS, POD_CPU)
RELATIVE_MAX = 5
"""More thresholds at a time would leave each too little of the 5 % of false alarms that all may cause together."""
TIMES_NS = {"ns": 1.0, "us": 1e3, "µs": 1e3, "ms": 1e6, "s": 1e9, "m": 60e9, "min": 60e9}
LOSS_MAX = 10.0


@dataclass(frozen=True)
class Threshold:
    """One ``--fail``."""

    text: str
    """Normalised: figure:limit, with the operation before it if one was named."""
    metric: Metric
    limit: float
    """Relative: how much worse, as a share (0.05). Absolute: the largest value that passes, in the metric's unit."""
    operation: str = ""
    """Empty: the one with the most requests."""

    @property
    def is_absolute(self) -> bool:
        """Whether the candidate's own value is judged, not its ratio to the baseline's."""
        return self.metric in ABSOLUTE

    def change_of(self, loss: float) -> float:
        """The plain change of the figure that a loss stands for: a throughput loss of 0.1 is a change of -0.091."""
        return 1.0 / (1.0 + loss) - 1.0 if self.metric.higher_is_better else loss


NO_MORE_ERRORS = Threshold("errors", ERRORS, 0.0)
"""Applies to every gate without an ``errors:`` limit: the candidate must not fail more requests than the baseline."""


def parse_thresholds(texts: tuple[str, ...], place: str = "--fail") -> tuple[Threshold, ...]:
    """Parse every ``--fail``. Raises ConfigError, which names ``place``."""
    found: dict[tuple[str, str], Threshold] = {}
    for text in texts:
        threshold = parse_threshold(text, place)
        key = threshold.metric.name, threshold.operation
        if key in found:
            raise ConfigError(f"{place} {text}: {threshold.metric.name} has a limit already: {found[key].text}")
        found[key] = threshold
    if sum(not threshold.is_absolute for threshold in found.values()) > RELATIVE_MAX:
        raise ConfigError(f"{place}: at most {RELATIVE_MAX} figures can be gated together")
    return tuple(found.values())


def parse_threshold(text: str, place: str = "--fail") -> Threshold:
    """ "throughput:5%", "get.p99:10%", "errors:0", "stall:500ms". Raises ConfigError."""
    name, separator, limit = re.sub(r"\s", "", text).replace("=", ":", 1).partition(":")
    operation, dot, figure = name.partition(".")
    # The dot of p99.9 separates nothing.
    if not dot or re.fullmatch(r"p\d+\.\d+", name.lower()):
        operation, figure = "", name
    said = f"{place} {text}"
    metric = _metric(said, figure.lower())
    if not separator or not limit:
        raise ConfigError(f"{said}: the limit is missing; write {_example(metric)}")
    value = _limit(said, metric, limit)
    shown = f"{operation}.{metric.name}:{limit}" if operation else f"{metric.name}:{limit}"
    return Threshold(shown, metric, value, operation.lower())


def _metric(said: str, name: str) -> Metric:
    known = {metric.name: metric for metric in (*RELATIVE, *ABSOLUTE)}
    name = {"p999": "p99.9"}.get(name, name)
    if name in known:
        return known[name]
    near = difflib.get_close_matches(name, known, n=1)
    guess = f'did you mean "{near[0]}"? ' if near else ""
    raise ConfigError(f'{said}: unknown figure "{name}": {guess}the figures are {", ".join(known)}')


def _example(metric: Metric) -> str:
    return {ERRORS.name: "errors:0.1%", STALL.name: "stall:500ms"}.get(metric.name, f"{metric.name}:5%")


def _limit(said: str, metric: Metric, limit: str) -> float:
    if metric is STALL:
        found = re.fullmatch(r"(\d+(?:\.\d+)?)(ns|us|µs|ms|s|m|min)", limit.lower())
        if found is None:
            raise ConfigError(f"{said}: a time with its unit is needed, such as {_example(metric)}")
        return float(found.group(1)) * TIMES_NS[found.group(2)]
    return parse_share(said, metric, limit)


def parse_share(said: str, metric: Metric, limit: str) -> float:
    """ "5%": 0.05. Raises ConfigError, which begins with ``said``."""
    found = re.fullmatch(r"(\d+(?:[.,]\d+)?)(%?)", limit)
    if found is None or (not found.group(2) and float(found.group(1).replace(",", ".")) != 0):
        raise ConfigError(f"{said}: a percentage is needed, such as {_example(metric)}")
    share = float(found.group(1).replace(",", ".")) / 100.0
    if metric is not ERRORS and not 0 < share <= LOSS_MAX:
        raise ConfigError(f"{said}: the percentage has to be above 0 and at most {100 * LOSS_MAX:,.0f}")
    return share
