"""The queue of APPENDs that wait for the disk or for room."""

from kvbench.store.member.sending import send_message
from kvbench.store.member.state import MemberConfig, new_member
from kvbench.store.raft.raft_records import APPEND


def test_repeated_probes_do_not_pile_up() -> None:
    member = new_member(MemberConfig(member=0, members=3, cluster_id=1, member_ids=(1, 2, 3), seed=0))
    link, message = member.links[1], member.raft.outbox[0]
    link["connected"], message["kind"], message["to"] = 1, APPEND, 1
    lengths = []
    for first, last in [(1, 2), (3, 4), (5, 6), (3, 4), (3, 4), (3, 2), (1, 2)]:
        message["first"], message["last"] = first, last
        send_message(member, 0)
        lengths.append(int(link["count"]))
    assert lengths == [1, 2, 3, 2, 2, 3, 1]
