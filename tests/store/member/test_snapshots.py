"""Snapshots: taken beside running writes, loaded at a start, sent to a member that needs one; and what goes wrong."""

from typing import Any

import pytest

from kvbench.ops.store_errors import StoreError
from kvbench.store.member import step
from kvbench.store.member.codes import MemberError
from kvbench.store.member.member_records import CommandKind, File, OwnStage, Queue, Reader, ReceiveStage
from kvbench.store.member.snapshot_write import RETRY_NS
from kvbench.wire.etcd_methods import Method
from kvbench.wire.proto import messages as pb
from tests.store.member.runner import TICK_NS, Cluster, Member

SNAPSHOT = int(File.SNAPSHOT)


def write(cluster: Cluster, member: Member, count: int, first: int = 0, size: int = 300) -> None:
    for i in range(first, first + count):
        cluster.offer(member, Method.PUT, pb.PutRequest(key=b"%03d" % (i % 60), value=b"%d " % i + b"x" * size))
        if i % 10 == 9:
            cluster.settle()
    cluster.settle()


def contents(cluster: Cluster, member: Member) -> Any:
    request = pb.RangeRequest(key=b"\0", range_end=b"\0", serializable=True)
    return cluster.ask(member, Method.RANGE, request, pb.RangeResponse)


def snapshots(member: Member) -> list[int]:
    return sorted(number for file, number in member.disk.files if file == SNAPSHOT)


def same(cluster: Cluster) -> bool:
    found = [contents(cluster, member) for member in cluster.members]
    return all(each.kvs == found[0].kvs and each.header.revision == found[0].header.revision for each in found)


def test_every_so_many_entries_a_snapshot_replaces_the_log() -> None:
    cluster = Cluster(1, snapshots=100)
    member = cluster.leader()
    write(cluster, member, 450)
    core = member.alive
    assert core.statistics[0]["snapshots"] >= 3
    assert len(snapshots(member)) == 1
    assert core.log.state[0]["first_index"] > 100
    assert len([1 for file, _ in member.disk.files if file == File.SEGMENT]) < 4
    before = contents(cluster, member)
    member.crash()
    member.start()
    cluster.leader()
    assert member.alive.statistics[0]["snapshots_loaded"] == 1
    assert member.alive.statistics[0]["applied"] < 200
    assert contents(cluster, member).kvs == before.kvs
    assert cluster.put(member, b"more").header.revision == 452


def test_by_size_and_off() -> None:
    for policy, taken in ((-1, True), (0, False)):
        cluster = Cluster(1, snapshots=policy, snapshot_log_bytes=60_000)
        member = cluster.leader()
        write(cluster, member, 300)
        assert bool(snapshots(member)) is taken


def test_members_take_turns() -> None:
    """Their first snapshots come at a third, two thirds and all of the distance, each next one a whole one later."""
    cluster = Cluster(3, snapshots=90)
    leader = cluster.leader()
    found: dict[int, list[int]] = {member.position: [] for member in cluster.members}
    for i in range(300):
        cluster.put(leader, b"%d" % (i % 7))
        for member in cluster.members:
            newest = int(member.alive.state[0]["snapshot_index"])
            if newest and newest not in found[member.position]:
                found[member.position].append(newest)
    assert found == {0: [30, 120, 210, 300], 1: [60, 150, 240], 2: [90, 180, 270]}


def test_a_snapshot_is_written_no_faster_than_it_may_be() -> None:
    cluster = Cluster(1, snapshots=150, snapshot_bytes_s=1_000_000)
    member = cluster.leader()
    write(cluster, member, 149)
    begun = cluster.now
    while not snapshots(member):
        cluster.tick()
    written = int(member.alive.statistics[0]["snapshot_bytes"])
    assert written > 45_000
    assert (written - 2 * 4096) / 1_000_000 <= (cluster.now - begun) / 1e9 + 0.01 <= written / 1_000_000 + 0.04


def test_log_that_is_not_applied_yet_outlives_a_snapshot_that_is_ahead_of_it() -> None:
    """A member that restarts with much to apply gets the leader's snapshot while it still writes one of its own."""
    cluster = Cluster(3)
    leader, away = cluster.leader(), cluster.follower()
    for i in range(200):
        cluster.put(leader, b"%d" % (i % 3), b"x" * 1900)
    cluster.now += 2_000_000_000
    cluster.tick(2)
    away.crash()
    for i in range(90):
        cluster.put(leader, b"%d" % (i % 3), b"y" * 1900)
    compaction = pb.CompactionRequest(revision=int(leader.alive.store.state[0]["revision"]))
    cluster.ask(leader, Method.COMPACT, compaction, pb.CompactionResponse)
    leader.call(step.COMMAND, 1 << 30, int(CommandKind.SNAPSHOT))
    cluster.settle()
    away.settings = {"snapshots": 10, "snapshot_bytes_s": 1000}
    away.start()
    away.holding = {int(Queue.FILES)}  # reads of the log are slow for a moment
    for _ in range(30):
        cluster.tick()
        if away.alive.state[0]["receive_stage"] == ReceiveStage.VERIFYING:
            away.holding = set()
    assert away.alive.state[0]["failed"] == 0
    assert same(cluster)


