"""The fixture ``kvbench_gate``, which pytest finds by itself: a gate as one of your tests.

Imports next to nothing, since every pytest where kvbench is installed loads it.
"""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import pytest

Gate = Callable[..., dict[str, Any]]


@pytest.fixture
def kvbench_gate(tmp_path: Path) -> Gate:
    """Call it as `kvbench gate`, with its options as arguments. The test fails if the candidate is worse, fails more
    requests or does not recover. Other unclear verdicts skip it. Returns what `kvbench gate --json` prints.
    """

    def gate(
        workload: str | None = None, *, baseline: str | Path | None = None, candidate: str | Path | None = None,
        fail: str | Sequence[str] = (), settings: Sequence[str] = (), max_pairs: int | None = None,
        budget: str | None = None, seconds: int | None = None, whole_runs: bool | None = None, out: Path | None = None,
        seed: int | None = None, inconclusive: str | None = None,
    ) -> dict[str, Any]:  # fmt: skip
        """One gate."""
        from kvbench.cli.failures import explain
        from kvbench.cli.gate_options import GateOptions, settled
        from kvbench.cli.gating import judge
        from kvbench.gate import reports
        from kvbench.gate.verdict import shows_failures

        limits = (fail,) if isinstance(fail, str) else tuple(fail)
        command = ["kvbench", "gate", *([workload] if workload else []), f"--baseline={baseline}"]
        command += [f"--candidate={candidate}", *(f"--fail={limit}" for limit in limits)]
        try:
            options = settled(
                GateOptions(
                    workload=workload,
                    baseline=None if baseline is None else str(baseline),
                    candidate=None if candidate is None else str(candidate),
                    fail=limits,
                    settings=tuple(settings),
                    max_pairs=max_pairs,
                    budget=budget,
                    seconds=seconds,
                    whole_runs=whole_runs,
                    out=out,
                    seed=seed,
                    inconclusive=inconclusive,
                    yes=True,
                )
            )
            result = judge(options, command, lambda name: _new_folder(tmp_path, name))
        except Exception as error:
            code = explain(error, command)
            pytest.fail(f"no verdict: {error} (exit code {code} of kvbench gate)", pytrace=False)
        said = "\n".join(reports.lines(result))
        if result.verdict == "regressed" or shows_failures(result.findings):
            pytest.fail(said, pytrace=False)
        if result.verdict == "inconclusive" and options.inconclusive == "fail":
            pytest.skip(said)
        return reports.as_document(result)

    return gate


def _new_folder(parent: Path, name: str) -> Path:
    """One for each gate of a test."""
    return parent / f"{name}-{len(list(parent.glob(f'{name}-*'))) + 1}"
