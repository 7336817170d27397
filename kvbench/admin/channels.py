"""gRPC channels to etcd: TLS, options, and what a failure means in words. Shared by the grpcio engine and ``admin``."""

import os
import ssl
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import grpc

from kvbench.admin.credentials import Credentials
from kvbench.tls.files import check_files
from kvbench.wire.proto import messages, methods

# gRPC's core writes what goes wrong to standard error; it comes out of here as an error with a remedy.
os.environ.setdefault("GRPC_VERBOSITY", "NONE")

OPTIONS: tuple[tuple[str, int], ...] = (
    # Else channels to one address share one connection.
    ("grpc.use_local_subchannel_pool", 1),
    # A retry that the result does not show would be a lie.
    ("grpc.enable_retries", 0),
    ("grpc.enable_http_proxy", 0),
    ("grpc.max_receive_message_length", -1),
    ("grpc.max_send_message_length", -1),
    ("grpc.initial_reconnect_backoff_ms", 10),
    ("grpc.min_reconnect_backoff_ms", 1000),
    ("grpc.max_reconnect_backoff_ms", 1000),
)


def tls_credentials(credentials: Credentials) -> grpc.ChannelCredentials | None:
    """What a secure channel needs, None for plain text. Raises CredentialsError naming the file and why."""
    if not credentials.uses_tls:
        return None
    check_files(credentials.ca, credentials.cert, credentials.key)
    # Left to itself, gRPC would trust a list of its own instead of the system's.
    files = (credentials.ca or ssl.get_default_verify_paths().cafile, credentials.key, credentials.cert)
    authority, key, certificate = (Path(name).read_bytes() if name else None for name in files)
    return grpc.ssl_channel_credentials(authority, key, certificate)


def open_channel(address: str, tls: grpc.ChannelCredentials | None) -> grpc.Channel:
    """A blocking channel with a connection of its own; connects when first used."""
    if tls is None:
        return grpc.insecure_channel(address, options=OPTIONS)
    return grpc.secure_channel(address, tls, options=OPTIONS)


def log_in(channel: grpc.Channel, credentials: Credentials, timeout_s: float) -> tuple[tuple[str, str], ...]:
    """The metadata that makes calls the user's; empty without a user or authentication. Raises grpc.RpcError."""
    if not credentials.user:
        return ()
    request = messages.AuthenticateRequest(name=credentials.user, password=credentials.password)
    try:
        answer = channel.unary_unary(methods.AUTHENTICATE.path, None, None)(request.SerializeToString(), timeout_s)
    except grpc.RpcError as error:
        if "authentication is not enabled" in str(error.details()):
            return ()
        raise
    return (("token", messages.AuthenticateResponse.FromString(answer).token),)


def open_async_channel(address: str, tls: grpc.ChannelCredentials | None) -> Any:
    """A grpc.aio channel with a connection of its own; connects when first used."""
    import grpc.aio

    if tls is None:
        return grpc.aio.insecure_channel(address, options=OPTIONS)
    return grpc.aio.secure_channel(address, tls, options=OPTIONS)


_NO_TLS = "leave the TLS files out, or start the server with TLS"
_WITH_TLS = "give the file of the authority that signed the server's certificate (ca=)"
_MEANINGS: tuple[tuple[str, str, str], ...] = (
    (
        "certificate_verify_failed",
        "its certificate is not signed by the authority given, or is not for this host name",
        "give the authority that signed it (ca=) and an address that the certificate names",
    ),
    (
        "tsi_data_corrupted",
        "it refuses this client: it asks for a client certificate that it trusts",
        "give a client certificate that the server's authority signed, and its key (cert=, key=)",
    ),
    ("wrong_version_number", "it does not speak TLS", _NO_TLS),
    ("connection refused", "nothing listens there", "start the server, or correct the address"),
    (
        "certificate_required",
        "it asks for a client certificate",
        "give a client certificate and its key (cert=, key=)",
    ),
    (
        "tlsv1_alert",
        "it refuses the client's certificate",
        "give a client certificate that the server's authority signed (cert=, key=)",
    ),
    ("authentication failed", "the user or the password is wrong", "check user= and KVBENCH_PASSWORD"),
    ("user name is empty", "it asks for a user and a password", "add user=NAME and set KVBENCH_PASSWORD"),
    (
        "permission denied",
        "the user may not do this",
        "grant its role the prefix: etcdctl role grant-permission ROLE --prefix readwrite PREFIX",
    ),
    ("invalid auth token", "it does not accept the session's token", "run it again"),
    ("domain name not found", "the host name is not known", "correct the address"),
    ("dns resolution failed", "the host name is not known", "correct the address"),
    ("not supported for learner", "it is a learner", "give the addresses of voting members"),
    ("etcdserver: no leader", "it has no leader", "start a majority of the members"),
    ("no route to host", "that host is unreachable", "check the address and the network"),
)
_CLOSED = ("socket closed", "connection reset", "broken pipe", "endpoint closing")


def explain(error: Any, addresses: Sequence[str], doing: str, uses_tls: bool) -> tuple[str, str]:
    """What a grpc.RpcError means and how to mend it, in one sentence each."""
    where = ", ".join(addresses)
    details = str(error.details() or "")
    lowered = details.lower()
    for sign, meaning, remedy in _MEANINGS:
        if sign in lowered:
            return f"{doing} at {where}: {meaning}", remedy
    if any(sign in lowered for sign in _CLOSED):
        if uses_tls:
            return f"{doing} at {where}: it closes the connection, which suggests that it does not speak TLS", _NO_TLS
        return f"{doing} at {where}: it closes the connection, which suggests that it requires TLS", _WITH_TLS
    if error.code() is grpc.StatusCode.DEADLINE_EXCEEDED:
        return f"{doing} at {where}: no answer in time", "check that the server is up and has a leader"
    name = error.code().name
    return f"{doing} at {where}: {name}: {details}", "see the server's log"
