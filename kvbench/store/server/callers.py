"""Identifies the user behind a call, by token or by client certificate."""

from kvbench.grpc_server.grpc_records import Call, Connections
from kvbench.jit import kernel
from kvbench.rt import clock
from kvbench.store.keyspace import auth_table
from kvbench.store.keyspace.keyspace_records import Store


@kernel
def identify(connections: Connections, store: Store, call: Call) -> None:
    """Set the call's ``user``. A stream keeps its user, so it outlives the token that it was opened with."""
    if auth_table.ANONYMOUS < call["user"] <= auth_table.USER_ID_MAX:
        return
    link = connections.links[call["link"]]
    if call["token_bytes"] > 0:
        wall_ns = clock.read(connections.scratch, clock.CLOCK_REALTIME)
        call["user"] = auth_table.user_by_token(store.auth, call["token"], int(call["token_bytes"]), wall_ns)
    elif link["name_bytes"] > 0:
        call["user"] = auth_table.user_by_name(store.auth, link["name"], int(link["name_bytes"]))
