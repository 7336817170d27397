"""Users and roles: etcd and the built-in store allow and refuse the same calls, with the same messages."""

import shlex
from dataclasses import replace
from typing import Any

import pytest

from kvbench.store.auth.model import Access
from kvbench.targets.running import RunningTarget
from kvbench.wire.etcd_methods import Method
from kvbench.wire.proto import messages as m
from tests.store.auth_client import Caller, permission
from tests.store.keyspace.strategies import operation
from tests.store.like_etcd.sides import Both
from tests.store.like_etcd.test_etcdctl import TOOLS, VERSIONS, Tool

pytestmark = pytest.mark.slow

SPANS = [(b"a", b""), (b"a", b"c"), (b"a", b"d"), (b"b", b"c"), (b"c", b""), (b"r", b""), (b"r", b"s"), (b"w", b""),
         (b"x", b"\0"), (b"b", b"\0"), (b"\0", b"\0"), (b"y", b"z")]  # fmt: skip
SCRIPT = """
auth status; auth enable; --user root:r get a; user add root:r; user add root:r; auth enable; user grant-role root root
role add root; role add app; role add app; role add ''; user add zoë:z; user add cert --no-password
user grant-role zoë none; user grant-role none app; user grant-role zoë app; user grant-role zoë app
role grant-permission app read --prefix /app/; role grant-permission app readwrite --prefix /app/
role grant-permission app read --from-key x; role grant-permission app write k; role grant-permission app read b a
role grant-permission none read k; role get app; role get root; role get none; role list; user list
user get zoë --detail; role revoke-permission app none; user revoke-role cert app; user delete none; auth enable
auth status; put k v; --user zoë:wrong get x; --user none:z get x; --user cert:z get x; --user zoë:z put /app/k v
--user zoë:z get --prefix /app/; --user zoë:z get k; --user zoë:z watch k; --user zoë:z lock /app/l echo inside
--user zoë:z user list; --user root:r user delete root; --user root:r role delete root
--user root:r user revoke-role root root; --user root:r user passwd zoë --interactive=false; --user zoë:z put k v
--user zoë:new put k v; --user root:r role revoke-permission app k; --user zoë:new put k v; --user root:r auth disable
role delete app; user get zoë; user revoke-role root root; user delete zoë; user delete cert; user delete root
role delete root; user list; auth status
"""


def calls() -> list[tuple[Any, ...]]:
    found: list[tuple[Any, ...]] = []
    for key, end in SPANS:
        requests = [(Method.RANGE, m.RangeRequest(key=key, range_end=end, serializable=one)) for one in (False, True)]
        for prev_kv in (False, True):
            requests.append((Method.PUT, m.PutRequest(key=key, prev_kv=prev_kv)))
            requests.append((Method.DELETE_RANGE, m.DeleteRangeRequest(key=key, range_end=end, prev_kv=prev_kv)))
        nested = [m.TxnRequest(success=[operation(request)]) for _, request in requests]
        found += requests + [(Method.TXN, m.TxnRequest(failure=[operation(inner)])) for inner in nested]
        found.append((Method.TXN, m.TxnRequest(compare=[m.Compare(key=key, range_end=end)])))
        found.append((Method.WATCH, m.WatchRequest(create_request=m.WatchCreateRequest(key=key, range_end=end))))
        found.append((Method.RANGE_STREAM, m.RangeRequest(key=key, range_end=end)))
    for lease in (1, 2, 3):
        found += [(Method.LEASE_TIME_TO_LIVE, m.LeaseTimeToLiveRequest(ID=lease, keys=one)) for one in (False, True)]
        found.append((Method.LEASE_KEEP_ALIVE, m.LeaseKeepAliveRequest(ID=lease)))
        found.append((Method.PUT, m.PutRequest(key=b"a", lease=lease)))
        found += [(Method.LEASE_LEASES,), (Method.LEASE_REVOKE, m.LeaseRevokeRequest(ID=lease))]
    found += [(method, name) for method in (Method.USER_GET, Method.ROLE_GET) for name in (b"app", b"root", b"none")]
    found.append((Method.ALARM, m.AlarmRequest(action="DEACTIVATE", alarm="NOSPACE")))
    # Empty requests. Without credentials etcd accepts an empty Txn, and takes the empty name for the caller's own.
    skipped = (Method.AUTH_DISABLE, Method.AUTHENTICATE, Method.WATCH, Method.TXN, Method.USER_GET)
    return found + [(method,) for method in Method if method not in skipped]


def outcomes(anonymous: Caller) -> dict[str, str]:
    anonymous.add_user(b"root")
    anonymous.add_user(
        b"app", permission(Access.READWRITE, b"a", b"b"), permission(Access.READWRITE, b"b", b"c"),
        permission(Access.READ, b"r"), permission(Access.WRITE, b"w"), permission(Access.READ, b"x", b"\0"),
    )  # fmt: skip
    for lease, key in enumerate((b"r", b"secret"), 1):
        anonymous.call(Method.LEASE_GRANT, m.LeaseGrantRequest(ID=lease, TTL=3600))
        anonymous.call(Method.PUT, m.PutRequest(key=key, lease=lease))
    anonymous.call(Method.AUTH_ENABLE)
    root = anonymous.log_in(b"root")
    callers = {
        "anonymous": anonymous,
        "bad token": replace(anonymous, metadata=(("token", "bad"),)),
        "app": anonymous.log_in(b"app"),
        "root": replace(root, metadata=(("authorization", f"Bearer {root.metadata[0][1]}"),)),
    }
    found = {f"{name} {call}": caller.outcome(*call) for name, caller in callers.items() for call in calls()}
    root.call(Method.AUTH_DISABLE)
    for name in (b"root", b"app"):
        anonymous.call(Method.USER_DELETE, name)
        anonymous.call(Method.ROLE_DELETE, name)
    return found


def test_every_method_for_every_kind_of_caller(both: Both) -> None:
    expected, found = (outcomes(Caller(side.channel)) for side in (both.etcd, both.store))
    assert [(call, expected[call], found[call]) for call in expected if expected[call] != found[call]] == []
    assert {"OK", "PERMISSION_DENIED: etcdserver: permission denied"} < set(expected.values())


@pytest.mark.long
@pytest.mark.parametrize("version", VERSIONS[-1:])
def test_etcdctl_manages_users_and_roles(version: str, etcd: RunningTarget, store: RunningTarget) -> None:
    tools = [Tool(TOOLS[version], target) for target in (etcd, store)]
    commands = SCRIPT.strip().replace("\n", ";").split(";")
    results = [(command, *(tool(shlex.split(command), "new\n") for tool in tools)) for command in commands]
    assert [result for result in results if result[1] != result[2]] == []
