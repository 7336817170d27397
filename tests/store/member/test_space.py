"""A full quota, a full disk: what is refused, what passes, and how it ends."""

from typing import Any

from kvbench.ops.store_errors import StoreError
from kvbench.store.member import step
from kvbench.store.member.member_records import CommandKind, Queue
from kvbench.wire.etcd_methods import Method
from kvbench.wire.proto import messages as pb
from tests.store.member.runner import Cluster, Member

NO_SPACE = StoreError.NO_SPACE


def alarm(cluster: Cluster, member: Member, action: int, member_id: int = 0) -> Any:
    request = pb.AlarmRequest(action=pb.AlarmRequest.AlarmAction.Name(action), memberID=member_id, alarm=pb.NOSPACE)
    found = cluster.ask(member, Method.ALARM, request, pb.AlarmResponse)
    return [(each.memberID, each.alarm) for each in found.alarms]


def fill(cluster: Cluster, member: Member, size: int = 500) -> int:
    for i in range(1000):
        if cluster.put(member, b"fill%d" % i, b"x" * size) == NO_SPACE:
            return i
    raise AssertionError("it never gets full")


def delete(cluster: Cluster, member: Member) -> Any:
    request = pb.DeleteRangeRequest(key=b"fill", range_end=b"film")
    return cluster.ask(member, Method.DELETE_RANGE, request, pb.DeleteRangeResponse)


def test_a_full_quota_raises_the_alarm_and_deleting_and_compacting_makes_room() -> None:
    cluster = Cluster(3, quota_bytes=20_000)
    leader, follower = cluster.leader(), cluster.follower()
    count = fill(cluster, follower)
    assert 10 < count < 40
    cluster.tick(5)
    for member in cluster.members:
        assert member.alive.store.state[0]["alarms"] == 1
        assert cluster.put(member, b"small") == NO_SPACE
        assert cluster.ask(member, Method.LEASE_GRANT, pb.LeaseGrantRequest(TTL=9), pb.LeaseGrantResponse) == NO_SPACE
    put = pb.RequestOp(request_put=pb.PutRequest(key=b"a"))
    request = pb.TxnRequest(failure=[put])
    assert cluster.ask(leader, Method.TXN, request, pb.TxnResponse) == NO_SPACE
    assert cluster.get(leader, b"fill0") == b"x" * 500
    me = follower.alive.state[0]["member_ids"][follower.position]
    assert alarm(cluster, leader, 0) == [(me, pb.NOSPACE)]

    assert delete(cluster, follower).deleted == count
    revision = int(leader.alive.store.state[0]["revision"])
    compact = pb.CompactionRequest(revision=revision)
    assert cluster.ask(leader, Method.COMPACT, compact, pb.CompactionResponse).header.revision == revision
    cluster.tick(5)
    assert leader.alive.store.state[0]["used_bytes"] < 10_000
    assert cluster.put(leader, b"small") == NO_SPACE  # until it is disarmed, as with etcd
    assert alarm(cluster, leader, 2, me) == [(me, pb.NOSPACE)]
    assert alarm(cluster, leader, 0) == []
    assert cluster.put(follower, b"small").header.revision == revision + 1


def compact(cluster: Cluster, member: Member) -> None:
    request = pb.CompactionRequest(revision=int(member.alive.store.state[0]["revision"]))
    assert cluster.ask(member, Method.COMPACT, request, pb.CompactionResponse).header.revision == request.revision


LITTLE_MEMORY = {"arena_bytes": 1 << 20, "ring_bytes": 1 << 15}
"""The quota is far beyond it."""


def test_little_memory_makes_the_store_read_only_until_there_is_more() -> None:
    cluster = Cluster(3, **LITTLE_MEMORY)
    for size in (4000, 2600):
        leader, follower = cluster.leader(), cluster.follower()
        count = fill(cluster, follower, size)
        assert count * size > 400_000
        cluster.tick(5)
        assert [member.alive.store.state[0]["alarms"] for member in cluster.members] == [1, 1, 1]
        assert cluster.put(leader, b"small") == NO_SPACE
        assert delete(cluster, follower).deleted == count
        compact(cluster, leader)
        cluster.tick(250)
        assert alarm(cluster, leader, 0) == []
        assert cluster.put(leader, b"small") is not None
        for member in cluster.members:
            member.crash()
        for member in cluster.members:
            member.start()
        assert cluster.get(cluster.leader(), b"small") == b"v"
    assert {int(member.alive.state[0]["failed"]) for member in cluster.members} == {0}


def test_what_a_snapshot_keeps_from_compaction_is_waited_for() -> None:
    cluster = Cluster(3, **LITTLE_MEMORY)
    leader, follower = cluster.leader(), cluster.follower()
    cluster.put(leader, b"fill", b"x" * 4000)
    follower.holding.add(int(Queue.SNAPSHOT))
    follower.call(step.COMMAND, 1 << 40, int(CommandKind.SNAPSHOT))
    refused = 0
    for _ in range(300):
        refused += cluster.put(leader, b"fill", b"x" * 4000) == NO_SPACE
        if not refused:
            compact(cluster, leader)
        cluster.tick()
    assert refused and follower.alive.state[0]["failed"] == 0
    follower.holding.clear()
    cluster.tick(300)
    assert alarm(cluster, leader, 0) == []
    assert cluster.put(follower, b"fill") is not None
    assert len({int(member.alive.store.state[0]["revision"]) for member in cluster.members}) == 1


