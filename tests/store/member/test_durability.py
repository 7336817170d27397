"""What is acknowledged, and when; what is left of it after a power loss; what a failing disk does."""

from typing import Any

import numpy as np
import pytest

from kvbench.ops.store_errors import StoreError
from kvbench.rt.codes import NODE
from kvbench.store.log.damage import Damage
from kvbench.store.member import step
from kvbench.store.member.codes import MemberError
from kvbench.store.member.member_records import CommandKind, File, Queue
from kvbench.wire.etcd_methods import Method
from kvbench.wire.proto import messages as pb
from tests.store.member.runner import MARK, Cluster, Member

LOG = int(Queue.LOG)


def offer_put(cluster: Cluster, member: Member, key: bytes) -> int:
    return cluster.offer(member, Method.PUT, pb.PutRequest(key=key, value=b"v"))


def test_codes_stay_in_their_range() -> None:
    assert all(code in NODE for code in MemberError)


def test_a_write_is_acknowledged_after_its_sync_and_not_before() -> None:
    cluster = Cluster(1)
    member = cluster.leader()
    member.holding.add(LOG)
    handle = offer_put(cluster, member, b"a")
    cluster.settle()
    assert cluster.answer(handle, pb.PutResponse) is None
    assert cluster.get(member, b"a", serializable=True) == b""
    member.holding.clear()
    cluster.settle()
    assert cluster.answer(handle, pb.PutResponse).header.revision == 2
    assert cluster.get(member, b"a", serializable=True) == b"v"


def test_writes_that_come_during_a_sync_share_the_next_one() -> None:
    cluster = Cluster(1)
    member = cluster.leader()
    before = member.disk.syncs
    member.holding.add(LOG)
    handles = []
    for i in range(20):
        handles.append(offer_put(cluster, member, b"%d" % i))
        cluster.settle()
    assert len(member.queues[LOG]) == 1
    member.holding.clear()
    cluster.settle()
    assert member.disk.syncs - before == 2
    revisions = [cluster.answer(handle, pb.PutResponse).header.revision for handle in handles]
    assert revisions == list(range(2, 22))


@pytest.mark.parametrize("held", [0, 1, 2])
def test_a_power_loss_takes_nothing_that_was_acknowledged(held: int) -> None:
    cluster = Cluster(1)
    member = cluster.leader()
    for i in range(5):
        assert cluster.put(member, b"kept%d" % i).header.revision == 2 + i
    if held:
        member.holding.add(LOG)
    lost = [offer_put(cluster, member, b"lost%d" % i) for i in range(held)]
    cluster.settle()
    member.crash()
    member.holding.clear()
    member.start()
    cluster.leader()
    assert [cluster.get(member, b"kept%d" % i) for i in range(5)] == [b"v"] * 5
    assert [cluster.answer(handle, pb.PutResponse) for handle in lost] == [None] * held
    assert [cluster.get(member, b"lost%d" % i) for i in range(held)] == [b""] * held
    assert cluster.put(member, b"more").header.revision == 7


def test_three_members_acknowledge_once_two_of_them_are_durable() -> None:
    cluster = Cluster(3)
    leader = cluster.leader()
    others = [member for member in cluster.members if member is not leader]
    for member in cluster.members:
        member.holding.add(LOG)
    handle = offer_put(cluster, leader, b"a")
    cluster.settle()
    assert cluster.answer(handle, pb.PutResponse) is None
    others[0].holding.clear()
    cluster.settle()
    assert cluster.answer(handle, pb.PutResponse) is None
    others[1].holding.clear()
    cluster.settle()
    assert cluster.answer(handle, pb.PutResponse).header.revision == 2  # the leader's own disk still waits
    for member in others:
        member.crash()
        member.start()
    leader.crash()
    leader.holding.clear()
    leader.start()
    assert cluster.get(cluster.leader(), b"a") == b"v"


def cut_off(cluster: Cluster, member: Member) -> None:
    """No frame goes between a member and the others."""
    for other in cluster.members:
        if other is not member:
            cluster.blocked |= {(member.position, other.position), (other.position, member.position)}


