"""A trial handshake with an existing member, so that a TLS problem is named before any load is sent."""

import socket
import ssl

from kvbench.admin.addresses import split_address
from kvbench.admin.credentials import Credentials
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpec
from kvbench.tls.files import reason_of

TIMEOUT_S = 5.0
"""A JVM's first handshake takes seconds."""
_GREETINGS = {"etcd": b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0", "zookeeper": b"srvr"}
"""By protocol: something that the server answers. With TLS 1.3, only the answer shows that it accepts the client."""
_OTHER_NAME = "use a name or address that the certificate lists (openssl x509 -noout -ext subjectAltName -in FILE)"
_REMEDIES = {
    9: "check the clocks of both machines",
    10: "renew the server's certificate, or check this machine's clock",
    62: _OTHER_NAME,
    64: _OTHER_NAME,
}
"""By OpenSSL's X509_V_ERR_* code."""
_PLAIN = "leave out https://, tls=, ca=, cert= and key=, or give its TLS port"


def require_handshake(spec: TargetSpec, address: str) -> None:
    """Raise TargetError if the member accepts connections, but not a TLS session with the target's credentials."""
    context = spec.credentials.ssl_context()
    if context is None:
        return
    where, protocol = f"{spec.kind} at {address}", spec.store_kind.protocol
    alpn = "h2" if protocol == "etcd" else None
    if alpn:
        context.set_alpn_protocols([alpn])
    try:
        connection = socket.create_connection(split_address(address), TIMEOUT_S)
    except OSError:
        return
    with context.wrap_socket(
        connection, server_hostname=split_address(address)[0], do_handshake_on_connect=False
    ) as session:
        try:
            session.do_handshake()
        except ssl.SSLCertVerificationError as error:
            raise TargetError(
                f"the certificate of {where} is not accepted: {reason_of(error)}",
                _REMEDIES.get(error.verify_code, "give the certificate of the CA that signed it: ca=FILE"),
            ) from error
        except TimeoutError:
            return
        except OSError as error:
            if "alert" in reason_of(error):
                raise _refusal(where, spec.credentials, reason_of(error)) from error
            raise TargetError(f"{where} does not speak TLS: {reason_of(error)}", _PLAIN) from error
        if session.selected_alpn_protocol() != alpn:
            raise TargetError(
                f"{where} does not offer HTTP/2 (ALPN h2), which gRPC needs",
                "give etcd's client port, or enable h2 in the proxy in front of it",
            )
        if reason := _why_closed(session, _GREETINGS[protocol]):
            raise _refusal(where, spec.credentials, reason)


def require_plain_text(spec: TargetSpec, address: str) -> None:
    """Raise TargetError if a member that did not answer in plain text presents a certificate."""
    host, port = split_address(address)
    try:
        with socket.create_connection((host, port), 1.0) as connection:
            # This context trusts nobody, so any certificate fails.
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_socket(connection, server_hostname=host).close()
    except ssl.SSLCertVerificationError as error:
        raise TargetError(
            f"{spec.kind} at {address} speaks TLS, but the target asks for plain text",
            "add ?ca=FILE, and cert=FILE,key=FILE if it wants a client certificate",
        ) from error
    except OSError:
        return


def _why_closed(session: ssl.SSLSocket, greeting: bytes) -> str:
    """Why the server ends the session instead of answering; "" if it does not."""
    try:
        try:
            session.sendall(greeting)
        finally:
            answer = session.recv(1)  # Also after a failed write: the alert says more.
    except TimeoutError:
        return ""
    except OSError as error:
        return reason_of(error)
    return "" if answer else "it closes the connection"


def _refusal(where: str, credentials: Credentials, reason: str) -> TargetError:
    if "protocol" in reason:
        return TargetError(f"{where} refuses the handshake: {reason}", "it must offer TLS 1.2 or 1.3, and for etcd h2")
    if not credentials.cert:
        return TargetError(f"{where} wants a client certificate: {reason}", "add cert=FILE,key=FILE")
    return TargetError(
        f"{where} refuses the client certificate {credentials.cert}: {reason}",
        "give one that has not expired, allows client authentication and is signed by a CA that the server trusts",
    )