def test_a_members_own_snapshot_that_is_done_late_does_not_replace_the_leaders() -> None:
    cluster = Cluster(3)
    leader, away = cluster.leader(), cluster.follower()
    cluster.put(leader, b"a")
    cluster.now += 2_000_000_000
    cluster.tick(2)
    away.crash()
    for _ in range(90):
        cluster.put(leader, b"b", b"x" * 1900)
    leader.call(step.COMMAND, 1 << 30, int(CommandKind.SNAPSHOT))
    cluster.settle()
    away.start()
    while away.alive.state[0]["applied"] == 0:
        away.call(step.ADVANCE)
        away.do_disk()
    away.holding = {int(Queue.FILES)}
    while away.alive.state[0]["receive_stage"] != ReceiveStage.VERIFYING:
        cluster.tick()
    away.holding = {int(Queue.SNAPSHOT)}
    away.call(step.COMMAND, 1 << 31, int(CommandKind.SNAPSHOT))
    while away.alive.state[0]["receive_stage"] != ReceiveStage.RENAMING:
        cluster.tick()
    assert away.alive.state[0]["own_stage"] == OwnStage.ENDING
    away.holding = set()
    cluster.tick(3)
    assert (int(away.alive.state[0]["failed"]), snapshots(away)) == (0, snapshots(leader))
    assert same(cluster)


def test_writes_go_on_while_a_snapshot_is_written_and_are_not_in_it() -> None:
    cluster = Cluster(1, snapshots=50)
    member = cluster.leader()
    member.holding.add(int(Queue.SNAPSHOT))
    write(cluster, member, 120)
    assert snapshots(member) == []
    before = contents(cluster, member)
    member.holding.clear()
    while not snapshots(member):
        member.call(step.ADVANCE)
        member.do_disk()
    assert 50 <= snapshots(member)[0] < 70
    member.crash()
    member.start()
    cluster.leader()
    assert contents(cluster, member).kvs == before.kvs


@pytest.mark.parametrize("away_ticks", [0, 20])
def test_a_member_that_needs_what_is_compacted_gets_the_snapshot(away_ticks: int) -> None:
    cluster = Cluster(3, snapshots=60)
    leader, away = cluster.leader(), cluster.follower()
    write(cluster, leader, 30)
    away.crash()
    write(cluster, leader, 500, 30)
    assert leader.alive.log.state[0]["first_index"] > 60
    cluster.tick(away_ticks)
    away.start()
    cluster.tick(60)
    assert away.alive.statistics[0]["snapshots_received"] == 1
    assert leader.alive.statistics[0]["snapshots_sent"] == 1
    assert same(cluster)
    write(cluster, away, 20, 530)
    cluster.tick(3)
    assert same(cluster)
    before = contents(cluster, away)
    away.crash()
    away.start()
    cluster.tick(30)
    assert contents(cluster, away).kvs == before.kvs
    assert same(cluster)


def test_a_member_that_dies_while_it_receives_or_loads_a_snapshot_gets_it_again() -> None:
    for frames in (5, 14, 23, 32, 50):
        cluster = Cluster(3, snapshots=60)
        leader, away = cluster.leader(), cluster.follower()
        away.crash()
        write(cluster, leader, 300)
        away.start()
        for _ in range(frames):
            step_once(cluster)
        away.crash()
        away.start()
        cluster.tick(80)
        assert same(cluster)


def step_once(cluster: Cluster) -> None:
    """A little of everything: one disk command a queue, one frame a pair, and a tick now and then."""
    for member in cluster.members:
        if member.core is not None:
            member.call(step.ADVANCE)
            member.do_disk()
    frames, cluster.in_flight = cluster.in_flight, []
    for sender, to, data in frames:
        if cluster[to].core is not None:
            cluster[to].call(step.DELIVER, sender, 0, data)
    cluster.now += 5_000_000
    for member in cluster.members:
        if member.core is not None:
            member.call(step.TICK)


