"""The smallest history that proves a violation, and how it reads."""

import numpy as np
import numpy.typing as npt
from hypothesis import given, settings

from kvbench.check.findings import Verdict, Violation
from kvbench.check.linearizable import check_history
from kvbench.check.proof import name_of, smallest, text_of
from kvbench.ops.history import ABSENT, CAS, DELETE, HISTORY, OK, READ, REFUSED, UNKNOWN, WRITE
from tests.check.test_linearizable import histories, history, row
from tests.naive import linearizable as naive


@settings(max_examples=200, deadline=None, derandomize=True)
@given(histories())
def test_what_is_left_of_a_violation_is_still_one(operations: npt.NDArray[np.void]) -> None:
    for violation in check_history(operations).violations:
        proof = smallest(operations, violation)
        assert 0 < len(proof) <= len(operations)
        assert not naive.linearizable(proof, ABSENT)


def test_a_stale_read_among_many_operations_is_proved_by_three() -> None:
    rows = [row(10 * i, 10 * i + 5, WRITE, i + 1) for i in range(500)]
    rows += [row(10 * i + 6, 10 * i + 7, READ, i + 1) for i in range(500)]
    rows += [row(10 * i + 6, 10 * i + 8, CAS, 1000 + i, 2000, seen=REFUSED) for i in range(50)]
    operations = history(*rows, row(4006, 4007, READ, 7))
    (violation,) = check_history(operations).violations
    proof = smallest(operations, violation)
    assert [(int(one["act"]), int(one["value"])) for one in proof[[0, -1]]] == [(WRITE, 7), (READ, 7)]
    assert len(proof) == 3 and check_history(proof).verdict == Verdict.VIOLATED


def test_a_proof_reads_as_a_story() -> None:
    operations = np.array(
        [
            (1_000_000_000, 1_000_500_000, 4, 77, 0, 2, 0, WRITE, OK, 1, 0, 0),
            (1_001_000_000, 1_002_000_000, 4, 78, 77, 3, 0, CAS, OK, 2, 0, 0),
            (1_003_000_000, 1_004_000_000, 4, 77, 0, 3, 2, READ, OK, 3, 0, 0),
        ],
        HISTORY,
    )
    violation = Violation("key 4: a read found what had been replaced", (0, 1, 2))
    assert text_of(violation, smallest(operations, violation)).splitlines() == [
        "key 4: a read found what had been replaced",
        "",
        "    begun      ended      client  what",
        "    0.000000   0.000500   1       wrote A to key 4 (revision 2)",
        "    0.001000   0.002000   2       replaced A with B in key 4 (revision 3)",
        "    0.003000   0.004000   3       found A in key 4, written at revision 2 (revision 3)",
        "",
        "Times are seconds since the first operation began.",
    ]


def test_every_ending_has_its_words() -> None:
    operations = history(
        row(0, 0, WRITE, 5, seen=UNKNOWN), row(0, 1, CAS, 6, 7, REFUSED), row(0, 1, DELETE), row(2, 3, READ, ABSENT)
    )
    said = text_of(Violation("", ()), operations)
    assert "wrote A to key 0 (outcome unknown: no response)" in said
    assert "failed to replace B with C in key 0" in said
    assert "deleted key 0" in said and "found nothing in key 0" in said


def test_values_have_names_however_many_there_are() -> None:
    assert [name_of(number) for number in (0, 25, 26, 27, 701, 702)] == ["A", "Z", "AA", "AB", "ZZ", "AAA"]
