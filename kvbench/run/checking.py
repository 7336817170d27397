"""``check = true``: once the load is over, was anything lost or wrong? See docs/checking.md."""

import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import numpy as np
import numpy.typing as npt

from kvbench.check.branches import Restore, split_branches
from kvbench.check.events import check_events, check_notifications
from kvbench.check.findings import Verdict, Violation
from kvbench.check.leases import GRACE_NS, check_leases
from kvbench.check.promises import Judgement
from kvbench.check.proof import smallest, text_of
from kvbench.check.restores import count_deleted, judge_branches
from kvbench.load.engine import FastEngine
from kvbench.load.history import LEASES, cost_ns
from kvbench.load.interface import EngineError, LoadEngine
from kvbench.load.keys import new_keyspace, write_key
from kvbench.load.plan import Operation, Phase, Plan
from kvbench.maintenance.journal import Journal
from kvbench.measure import machine
from kvbench.ops.history import CAS, DELETE, EVENT, FAILED, WRITE
from kvbench.ops.kinds import Kind
from kvbench.run.deletions import deletion_rows, session_deletion_rows
from kvbench.run.last_look import LastLook, run_phase
from kvbench.run.request import Display, ExitCode, RunFailure
from kvbench.run.stop_rules import StopRule
from kvbench.targets.spec import TargetSpec

PROOF = "check.txt"
"""In the run's folder: what proves a violation, or what could not be decided."""
PROOFS_MAX = 3
SETTLE_S = 10.0
"""Patience with events that watches have not had yet."""
QUIET = Phase(
    "settle", duration_s=0.1, arrival="constant", rates_ops_s=(100.0,), operations=(Operation(Kind.GET, 1.0),)
)
TTL_AWAITED_S = 10.0
"""Longest time to live of leases that are watched running out."""
BYTES_PER_RECORD = 400
"""Memory that the check takes: 210 on etcd and 320 on ZooKeeper, measured with 2,000,000, and the history itself."""
NOTHING = Judgement(0, 0, np.zeros(0, np.int64), [])

History = npt.NDArray[np.void]


@dataclass(frozen=True)
class Checked:
    """What a summary says under ``check``."""

    verdict: str
    """"ok", "violated" or "unknown"."""
    sentence: str
    operations: int
    events: int
    """Events of watches."""
    keys: int
    """Keys that were read back."""
    lost_keys: int
    """Keys that do not hold what was written to them last."""
    members_equal: bool | None
    """None: there is only one, or it could not be found out."""
    duration_s: float
    history_bytes: int
    history_cpu_ns_per_operation: float
    violations: tuple[str, ...] = ()
    undecided: tuple[str, ...] = ()
    not_checked: tuple[str, ...] = ()
    """What of the workload no check looked at."""
    rolled_back_writes: int = 0
    """Acknowledged after a backup, and discarded by restoring it."""
    deleted_keys: int = 0
    """Keys of the load that a ``delete-all`` step deleted and no restore brought back."""


