"""A run of one seed from beginning to verdict."""

from dataclasses import dataclass, field
from typing import cast

import numpy as np

from kvbench.check.linearizable import check_history
from kvbench.check.revisions import check_revisions
from kvbench.check.watches import check_watches
from kvbench.jit.records import Table, new_table
from kvbench.ops.history import ABSENT, OK, READ, HistoryRow
from kvbench.store.keyspace.hash_kv import hash_begin, hash_some
from kvbench.store.keyspace.reads import read
from kvbench.store.member.state import MemberState, new_member
from kvbench.store.sim import events
from kvbench.store.sim.sim_records import Failure, Met, new_world
from kvbench.store.sim.starting import config_of, start_member
from kvbench.wire import etcd_methods
from kvbench.wire.proto import messages


@dataclass(frozen=True)
class Outcome:
    """What came of a seed."""

    seed: int
    trace: int
    """Hash of all that happened."""
    events: int
    met: dict[str, int]
    """How often each of ``Met`` was met."""
    operations: int
    faults: list[str] = field(default_factory=list)
    """What the run proved wrong, a sentence each; none: nothing."""

    def __str__(self) -> str:
        return f"seed {self.seed}: " + ("; ".join(self.faults) or f"{self.operations} operations, nothing wrong")


class Simulator:
    """Runs seeds, one after the other, in the same memory."""

    def __init__(self) -> None:
        self.world = new_world()
        self.members: list[MemberState] = []

    def run(self, seed: int) -> Outcome:
        """Run a seed to its end."""
        world = self.world
        tables = (world.state, world.members, world.clients, world.files, world.history, world.answers, world.watching)
        for array in (*tables, world.committed):
            array[:] = np.zeros(1, array.dtype)
        events.begin(world, seed)
        members = int(world.state[0]["options"]["members"])
        self.members = [new_member(config_of(world, who)) for who in range(members)]
        faults = self.let_happen()
        if not faults:
            history = self.complete_history()
            faults = self.look_at_members() + self.end_watches() + judge(history) + self.judge_watches(history)
        state = world.state[0]
        met = {kind.name: int(state["met"][kind]) for kind in Met}
        return Outcome(seed, int(state["trace"]), int(state["events"]), met, int(state["operations"]), faults)

    def let_happen(self) -> list[str]:
        """The run itself; members start here whenever the loop asks for it."""
        world, state = self.world, self.world.state[0]
        while True:
            spare = [self.members[0]] * (5 - len(self.members))
            found = events.run(world, *self.members, *spare)
            if found == events.DONE:
                return []
            who = int(state["failure_member"])
            if found == events.FAILED:
                failure = Failure(int(state["failure"]))
                return [f"{failure.name}, member {who} at {int(state['now_ns']) / 1e9:.3f} s"]
            damage = start_member(world, self.members, who)
            if damage is not None and state["damaged"] != who:
                return [f"RECOVERY_REFUSED, member {who}: {damage}"]

    def look_at_members(self) -> list[str]:
        """Members that are up must have applied the same entries, hold the same, and none of what expired."""
        faults, seen = [], {}
        for who, member in enumerate(self.members):
            if self.world.members[who]["up"] == 0:
                continue
            hash_begin(member.store, 0)
            while hash_some(member.store, 1 << 20) == 1:
                pass
            store = member.store.state[0]
            content = int(member.state[0]["applied"]), int(store["revision"]), int(store["hash"])
            seen[who] = content
            if int(store["leases"]) > 0:
                faults.append(f"LEASE_KEPT, member {who} still has {int(store['leases'])} leases")
        if len(set(seen.values())) > 1:
            faults.append(f"CONTENTS_DIFFER: applied, revision, hash by member: {seen}")
        return faults

    def end_watches(self) -> list[str]:
        """The quiet world has told each watching client all that its member has applied."""
        world, faults = self.world, []
        for one in range(int(world.state[0]["options"]["watchers"])):
            client = world.watching[one]
            who, span = int(client["member"]), int(client["span"])
            own = world.members[who]
            if who < 0 or own["up"] == 0 or own["incarnation"] != client["incarnation"] or client["taken"] >= 0:
                faults.append(f"WATCH_WRONG, client {one} has no watch that is at rest")
                continue
            revision = int(self.members[who].store.state[0]["revision"])
            world.spans[span]["end"] = max(int(world.spans[span]["end"]), revision)
        return faults

    def judge_watches(self, history: Table[HistoryRow]) -> list[str]:
        """What the watching clients prove wrong."""
        world, state = self.world, self.world.state[0]
        spans, watched = world.spans[: int(state["spans"])], world.watched[: int(state["watched"])]
        return [violation.what for violation in check_watches(history, spans, watched)][:5]

    def final_read(self, member: MemberState, key: int) -> tuple[int, int]:
        """(value, mod revision) of a register as a member holds it at the end."""
        request = messages.RangeRequest(key=b"k%02d" % key).SerializeToString()
        out = np.zeros(1 << 12, np.uint8)
        buf = np.frombuffer(request, np.uint8).copy()
        size = read(member.store, etcd_methods.RANGE, buf, 0, len(buf), out, 0, len(out))
        if size < 0:
            raise AssertionError(f"a read of one key was refused with {size}")
        response = messages.RangeResponse.FromString(out[:size].tobytes())
        if not response.kvs:
            return ABSENT, 0
        return int.from_bytes(response.kvs[0].value[:8], "little"), response.kvs[0].mod_revision

    def complete_history(self) -> Table[HistoryRow]:
        """The clients' history with a read of every register from every member at the end."""
        world, state = self.world, self.world.state[0]
        rows = [world.history[: int(state["operations"])]]
        now = int(state["now_ns"]) + 1
        for who, member in enumerate(self.members):
            if world.members[who]["up"] == 0:
                continue
            for key in range(int(state["options"]["keys"])):
                row = new_table(HistoryRow, 1)
                row["invoked"], row["returned"], row["key"], row["act"], row["seen"] = now, now + 1, key, READ, OK
                row["value"], row["found_revision"] = self.final_read(member, key)
                row["revision"], row["member"] = member.store.state[0]["revision"], who
                rows.append(row)
        return cast(Table[HistoryRow], np.concatenate(rows))


def judge(history: Table[HistoryRow]) -> list[str]:
    """What a history proves wrong: by the store's own order, and by the search for any order."""
    by_revision = check_revisions(history)
    by_value, undecided = check_history(history, configurations=1 << 16)
    return [
        *(violation.what for violation in by_revision[:5]),
        *(violation.what for violation in by_value[:5]),
        *(f"key {key}: the search for an order met its limit" for key in undecided),
    ]