def test_entries_that_were_replaced_do_not_come_back_when_the_disk_loses_what_replaced_them() -> None:
    cluster = Cluster(3)
    loser = cluster.leader()
    cut_off(cluster, loser)
    for i in range(3):
        offer_put(cluster, loser, b"never committed %d" % i)
    cluster.settle()
    end = int(loser.alive.log.state[0]["position"])
    loser_term = int(loser.alive.raft.state[0]["term"])
    while int((leader := cluster.leader()).alive.raft.state[0]["term"]) == loser_term:
        cluster.tick()
    assert cluster.put(leader, b"committed").header.revision == 2
    cluster.blocked.clear()
    cluster.tick(5)
    cluster.now += 2_000_000_000  # it notes once a second what is committed
    cluster.tick(5)
    assert cluster.get(loser, b"committed", serializable=True) == b"v"
    cut_off(cluster, loser)
    loser.crash()
    content = loser.disk.files[int(File.SEGMENT), 1]
    content[end:] = bytes(len(content) - end)  # exactly at a record's end
    loser.start()
    assert loser.replayed is not None and loser.replayed.behind_until > 0
    for i in range(3):
        cluster.put(leader, b"meanwhile %d" % i)
    cluster.blocked.clear()
    for other in cluster.members:
        if other is not loser:
            other.call(step.CONNECTED, loser.position)
            loser.call(step.CONNECTED, other.position)
    cluster.tick(10)
    assert loser.alive.state[0]["failed"] == 0
    assert cluster.get(loser, b"committed") == b"v"
    assert [cluster.get(loser, b"never committed %d" % i) for i in range(3)] == [b""] * 3
    assert loser.alive.store.state[0]["revision"] == leader.alive.store.state[0]["revision"] == 5


def test_a_member_that_lost_what_it_acknowledged_to_a_leader_does_not_vote_before_it_has_all_of_it_again() -> None:
    """Also of entries of which it had not yet heard that they are committed."""
    cluster = Cluster(3)
    leader, member = cluster.leader(), cluster.follower()
    end = int(member.alive.log.state[0]["position"])
    cluster.blocked |= {(member.position, leader.position)}  # its acknowledgements are lost
    third = next(other for other in cluster.members if other is not leader and other is not member)
    cluster.blocked |= {(leader.position, third.position)}
    for i in range(4):
        offer_put(cluster, leader, b"%d" % i)
    cluster.settle()
    last = int(member.alive.log.state[0]["last_index"])
    assert member.alive.raft.state[0]["commit"] == last - 4
    member.call(step.COMMAND, 0, int(CommandKind.STOP))  # notes where its log ends
    cluster.settle()
    member.crash()
    content = member.disk.files[int(File.SEGMENT), 1]
    content[end:] = bytes(len(content) - end)
    member.start()
    assert member.replayed is not None and member.replayed.behind_until == last


def test_a_vote_leaves_when_it_is_durable() -> None:
    cluster = Cluster(3)
    leader = cluster.leader()
    others = [member for member in cluster.members if member is not leader]
    leader.crash()
    for member in others:
        member.holding.add(LOG)
    cluster.tick(60)
    assert all(member.alive.raft.state[0]["leader"] == -1 for member in others)
    for member in others:
        member.holding.clear()
    assert cluster.leader() in others


def test_every_start_has_a_number_of_its_own_before_anything_is_said() -> None:
    cluster = Cluster(3)
    member = cluster.follower()
    boot = int(member.alive.state[0]["boot"])
    member.crash()
    member.holding.add(LOG)
    member.start()
    sent = int(member.alive.statistics[0]["messages_sent"])
    cluster.tick(50)
    assert member.alive.statistics[0]["messages_sent"] == sent
    member.crash()
    member.holding.clear()
    member.start()
    cluster.settle()
    assert member.alive.state[0]["boot"] == boot + 1  # the start between left no trace
    member.crash()
    member.start()
    assert member.alive.state[0]["boot"] == boot + 2


def test_a_start_that_left_no_trace_leaves_no_answer_for_the_next_ones_clients() -> None:
    """Both have the same number, so their first requests would too: the first one's must not be on its way."""
    cluster = Cluster(3)
    leader, member = cluster.leader(), cluster.follower()
    member.crash()
    member.holding.add(LOG)
    member.start()
    cluster.tick()  # it hears of the leader
    assert member.alive.raft.state[0]["leader"] == leader.position
    for other in cluster.members:
        other.holding.add(LOG)
    request = pb.PutRequest(key=b"old").SerializeToString()
    member.call(step.OFFER, 1 << 30, int(Method.PUT), request)
    cluster.settle()
    member.crash()
    member.holding.clear()
    member.start()
    cluster.tick()
    handle = offer_put(cluster, member, b"new")
    for other in cluster.members:
        other.holding.clear()
    cluster.tick(3)
    assert cluster.answer(handle, pb.PutResponse).header.revision == 2
    assert cluster.get(leader, b"new") == b"v"


