"""TLS to clients and between members, each with a CA of its own, on real processes."""

import contextlib
import os
import socket
import ssl
from collections.abc import Iterator
from urllib.request import HTTPSHandler, ProxyHandler, build_opener

import pytest

from kvbench.admin.channels import open_channel, tls_credentials
from kvbench.admin.credentials import Credentials
from kvbench.store.auth.model import Access
from kvbench.store.server.settings import TlsFiles
from kvbench.targets.asking import parse_metrics
from kvbench.tls.certificates import Authority, Identity
from kvbench.wire.etcd_methods import Method
from kvbench.wire.peer import FORMAT
from kvbench.wire.proto import messages
from tests.naive import peer
from tests.store.auth_client import Caller, permission
from tests.store.server.members import PATIENCE_S, Members, closing, wait_until

pytestmark = pytest.mark.slow

Identities = dict[str, Identity]
GET_HEALTH = b"GET /health HTTP/1.1\r\n\r\n"


@pytest.fixture(scope="module")
def identities(tmp_path_factory: pytest.TempPathFactory) -> Identities:
    folder = tmp_path_factory.mktemp("certificates")
    clients = Authority(folder)
    issued = {name: clients.issue(name) for name in ("server", "root", "app")}
    return issued | {"expired": clients.issue("expired", days=-1), "peer": Authority(folder, "peers").issue("peer")}


@pytest.fixture(scope="module")
def members(identities: Identities, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Members]:
    client_tls, peer_tls = (TlsFiles(**identities[name]._asdict()) for name in ("server", "peer"))
    with closing(Members(tmp_path_factory.mktemp("tls"), 3, client_tls=client_tls, peer_tls=peer_tls)) as members:
        yield members


@contextlib.contextmanager
def calling(members: Members, place: int, identity: Identity) -> Iterator[Caller]:
    with open_channel(members.sides[place].address, tls_credentials(Credentials(*identity))) as channel:
        yield Caller(channel)


def context_of(ca: str, identity: Identity | None) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=ca)
    if identity:
        context.load_cert_chain(identity.cert, identity.key)
    return context


def exchange(members: Members, context: ssl.SSLContext | None, request: bytes, before: bytes = b"") -> bytes:
    """The first bytes of the answer; none if the member hangs up."""
    with socket.create_connection(members.settings[0].address, PATIENCE_S) as plain:
        try:
            plain.sendall(before)
            with context.wrap_socket(plain, server_hostname="localhost") if context else plain as connection:
                connection.sendall(request)
                return connection.recv(12)
        except (ssl.SSLError, ConnectionError):
            return b""


def test_large_values_pass_through_every_member(members: Members, identities: Identities) -> None:
    values = []
    for place in range(3):
        with calling(members, place, identities["root"]) as caller:
            for _ in range(3):
                values.append(os.urandom(1 << 20))
                caller.call(Method.PUT, b"k%d" % len(values), values[-1])
            found = messages.RangeResponse.FromString(caller.call(Method.RANGE, b"k", b"l"))
            assert [kv.value for kv in found.kvs] == values
            assert caller.call(Method.MEMBER_LIST).count(b"https://") == 6


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_only_a_valid_client_certificate_is_served(
    members: Members, identities: Identities, version: ssl.TLSVersion
) -> None:
    answers = []
    for name in ("expired", "peer", "none", "app"):
        context = context_of(identities["server"].ca, identities.get(name))
        context.maximum_version = version
        answers.append(exchange(members, context, GET_HEALTH))
        wait_until(lambda: "certificate has expired" in members.log.read_text(), "OpenSSL's reason in the log")
    assert answers == [b"", b"", b"", b"HTTP/1.1 200"]


def test_plain_text_is_refused(members: Members) -> None:
    assert exchange(members, None, GET_HEALTH) == b""
    wait_until(lambda: "clients must use TLS" in members.log.read_text(), "a line in the log")


def test_clients_and_members_cannot_stand_in_for_each_other(members: Members, identities: Identities) -> None:
    app, member = identities["app"], identities["peer"]
    assert exchange(members, context_of(member.ca, member), GET_HEALTH, b"PEER") == b""
    # A greeting that gets past TLS is then refused for its cluster id, and counted.
    hello = peer.frame(peer.HELLO, 1, [FORMAT, 1, 3, 1, 0, 0, 0])
    for context, before in ((None, b""), (context_of(app.ca, app), b""), (context_of(member.ca, app), b"PEER")):
        assert exchange(members, context, hello, before) == b""
    assert exchange(members, context_of(member.ca, member), hello, b"PEER") == b""

    def refused_members() -> float:
        url = f"https://{members.sides[0].address}/metrics"
        with build_opener(ProxyHandler({}), HTTPSHandler(context=context_of(app.ca, app))).open(url) as page:
            return parse_metrics(page.read().decode())["kvbench_peers_refused_total"]

    assert wait_until(refused_members, "the count") == 1


def test_the_common_name_is_the_user_unless_there_is_a_token(members: Members, identities: Identities) -> None:
    with calling(members, 1, identities["root"]) as root, calling(members, 1, identities["app"]) as app:
        root.add_user(b"root")
        root.call(Method.AUTH_ENABLE)
        assert app.outcome(Method.PUT, b"a").startswith("PERMISSION_DENIED")
        root.add_user(b"app", permission(Access.WRITE, b"a"))
        assert app.outcome(Method.PUT, b"a") == app.log_in(b"root").outcome(Method.PUT, b"b") == "OK"
        assert app.outcome(Method.PUT, b"b").startswith("PERMISSION_DENIED")