class RunCheck:
    """The end of a checked run, with its engine and its servers still up."""

    def __init__(
        self,
        engine: LoadEngine,
        plan: Plan,
        spec: TargetSpec,
        addresses: list[str],
        label: str,
        display: Display,
        stop_rules: Sequence[StopRule] = (),
    ) -> None:
        """``addresses``: of every member. ``label``: the target, for people."""
        self.engine = with_history(engine)
        self.plan = plan
        self.spec = spec
        self.undecided: list[str] = []
        self.not_checked: list[str] = []
        self.last = LastLook(plan, spec, list(addresses), label, display, self.undecided, stop_rules)

    def carry_out(self, folder: Path, journal: Journal) -> Checked:
        """Read everything back, and check it all. Writes PROOF to ``folder`` unless all is well."""
        history = self.engine.history
        restores = journal.restores
        if self.plan.watchers:
            self.settle(restores)
        rows, leases = self.without_leases(history.rows())
        if len(leases) and self.spec.store_kind.leases_are_sessions:
            leases = np.concatenate([leases, *map(session_deletion_rows, journal.deletions)])
        keys = np.unique(rows["key"][np.isin(rows["act"], (WRITE, CAS, DELETE)) & (rows["seen"] != FAILED)])
        looks: list[History] = []
        if len(keys):
            looks = self.last.at_keys(keys)
            rows = np.concatenate([rows, *deletion_rows(journal.deletions, self.plan, keys), *looks])
        if history.lost or history.overrun:
            missing = history.lost + history.overrun
            self.undecided.append(f"{missing:,} operations are not in the history: reduce the load or its duration")
        start = time.monotonic()
        listed, judgement = self.listed(), NOTHING
        if self.has_memory(len(rows)):
            judgement = judge_branches(rows, self.spec.kind, listed, restores)
            if len(judgement.lost_keys):
                # A member that answered a read wrongly, or lagged behind, may hold what it should.
                again = self.last.at_keys(judgement.lost_keys)
                looks += again
                rows = np.concatenate([rows, *again])
                judgement = judge_branches(rows, self.spec.kind, listed, restores)
        is_equal = self.last.at_members(looks)
        proofs = [(each, rows) for each in judgement.violations]
        proofs += [(each, leases) for each in check_leases(leases, int(1e9 * self.ttl_s()), restores)]
        spent = time.monotonic() - start
        # Members that differ explain most of what else is wrong.
        violations = [self.last.differing] if self.last.differing else []
        violations += [violation.what for violation, _ in proofs]
        recorded = max(history.records, 1)
        cost_ns(self.engine.shares[0].loop)  # so that the next one finds its memory in the cache, as a load thread does
        cost = cost_ns(self.engine.shares[0].loop) + history.cpu_ns / recorded
        verdict = Verdict.VIOLATED if violations else Verdict.UNKNOWN if self.undecided else Verdict.OK
        found = Checked(
            verdict=verdict.name.lower(),
            sentence="",
            operations=judgement.operations + len(leases),
            events=judgement.events,
            keys=len(keys),
            lost_keys=len(judgement.lost_keys),
            members_equal=is_equal,
            duration_s=spent,
            history_bytes=history.bytes,
            history_cpu_ns_per_operation=cost,
            violations=tuple(violations),
            undecided=tuple(self.undecided),
            not_checked=tuple(self.not_checked),
            rolled_back_writes=judgement.rolled_back_writes,
            deleted_keys=count_deleted(rows, restores),
        )
        if verdict != Verdict.OK:
            text = self.proof(found, proofs)
            (folder / PROOF).write_text(text, encoding="utf-8")
        return replace(found, sentence=sentence_of(found))

    def without_leases(self, rows: History) -> tuple[History, History]:
        """The history without what was done with leases, and that, with a last look at them."""
        are_leases = rows["key"] <= -LEASES
        if not are_leases.any():
            return rows, rows[:0]
        leases, rows = rows[are_leases], rows[~are_leases]
        ttl_s, numbers = self.ttl_s(), np.unique(leases["key"])
        looks = [self.last.at_leases(numbers, 0.0)]
        if ttl_s <= TTL_AWAITED_S:
            looks.append(self.last.at_leases(numbers, ttl_s + GRACE_NS / 1e9 + 1.0))
        if not self.spec.store_kind.leases_are_sessions:
            # A lease takes the keys along that were written under it.
            theirs = np.unique(rows["key"][(rows["act"] == WRITE) & (rows["expected"] != 0)])
            if len(theirs):
                self.not_checked.append(f"{len(theirs):,} keys deleted with their leases")
                rows = rows[~np.isin(rows["key"], theirs)]
        return rows, np.concatenate([leases, *looks])

    def ttl_s(self) -> float:
        """The time to live of leases, the shortest; ZooKeeper may grant less than was asked for."""
        asked = [float(each.ttl_s) for each in self.operations() if each.kind == Kind.LEASE_GRANT]
        for share in self.engine.shares if self.spec.store_kind.leases_are_sessions else ():
            granted = share.state.zookeeper.sessions["timeout_ms"]
            asked += (granted[granted > 0] / 1e3).tolist()
        return min(asked, default=0.0)

    def operations(self) -> list[Operation]:
        """Of all phases."""
        mixes = (self.plan.operations, *(phase.operations for phase in self.plan.phases))
        return [operation for mix in mixes for operation in mix]

    def listed(self) -> int | None:
        """How many keys the directories have that ranges find; None: ranges are over something else."""
        fanout = self.plan.keys.fanout
        ranges = [operation for operation in self.operations() if operation.kind == Kind.RANGE]
        if self.spec.store_kind.hierarchical or not ranges:
            return fanout
        if fanout and all(operation.limit == 0 or operation.limit >= fanout for operation in ranges):
            return fanout
        self.not_checked.append("range results, because the ranges do not cover whole directories (keys.fanout)")
        return None

    def proof(self, found: Checked, proofs: list[tuple[Violation, History]]) -> str:
        """What PROOF says: the first violations with the operations that prove them, and all others in a line each."""
        texts = [text_of(each, smallest(rows, each)) for each, rows in proofs[:PROOFS_MAX]]
        shown = {each.what for each, _ in proofs[:PROOFS_MAX]}
        others = [what for what in dict.fromkeys([*found.violations, *found.undecided]) if what not in shown]
        parts = [sentence_of(found), *texts]
        numbers = [int(rows["key"][row]) for each, rows in proofs[:1] for row in each.rows]
        for number in [number for number in numbers if number >= 0][:1]:
            parts.insert(1, f'Keys are numbered: key {number} is "{key_text(self.plan, number)}".')
        if others:
            parts.append("\n".join(["Also:", *others] if texts else others))
        return "\n\n".join(parts) + "\n"

    def has_memory(self, records: int) -> bool:
        """Whether there is enough to check so many records."""
        needed, free = records * BYTES_PER_RECORD, machine.memory().available_bytes
        if needed > free:
            self.undecided.append(
                f"the check of {records:,} operations needs {needed / (1 << 30):.1f} GiB of memory, but only"
                f" {free / (1 << 30):.1f} GiB are free: reduce the load or its duration"
            )
        return needed <= free

    def settle(self, restores: list[Restore]) -> None:
        """Let watches tell what they still have to, for a while."""
        deadline = time.monotonic() + SETTLE_S
        check = check_events if self.spec.store_kind.watches_carry_revisions else check_notifications
        events = -1
        while time.monotonic() < deadline:
            run_phase(self.engine, QUIET)
            rows = self.engine.history.rows()
            rows = rows[split_branches(rows, restores)[-1]]
            before, events = events, int((rows["act"] == EVENT).sum())
            if events == before and not check(rows):
                return


