"""A gate on results of pytest-benchmark: a limit holds for every benchmark that it does not name one of."""

import difflib
import re
from collections.abc import Sequence

from kvbench.compare import benchmarks
from kvbench.compare.comparison import Side
from kvbench.config.workload import ConfigError
from kvbench.gate import verdict, verdict_text
from kvbench.gate.result import STORED, GateResult
from kvbench.gate.thresholds import Threshold, parse_share
from kvbench.gate.verdict import Verdict

NOT_IN_TURN = "these files were not interleaved: any change in the machine between them would count as a difference"
IN_TURN = "run the two sides alternately, 6 times or more, each time into a new file, and give patterns: 'old-*.json'"
_LIMIT = re.compile(r"(?:(.+)\.)?(\w+)\s*[:=]\s*([^:=]+)")


def judge_benchmarks(baseline: str, candidate: str, fail: Sequence[str], place: str) -> GateResult:
    """The verdict on files of pytest-benchmark. Raises ArtifactError and ConfigError."""
    files = benchmarks.read_all(baseline), benchmarks.read_all(candidate)
    benchmarks.check_alike([*files[0], *files[1]])
    first, second = benchmarks.sides_of(*files)
    names = list(first.runs[0]["operations"])
    thresholds = _thresholds(fail, names, place)
    findings = verdict.replay(thresholds, first, second, benchmarks.PHASE, in_looks=False)
    decided = verdict.overall(findings)
    ended_by = remedy = ""
    if decided == Verdict.INCONCLUSIVE:
        in_turn = benchmarks.were_made_in_turn(*files)
        ended_by = verdict_text.there_are(len(files[0])) if in_turn else NOT_IN_TURN
        remedy = verdict_text.remedy(findings, STORED) if in_turn and len(files[0]) >= verdict.LOOKS[0] else IN_TURN
    return GateResult(
        verdict=decided,
        findings=tuple(findings),
        baseline=first.name,
        candidate=second.name,
        workload="pytest-benchmark",
        phase=f"{len(names)} benchmark{'' if len(names) == 1 else 's'}",
        method=STORED,
        pairs=_pairs(first, second),
        ended_by=ended_by,
        remedy=remedy,
        warnings=_left_out([*files[0], *files[1]], names),
    )


def _pairs(first: Side, second: Side) -> int:
    return len(first.of_phase(benchmarks.PHASE).keys() & second.of_phase(benchmarks.PHASE).keys())


def _thresholds(texts: Sequence[str], names: Sequence[str], place: str) -> list[Threshold]:
    """One for each benchmark that a limit is for. Raises ConfigError."""
    metrics = {metric.name: metric for metric in benchmarks.METRICS}
    found: dict[tuple[str, str], Threshold] = {}
    for text in texts:
        parts = _LIMIT.fullmatch(text.strip())
        if parts is None or parts.group(2).lower() not in metrics:
            raise ConfigError(
                f"{place} {text}: benchmarks have the figures {', '.join(metrics)}: write mean:10%, or for a single"
                f" benchmark {names[0]}.mean:10%"
            )
        named, metric = parts.group(1), metrics[parts.group(2).lower()]
        if named is not None and named not in names:
            near = difflib.get_close_matches(named, names, n=1)
            guess = f'; did you mean "{near[0]}"?' if near else ""
            raise ConfigError(f'{place} {text}: the two sides share no benchmark "{named}"{guess}')
        limit = re.sub(r"\s", "", parts.group(3))
        share = parse_share(f"{place} {text}", metric, limit)
        for name in names if named is None else [named]:
            if named is not None or (name, metric.name) not in found:
                found[name, metric.name] = Threshold(f"{name}.{metric.name}:{limit}", metric, share, name)
    return list(found.values())


def _left_out(files: Sequence[benchmarks.BenchmarkFile], names: Sequence[str]) -> tuple[str, ...]:
    missing = sorted({name for file in files for name in file.benchmarks} - set(names))
    return (f"not in every file, so not judged: {', '.join(missing)}",) if missing else ()
