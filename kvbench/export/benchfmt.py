"""Go's benchmark format, which benchstat compares."""

from collections.abc import Iterator, Sequence

from kvbench.compare.history import Result
from kvbench.compare.identity import distinct
from kvbench.export.runs import ALL, known, plain

UNIT_OF = {"memory_bytes": "B"}
UNITS = {name: f"{metric.name}-{UNIT_OF.get(name, 'ns')}" for name, metric in ALL.items()}
UNITS["throughput_ops_s"] = "ops/s"


def benchfmt_of(history: Sequence[Result]) -> str:
    """A line per run, phase and operation. benchstat wants six runs or more to say how sure a difference is."""
    lines = []
    for result in history:
        lines += _configuration(result, in_history=len(history) > 1)
        if result is history[0]:
            for name, metric in ALL.items():
                lines.append(f"Unit {UNITS[name]} better={'higher' if metric.higher_is_better else 'lower'}")
        lines += _benchmarks(result)
    return "\n".join(lines) + "\n"


def _configuration(result: Result, in_history: bool) -> list[str]:
    """All targets share one "commit" line: benchstat does not compare lines whose configuration differs."""
    manifest = result.manifest
    about = {
        "workload": result.workload,
        "kvbench": manifest.get("kvbench", ""),
        "kvbench-commit": manifest.get("commit", ""),
        "commit": " ".join(dict.fromkeys(target.commit or "unknown" for target in result.targets)),
        "cpu": (manifest.get("machine") or {}).get("cpu_model", ""),
        "result": result.name if in_history else "",
    }
    # An empty value clears that of the result before.
    return [f"{key}: {plain(value)}".rstrip() for key, value in about.items() if plain(value) or in_history]


def _benchmarks(result: Result) -> Iterator[str]:
    names = distinct((_word(target.side.name) for target in result.targets), "#")
    for target, target_name in zip(result.targets, names, strict=True):
        for entry in target.side.runs:
            for place, operation in enumerate(entry["operations"]):
                values = [
                    f"{value:.10g} {UNITS[name]}"
                    for name, metric in ALL.items()
                    if metric.of_operation or place == 0
                    for value in known([entry], operation, metric)
                ]
                if values:
                    parts = f"target={target_name}/phase={_word(entry['phase'])}/operation={_word(operation)}"
                    yield f"Benchmark{_title(result.workload)}/{parts} 1 {' '.join(values)}"


def _word(text: str) -> str:
    """Without white space and slashes, which end a name and its parts. What stands last must not end in -3: that would
    be read as a number of processors, so it is an operation's name."""
    return plain(text).replace(" (", "@").replace(")", "").replace("/", "_").replace(" ", "_") or "_"


def _title(text: str) -> str:
    word = _word(text)
    return word[:1].upper() + word[1:]