def key_text(plan: Plan, number: int) -> str:
    """The key of a number, without the full stops that fill it up."""
    payload = np.zeros(plan.keys.size_bytes, np.uint8)
    write_key(new_keyspace(plan.keys, plan.seed), number, payload, 0)
    return payload.tobytes().decode("ascii").rstrip(".")


def sentence_of(found: Checked) -> str:
    """What came of it, in a sentence."""
    checked = f"{found.operations:,} operations checked in {found.duration_s:.1f} s"
    if found.verdict == "ok":
        cost = f"{found.history_bytes / 1e6:,.1f} MB, and {found.history_cpu_ns_per_operation:,.0f} ns of CPU time each"
        left_out = f"; not checked: {', '.join(found.not_checked)}" if found.not_checked else ""
        verdict = nothing_lost(found.rolled_back_writes, found.deleted_keys)
        return f"{verdict}: {checked} (recording their history took {cost}){left_out}"
    if found.verdict == "unknown":
        return f"unknown: {found.undecided[0]}"
    if found.lost_keys:
        several = "s do" if found.lost_keys > 1 else " does"
        return f"LOST: {found.lost_keys:,} key{several} not hold what was written last; {checked}"
    return f"WRONG: {found.violations[0]}; {checked}"


def nothing_lost(rolled_back_writes: int, deleted_keys: int) -> str:
    """The verdict of a check that passed, with what maintenance discarded on purpose."""
    intended = {"writes that the restore rolled back": rolled_back_writes, "keys of delete-all": deleted_keys}
    losses = " and ".join(f"the {count:,} {what}" for what, count in intended.items() if count)
    return f"nothing lost except {losses}" if losses else "nothing lost"


def failure_of(found: Checked, label: str, folder: Path) -> RunFailure | None:
    """Why a run whose check is no pass does not count."""
    if found.verdict == "ok":
        return None
    code = ExitCode.INVALID_RUN if found.verdict == "violated" else ExitCode.INCONCLUSIVE
    return RunFailure(code, f"{label}: {found.sentence}", f"see {folder / PROOF}")


def with_history(engine: LoadEngine) -> FastEngine:
    """The engine, if it is the one that records a history. Raises EngineError otherwise."""
    if not isinstance(engine, FastEngine):
        raise EngineError("check = true needs the fast engine, which records a history: use --engine fast")
    return engine


def keep_history(engine: LoadEngine, folder: Path) -> None:
    """A history that is too long for memory goes to ``folder``."""
    with_history(engine).history.folder = folder