def test_without_fsync_nothing_is_synced_and_all_else_is_the_same() -> None:
    cluster = Cluster(1, fsync=False)
    member = cluster.leader()
    assert cluster.put(member, b"a").header.revision == 2
    assert member.disk.syncs == 0
    assert cluster.get(member, b"a") == b"v"


@pytest.mark.parametrize("broken", [File.SEGMENT, File.MARK])
def test_a_member_whose_disk_fails_stops_for_good(broken: File) -> None:
    cluster = Cluster(1)
    member = cluster.leader()
    member.disk.broken.add(broken)
    handle = offer_put(cluster, member, b"a")
    cluster.tick(120)
    state = member.alive.state[0]
    assert (state["failed"], state["failed_file"], state["failed_errno"]) == (MemberError.DISK, broken, 5)
    if broken == File.SEGMENT:
        assert cluster.answer(handle, pb.PutResponse) is None
    assert offer_put(cluster, member, b"b") == StoreError.STOPPED
    cluster.tick(5)
    assert not any(member.queues)


def damaged(content: Any, at: int) -> None:
    content[at] ^= 1


def test_damage_is_refused_and_named() -> None:
    cluster = Cluster(1)
    member = cluster.leader()
    for i in range(3):
        cluster.put(member, b"%d" % i)
    member.crash()
    content = member.disk.files[int(File.SEGMENT), 1]
    damaged(content, 300)
    with pytest.raises(Damage, match="segment 1, offset"):
        member.start()
    damaged(content, 300)
    for at in (30, 542):
        damaged(member.disk.files[MARK], at)
    with pytest.raises(Damage, match="mark"):
        member.start()
    damaged(member.disk.files[MARK], 30)
    member.start()
    assert cluster.get(cluster.leader(), b"2") == b"v"


def test_a_clean_cut_of_what_was_acknowledged_is_noticed() -> None:
    cluster = Cluster(1)
    member = cluster.leader()
    for i in range(3):
        cluster.put(member, b"%d" % i)
    end = int(member.alive.log.state[0]["position"])
    cluster.put(member, b"last")
    cluster.tick(120)  # noted in the mark
    member.crash()
    content = member.disk.files[int(File.SEGMENT), 1]
    content[end:] = bytes(len(content) - end)
    with pytest.raises(Damage, match="ends before its last durable entry"):
        member.start()


def test_entries_are_read_back_from_the_disk_after_a_start() -> None:
    cluster = Cluster(1)
    member = cluster.leader()
    for i in range(300):
        cluster.put(member, b"%03d" % (i % 100), b"x" * (i * 7 % 500))
    assert member.alive.log.state[0]["segment_number"] > 1
    member.crash()
    member.start()
    core = cluster.leader().alive
    assert core.statistics[0]["applied"] == core.raft.state[0]["commit"]
    assert core.store.state[0]["revision"] == 301
    for i in range(200, 300):
        assert cluster.get(member, b"%03d" % (i % 100)) == b"x" * (i * 7 % 500)


def test_a_stale_answer_of_the_disk_is_ignored() -> None:
    cluster = Cluster(1)
    member = cluster.leader()
    before = member.alive.state.tobytes()
    for sequence in (-1, 0, 5, 1 << 40):
        member.call(step.WRITTEN, sequence, 0)
    assert member.alive.state.tobytes() == before


def test_bytes_that_are_no_frame_change_nothing() -> None:
    cluster = Cluster(3)
    member = cluster.leader()
    other = cluster.follower()
    random = np.random.default_rng(1)
    before = member.alive.raft.state.tobytes()
    for size in (0, 1, 15, 16, 100):
        data = random.integers(0, 256, size, np.uint8).tobytes()
        assert member.call(step.DELIVER, other.position, 0, data) < 0
    assert member.alive.raft.state.tobytes() == before