def test_puts_that_copy_large_values_are_few_at_a_time() -> None:
    """Each takes a few bytes of the log, and as much memory as the value that is there."""
    cluster = Cluster(1, **LITTLE_MEMORY)
    member = cluster.leader()
    cluster.put(member, b"large", b"x" * 4000)
    again = pb.PutRequest(key=b"large", ignore_value=True)
    for _ in range(2):
        codes = [member.call(step.OFFER, 99, int(Method.PUT), again.SerializeToString()) for _ in range(50)]
        assert codes == sorted(codes) and 20 < codes.count(0) < 35 and codes[-1] == 1
        cluster.settle()
    keys = [pb.RequestOp(request_put=pb.PutRequest(key=b"%d" % i, ignore_value=True)) for i in range(50)]
    request = pb.TxnRequest(success=keys)
    assert cluster.ask(member, Method.TXN, request, pb.TxnResponse) == StoreError.REQUEST_TOO_LARGE
    assert cluster.ask(member, Method.TXN, pb.TxnRequest(success=keys[:20]), pb.TxnResponse) == StoreError.KEY_NOT_FOUND


def test_a_full_disk_makes_the_store_read_only_and_space_makes_it_whole() -> None:
    cluster = Cluster(3)
    leader, follower = cluster.leader(), cluster.follower()
    follower.disk.full = True
    refused = False
    for i in range(300):
        if cluster.put(leader, b"%d" % (i % 10), b"x" * 500) == NO_SPACE:
            refused = True
            break
        cluster.tick()
    assert refused
    core = follower.alive
    assert core.state[0]["disk_full"] == 1 and core.state[0]["failed"] == 0
    me = core.state[0]["member_ids"][follower.position]
    assert alarm(cluster, leader, 0) == [(me, pb.NOSPACE)]
    assert cluster.put(follower, b"a") == NO_SPACE
    assert cluster.get(follower, b"1") == b"x" * 500
    request = pb.DeleteRangeRequest(key=b"1")
    assert cluster.ask(follower, Method.DELETE_RANGE, request, pb.DeleteRangeResponse).deleted == 1
    cluster.tick(150)
    assert alarm(cluster, leader, 0) == [(me, pb.NOSPACE)]

    follower.disk.full = False
    cluster.tick(250)
    assert alarm(cluster, leader, 0) == []
    assert cluster.put(follower, b"a") is not None
    cluster.tick(5)
    assert len({int(member.alive.store.state[0]["revision"]) for member in cluster.members}) == 1


def test_one_member_with_a_full_disk() -> None:
    cluster = Cluster(1)
    member = cluster.leader()
    member.disk.full = True
    done = 0
    while cluster.put(member, b"%d" % (done % 10), b"x" * 500) != NO_SPACE:
        done += 1
        cluster.tick()
    assert done > 50
    deleted = cluster.ask(member, Method.DELETE_RANGE, pb.DeleteRangeRequest(key=b"1"), pb.DeleteRangeResponse)
    assert deleted.deleted == 1
    member.crash()
    member.start()
    cluster.leader()
    assert cluster.get(member, b"2") == b"x" * 500
    assert cluster.put(member, b"a") == NO_SPACE
    member.disk.full = False
    cluster.tick(250)
    assert cluster.put(member, b"a") is not None


def test_a_member_takes_its_alarm_back_after_it_has_started_anew() -> None:
    cluster = Cluster(3)
    leader, follower = cluster.leader(), cluster.follower()
    follower.disk.full = True
    for i in range(300):
        if cluster.put(leader, b"%d" % (i % 10), b"x" * 500) == NO_SPACE:
            break
        cluster.tick()
    me = follower.alive.state[0]["member_ids"][follower.position]
    assert alarm(cluster, leader, 0) == [(me, pb.NOSPACE)]
    follower.crash()
    follower.disk.full = False
    follower.start()
    assert follower.alive.state[0]["disk_full"] == 0
    cluster.tick(250)
    assert alarm(cluster, leader, 0) == []
    assert cluster.put(follower, b"a") is not None
    cluster.tick(1200)
    assert follower.alive.state[0]["disk_alarm"] == follower.alive.mark_record[0]["disk_alarm"] == 0


def test_an_alarm_that_comes_late_is_taken_back_too() -> None:
    """The disk has room again while the alarm is still on its way."""
    cluster = Cluster(3)
    leader, follower = cluster.leader(), cluster.follower()
    others = [member.position for member in cluster.members if member is not follower]
    follower.disk.full = True
    while follower.alive.state[0]["disk_alarm"] == 0:
        cluster.put(leader, b"a", b"x" * 500)
        cluster.tick()
    follower.disk.full = False
    core = follower.alive
    core.state[0]["create_retry_ns"] = 0
    held = [(follower.position, other) for other in others]
    cluster.blocked.update(held)
    cluster.settle()
    cluster.blocked.difference_update(held)
    cluster.tick(400)
    assert core.state[0]["disk_full"] == 0
    assert alarm(cluster, leader, 0) == []


def test_an_alarm_of_the_quota_stays_until_it_is_disarmed_also_after_a_restart() -> None:
    cluster = Cluster(3, quota_bytes=20_000)
    leader, follower = cluster.leader(), cluster.follower()
    fill(cluster, follower)
    me = follower.alive.state[0]["member_ids"][follower.position]
    cluster.tick(5)
    follower.crash()
    follower.start()
    cluster.tick(300)
    assert alarm(cluster, leader, 0) == [(me, pb.NOSPACE)]
