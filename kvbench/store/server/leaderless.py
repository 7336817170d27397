"""Ending streams whose client wants to know when there is no leader, as etcd does (v3rpc/interceptor.go).

New calls of such a client are refused at once (``requests``). Streams are dearer to open again, so they are given as
long as three elections may take.
"""

from kvbench.grpc_server import answers, intake
from kvbench.grpc_server.grpc_records import Connections
from kvbench.jit import kernel
from kvbench.ops.store_errors import StoreError
from kvbench.store.member.member_records import NO_MEMBER
from kvbench.store.member.state import MemberState
from kvbench.store.server import watches
from kvbench.store.server.server_records import Server

NO_LEADER = int(StoreError.NO_LEADER)
ELECTIONS = 3


@kernel
def end_streams(server: Server, connections: Connections, member: MemberState, now: int) -> None:
    """A tick: end them when there has been no leader for long enough."""
    state = server.state[0]
    if member.raft.state[0]["leader"] != NO_MEMBER:
        state["leaderless_ns"] = 0
        return
    if state["leaderless_ns"] == 0:
        state["leaderless_ns"] = now
    if now - state["leaderless_ns"] < ELECTIONS * member.state[0]["election_ns"]:
        return
    state["leaderless_ns"] = now
    for number in range(int(connections.state[0]["call_used"])):
        call = connections.calls[number]
        if call["link"] >= 0 and call["needs_leader"] == 1 and intake.is_streaming(int(call["method"])):
            watches.forget(server, connections, member.store, number)
            answers.fail_store(connections, number, NO_LEADER)
