"""The table of users and roles: what kernels read from it, and how it travels in entries and snapshots."""

from typing import Any

import numpy as np
from hypothesis import given, settings
from hypothesis import strategies as st

from kvbench.ops import entries
from kvbench.ops.store_errors import StoreError
from kvbench.store.auth import rules
from kvbench.store.auth.encoding import decode, encode
from kvbench.store.auth.model import Access, AuthState, Role, User
from kvbench.store.keyspace import apply, auth_table, snapshot_load
from kvbench.wire.proto import messages
from tests.naive.permissions import is_allowed
from tests.store.keyspace import strategies
from tests.store.keyspace.driver import KINDS, Driver
from tests.store.keyspace.test_snapshot import dump

LEASED = {1: [b"a"], 2: [b"b1", b"\xff"]}
spans = st.tuples(strategies.keys, strategies.ends).filter(lambda span: span[1] in (b"", b"\0") or span[0] < span[1])
role_lists = st.lists(st.dictionaries(spans, st.sampled_from(Access), max_size=5), min_size=1, max_size=3)
requests = st.one_of(
    strategies.puts, strategies.deletes, strategies.txns, strategies.grants, strategies.revokes, strategies.compactions,
    strategies.plain_ranges.map(lambda request: messages.TxnRequest(failure=[strategies.operation(request)])),
    strategies.alarms,
)  # fmt: skip


def as_array(data: bytes) -> np.ndarray:
    return np.frombuffer(data, np.uint8).copy()


def apply_entry(driver: Driver, kind: int, data: bytes, user: int = 0) -> int:
    buf = as_array(bytes(entries.PREFIX_BYTES) + data)
    entries.write_prefix(buf, 0, kind | user << entries.USER_SHIFT, 0, 1, 2, 3, 0)
    return int(apply.apply(driver.store, 1, buf, 0, len(buf), driver.out, 0, 0))


def state_with(roles: list[Role]) -> AuthState:
    named = {f"role{number}": role for number, role in enumerate(roles)}
    users = {"other": User(60_000, ""), "zoë": User(40_000, "", list(named)), "root": User(1, "", ["root"])}
    return AuthState(version=1, enabled=True, users=users, roles=named)


def table_of(driver: Driver) -> bytes:
    return bytes(driver.store.auth[: driver.state["auth_bytes"]])


@settings(max_examples=100, deadline=None)
@given(role_lists, requests)
def test_permissions_agree_with_the_slow_twin(roles: list[Role], request: Any) -> None:
    driver = Driver()
    for lease, keys in LEASED.items():
        driver.apply(messages.LeaseGrantRequest(ID=lease, TTL=60))
        for key in keys:
            driver.apply(messages.PutRequest(key=key, lease=lease))
    assert apply_entry(driver, entries.AUTH, encode(state_with(roles))) == 0
    assert decode(table_of(driver)) == state_with(roles)
    kind, data = KINDS[type(request)][0], request.SerializeToString()
    assert apply_entry(driver, kind, data) == StoreError.USER_EMPTY
    is_denied = apply_entry(driver, kind, data, 40_000) == StoreError.PERMISSION_DENIED
    assert is_denied != is_allowed(roles, LEASED, request)


def test_of_two_changes_to_one_version_the_second_is_refused() -> None:
    driver, first = Driver(), encode(state_with([{}]))
    assert apply_entry(driver, entries.AUTH, first) == 0
    assert apply_entry(driver, entries.AUTH, encode(state_with([]))) == StoreError.AUTH_OLD_REVISION
    assert table_of(driver) == first


def test_the_old_users_stay_in_force_until_a_snapshot_is_loaded() -> None:
    source, target = Driver(), Driver()
    old, new = encode(state_with([])), encode(state_with([{(b"\xff" * 40, b""): Access.READ}]))
    apply_entry(source, entries.AUTH, new)
    apply_entry(target, entries.AUTH, old)
    data = as_array(dump(source, 100, []))
    snapshot_load.load_begin(target.store)
    taken = snapshot_load.load_some(target.store, data, 0, len(data) - 1)
    assert table_of(target) == old and target.state["auth_enabled"]
    snapshot_load.load_some(target.store, data, taken, len(data))
    assert table_of(target) == new


def test_tokens_are_shared_rotate_and_expire() -> None:
    state = AuthState()
    rules.bootstrap(state, b"secret")
    first, same, second = (rules.log_in(state, "root", b"secret", now, 100) for now in (0, 100, 101))
    table, bad = as_array(encode(state)), auth_table.BAD_TOKEN

    def user(token: str, now: int) -> int:
        return int(auth_table.user_by_token(table, as_array(token.encode()), len(token), now))

    assert first == same != second and b"secret" not in bytes(table)
    assert [user(first, 199), user(first, 200), user(second, 300), user(second, 301)] == [1, bad, 1, bad]
    assert {user(first[:i] + "~" + first[i + 1 :], 0) for i in range(len(first))} == {bad} == {user(first[:-1], 0)}
