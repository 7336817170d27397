"""What a checked run says, and what becomes of its exit code."""

from dataclasses import replace
from pathlib import Path

import pytest

from kvbench.run.checking import Checked, failure_of, sentence_of
from kvbench.run.interleave import FailedRun, RunOutcome
from kvbench.run.request import ExitCode, RunFailure

RIGHT = Checked(
    verdict="ok", sentence="", operations=1_203_882, events=0, keys=10, lost_keys=0, members_equal=None,
    duration_s=1.94, history_bytes=96_300_000, history_cpu_ns_per_operation=61.6,
)  # fmt: skip
CHECKED = "1,203,882 operations checked in 1.9 s"
COST = "(recording their history took 96.3 MB, and 62 ns of CPU time each)"


@pytest.mark.parametrize(
    ("found", "said", "code"),
    [
        (RIGHT, f"nothing lost: {CHECKED} {COST}", None),
        (
            replace(RIGHT, verdict="violated", lost_keys=1, violations=("key 7: …",)),
            f"LOST: 1 key does not hold what was written last; {CHECKED}",
            ExitCode.INVALID_RUN,
        ),
        (
            replace(RIGHT, verdict="violated", lost_keys=1200, violations=("key 7: …",)),
            f"LOST: 1,200 keys do not hold what was written last; {CHECKED}",
            ExitCode.INVALID_RUN,
        ),
        (
            replace(RIGHT, verdict="violated", violations=("key 7: a read was wrong", "more")),
            f"WRONG: key 7: a read was wrong; {CHECKED}",
            ExitCode.INVALID_RUN,
        ),
        (
            replace(RIGHT, verdict="unknown", undecided=("5 operations are not in the history",)),
            "unknown: 5 operations are not in the history",
            ExitCode.INCONCLUSIVE,
        ),
    ],
)
def test_every_verdict_has_a_sentence_and_an_exit_code(found: Checked, said: str, code: ExitCode | None) -> None:
    assert sentence_of(found) == said
    failure = failure_of(replace(found, sentence=said), "etcd", Path("out"))
    assert (failure.code if failure else None) == code
    assert failure is None or (failure.what, failure.remedy) == (f"etcd: {said}", "see out/check.txt")


def test_of_several_runs_the_worst_one_gives_the_exit_code() -> None:
    codes = [ExitCode.INCONCLUSIVE, ExitCode.INVALID_RUN, ExitCode.TARGET_FAILED]
    failed = [FailedRun("etcd", number, RunFailure(code, "")) for number, code in enumerate(codes, 1)]
    for count, worst in enumerate(codes, 1):
        assert RunOutcome(None, tuple(failed[:count])).exit_code == worst
    assert RunOutcome(None).exit_code == ExitCode.OK