def test_a_member_without_room_for_a_snapshot_does_not_keep_the_leader_from_taking_new_ones() -> None:
    cluster = Cluster(3, snapshots=60)
    leader, away = cluster.leader(), cluster.follower()
    away.crash()
    write(cluster, leader, 200)
    away.disk.too_large.add(int(File.FOREIGN_SNAPSHOT))
    away.start()
    for i in range(200, 400, 20):
        cluster.tick()
        write(cluster, leader, 20, i)
    assert snapshots(leader)[0] > 300 and leader.alive.log.state[0]["first_index"] > 200
    assert away.alive.statistics[0]["snapshots_received"] == 0
    away.disk.too_large.clear()
    cluster.tick(RETRY_NS // TICK_NS + 10)
    assert same(cluster)


def test_a_snapshot_that_arrives_damaged_is_not_taken() -> None:
    cluster = Cluster(3, snapshots=60)
    leader, away = cluster.leader(), cluster.follower()
    away.crash()
    write(cluster, leader, 300)
    index = snapshots(leader)[0]
    good = bytes(leader.disk.files[SNAPSHOT, index])
    leader.disk.files[SNAPSHOT, index][len(good) // 2] ^= 4
    away.start()
    cluster.tick(8)
    assert away.alive.statistics[0]["snapshots_received"] == 0
    assert away.alive.state[0]["failed"] == 0
    leader.disk.files[SNAPSHOT, index][:] = good
    cluster.tick(60)
    assert away.alive.statistics[0]["snapshots_received"] == 1
    assert same(cluster)


def test_a_damaged_snapshot_of_its_own_is_no_state_to_start_from() -> None:
    cluster = Cluster(1, snapshots=60)
    member = cluster.leader()
    write(cluster, member, 150)
    member.crash()
    index = snapshots(member)[0]
    content = member.disk.files[SNAPSHOT, index]
    content[len(content) // 2] ^= 4
    member.start()
    cluster.tick(3)
    state = member.alive.state[0]
    assert (state["failed"], state["failed_file"], state["failed_number"]) == (
        MemberError.SNAPSHOT_DAMAGED,
        SNAPSHOT,
        index,
    )


def test_without_space_a_snapshot_is_given_up_and_tried_again() -> None:
    cluster = Cluster(1, snapshots=60)
    member = cluster.leader()
    write(cluster, member, 50)
    member.disk.full = True
    write(cluster, member, 30, 50)
    assert member.alive.statistics[0]["snapshots_failed"] >= 1
    assert member.alive.state[0]["failed"] == 0
    assert snapshots(member) == []
    member.disk.full = False
    cluster.tick(1100)
    write(cluster, member, 10, 80)
    assert len(snapshots(member)) == 1


def command(cluster: Cluster, member: Member, kind: CommandKind, a: int = 0) -> Any:
    cluster.handles += 1
    code = member.call(step.COMMAND, cluster.handles, int(kind), argument=a)
    if code < 0:
        return code
    assert code == 0
    cluster.settle()
    return cluster.values.get(cluster.handles)


def test_a_snapshot_on_demand_holds_what_was_applied() -> None:
    cluster = Cluster(3)
    member = cluster.follower()
    write(cluster, member, 40)
    applied = int(member.alive.state[0]["applied"])
    code, index, size, revision = command(cluster, member, CommandKind.SNAPSHOT)[:4]
    assert (code, index, revision) == (0, applied, 41)
    assert len(member.disk.files[SNAPSHOT, index]) == size


def test_a_snapshot_on_demand_that_cannot_begin_is_not_waited_for_for_ever() -> None:
    """After one that found no room, none is tried for ten seconds."""
    cluster = Cluster(1, request_timeout_s=0.1)
    member = cluster.leader()
    cluster.put(member, b"a")
    member.disk.full = True
    assert command(cluster, member, CommandKind.SNAPSHOT)[0] == StoreError.NO_SPACE
    member.disk.full = False
    assert command(cluster, member, CommandKind.SNAPSHOT) is None
    cluster.tick(30)
    assert cluster.values[cluster.handles][0] == StoreError.TIMEOUT


def test_members_have_the_same_hash() -> None:
    cluster = Cluster(3, snapshots=60)
    leader, away = cluster.leader(), cluster.follower()
    away.crash()
    write(cluster, leader, 300)
    away.start()
    cluster.tick(60)
    found = {tuple(command(cluster, member, CommandKind.HASH_KV, 0)) for member in cluster.members}
    assert len(found) == 1
    assert next(iter(found))[3:] == (301, 301)
    assert command(cluster, leader, CommandKind.HASH_KV, 999)[0] < 0


def test_leadership_is_handed_over() -> None:
    cluster = Cluster(3)
    leader, other = cluster.leader(), cluster.follower()
    assert command(cluster, other, CommandKind.TRANSFER, leader.position) < 0
    assert command(cluster, leader, CommandKind.TRANSFER, 7) < 0
    cluster.put(leader, b"a")
    assert command(cluster, leader, CommandKind.TRANSFER, other.position)[0] == 0
    assert cluster.leader() is other
    assert cluster.put(leader, b"b").header.revision == 3


def test_leadership_that_is_not_taken_over_is_said_to_have_taken_too_long() -> None:
    cluster = Cluster(3)
    leader, other = cluster.leader(), cluster.follower()
    cluster.put(leader, b"a")
    cut = {(leader.position, other.position), (other.position, leader.position)}
    cluster.blocked.update(cut)
    assert command(cluster, leader, CommandKind.TRANSFER, other.position) is None
    cluster.tick(12)
    assert cluster.values[cluster.handles][0] == StoreError.TIMEOUT_LEADER_TRANSFER
    assert cluster.leader() is leader


def test_leadership_that_a_third_member_gets_is_not_waited_for_for_ever() -> None:
    cluster = Cluster(3)
    leader, other = cluster.leader(), cluster.follower()
    cluster.put(leader, b"a")
    for peer in range(3):
        if peer != leader.position:
            cluster.blocked.update({(leader.position, peer), (peer, leader.position)})
        cluster.blocked.add((peer, other.position))
    assert command(cluster, leader, CommandKind.TRANSFER, other.position) is None
    cluster.tick(700)
    assert leader.alive.raft.state[0]["role"] != 3
    assert cluster.values[cluster.handles][0] == StoreError.TIMEOUT_LEADER_TRANSFER


@pytest.mark.parametrize("policy", [-1, 0])
def test_a_log_with_many_terms_gets_a_snapshot_before_it_is_too_many_for_a_start(policy: int) -> None:
    """A member that starts again and again, each time in a new term; also where there are to be no snapshots."""
    cluster = Cluster(1, snapshots=policy, raft_runs=16, snapshot_log_bytes=1 << 30)
    member = cluster[0]
    for _ in range(40):
        member.crash()
        member.start()
        cluster.leader()
        cluster.tick()
    assert member.alive.state[0]["snapshot_index"] > 0 and member.alive.raft.state[0]["run_count"] <= 9
    assert cluster.put(member, b"a").header.revision == 2


def test_what_is_being_read_for_a_peer_when_the_core_forgets_its_terms_comes_by_a_snapshot() -> None:
    """The log still has the entries, but after so many changes of term nobody knows any more which of them count."""
    cluster = Cluster(3, snapshots=0, raft_runs=8)
    leader, away = cluster.leader(), cluster.follower()
    away.crash()
    for member in cluster.members:
        member.holding.add(int(Queue.SNAPSHOT))
    other = next(member for member in cluster.members if member is not leader and member is not away)
    for _ in range(3):
        for old, new in ((leader, other), (other, leader)):
            cluster.put(old, b"a")
            assert command(cluster, old, CommandKind.TRANSFER, new.position)[0] == 0
    for member in (leader, other):
        member.crash()
        member.start()  # with nothing in memory
    leader = cluster.leader()
    leader.holding.add(int(Queue.FILES))
    away.start()
    cluster.tick(2)
    assert leader.alive.state[0]["reader"] == Reader.PEER
    leader.holding.remove(int(Queue.SNAPSHOT))
    cluster.tick(2)
    assert leader.alive.raft.state[0]["base_index"] >= leader.alive.state[0]["reader_index"]
    assert leader.alive.log.state[0]["first_index"] == 1
    for member in cluster.members:
        member.holding.clear()
    cluster.tick(5)
    assert leader.alive.state[0]["failed"] == 0
    assert away.alive.statistics[0]["snapshots_received"] == 1
    assert same(cluster)


@pytest.mark.parametrize("places", [{"landmarks": 64}, {"segments": 8}])
def test_a_log_without_snapshots_gets_one_before_it_has_no_place_left(places: dict[str, int]) -> None:
    cluster = Cluster(1, snapshots=0, segment_bytes=1 << 13, **places)
    member = cluster.leader()
    write(cluster, member, 400)
    assert member.alive.statistics[0]["snapshots"] > 0
    assert cluster.put(member, b"a").header.revision == 402


@pytest.mark.parametrize("size", [1, 3])
def test_a_member_that_is_to_stop_hands_over_and_notes_what_was_acknowledged(size: int) -> None:
    cluster = Cluster(size)
    leader = cluster.leader()
    write(cluster, leader, 20)
    assert command(cluster, leader, CommandKind.STOP)[0] == 0
    core = leader.alive
    assert core.state[0]["mark_acknowledged"] >= core.raft.state[0]["commit"]
    assert size == 1 or core.raft.state[0]["role"] != 3
    assert leader.call(step.OFFER, 7, int(Method.PUT), pb.PutRequest(key=b"b").SerializeToString()) < 0
    leader.crash()
    leader.start()
    assert cluster.put(cluster.leader(), b"b").header.revision == 22
