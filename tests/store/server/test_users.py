"""Users and roles on a cluster of real members: replicated, durable, and part of snapshots."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest

from kvbench.store.auth.model import Access
from kvbench.store.log.identity import AUTH_FORMAT
from kvbench.store.server.protobuf_writer import contents
from kvbench.wire.etcd_methods import Method
from kvbench.wire.proto import messages
from tests.store.auth_client import Caller, permission
from tests.store.server.members import Members, closing, wait_until
from tests.store.server.test_released_data import kvbench

pytestmark = pytest.mark.slow

DENIED = "PERMISSION_DENIED: etcdserver: permission denied"
NO_USER = "INVALID_ARGUMENT: etcdserver: user name is empty"


@pytest.fixture(scope="module")
def members(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Members]:
    folder = tmp_path_factory.mktemp("users")
    (folder / "password").write_bytes(b"\xef\xbb\xbfsecret\r\n")
    options = {"root_password_file": str(folder / "password"), "request_bytes_max": 1 << 14, "snapshots": 10}
    with closing(Members(folder, 3, **options)) as members:
        yield members


def everywhere(members: Members, name: bytes) -> list[Caller]:
    """The user at each member, with the token of one login."""
    caller = Caller(members.sides[0].channel).log_in(name)
    for side in members.sides:
        Caller(side.channel).call(Method.AUTH_STATUS)  # Linearizable: the member has the token afterwards.
    return [replace(caller, channel=side.channel) for side in members.sides]


def test_a_password_file_enables_authentication_for_good(members: Members) -> None:
    assert [Caller(side.channel).outcome(Method.RANGE, b"k") for side in members.sides] == [NO_USER] * 3
    assert "--root-password-file" in everywhere(members, b"root")[1].outcome(Method.AUTH_DISABLE)
    assert (members.settings[0].folder / "identity").read_bytes()[8] == AUTH_FORMAT


def test_a_change_holds_on_every_member_once_it_is_acknowledged(members: Members) -> None:
    root = everywhere(members, b"root")[members.leader()]
    root.add_user(b"app")
    apps = everywhere(members, b"app")
    for method in (Method.PUT, Method.RANGE):
        for app in apps:
            root.call(Method.ROLE_GRANT_PERMISSION, b"app", permission(Access.READWRITE, b"k"))
            assert app.outcome(method, b"k") == "OK"
            root.call(Method.ROLE_REVOKE_PERMISSION, b"app", b"k")
            assert app.outcome(method, b"k") == DENIED
    root.call(Method.USER_CHANGE_PASSWORD, b"app", b"new")
    assert replace(apps[0], channel=root.channel).outcome(Method.PUT, b"k").startswith("UNAUTHENTICATED")


def test_concurrent_changes_at_different_members_are_all_kept(members: Members) -> None:
    roots = everywhere(members, b"root")
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda number: roots[number % 3].call(Method.ROLE_ADD, b"race%d" % number), range(12)))
    assert roots[0].call(Method.ROLE_LIST).count(b"race") == 12


def test_limits_are_named(members: Members) -> None:
    root = everywhere(members, b"root")[0]
    root.add_user(b"wide")
    grant = Method.ROLE_GRANT_PERMISSION
    assert "limited to 16384 bytes" in root.outcome(grant, b"wide", permission(Access.READ, b"k" * 8000))
    assert "request is too large" in root.outcome(grant, b"wide", permission(Access.READ, b"k" * 9000))


def test_leases_expire_although_expiry_has_no_user(members: Members) -> None:
    root = everywhere(members, b"root")[0]
    root.call(Method.LEASE_GRANT, messages.LeaseGrantRequest(ID=7, TTL=1))
    assert wait_until(lambda: 2 not in contents(root.call(Method.LEASE_LEASES)), "the lease's end")


@pytest.mark.long
def test_users_survive_a_crash_and_a_restore(members: Members, tmp_path: Path) -> None:
    root = everywhere(members, b"root")[0]
    root.add_user(b"kept", permission(Access.WRITE, b"k"))
    callers = everywhere(members, b"kept")
    for place in range(3):
        members.kill(place)
    members.start(0, 1, 2)
    assert [caller.outcome(Method.PUT, key) for caller in callers for key in (b"k", b"l")] == ["OK", DENIED] * 3

    endpoint = f"{members.sides[0].address}?user=root,password=secret"
    kvbench("snapshot", "save", str(tmp_path / "saved"), "--endpoint", endpoint)
    kvbench("snapshot", "restore", str(tmp_path / "saved"), f"--data-dir={tmp_path / 'm1'}", "--cluster-token=new")
    with closing(Members(tmp_path, 1, token="new")) as restored:
        [caller] = everywhere(restored, b"kept")
        assert [caller.outcome(Method.PUT, key) for key in (b"k", b"l")] == ["OK", DENIED]
