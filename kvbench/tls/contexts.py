"""OpenSSL contexts (SSL_CTX) for clients and servers. Kernels make sessions from their addresses."""

import ctypes
import ipaddress
import os
import ssl
import weakref

from kvbench.tls.files import CredentialsError, check_files
from kvbench.tls.library import libssl, reason_text

# From OpenSSL's ssl.h and tls1.h.
_CTRL_MODE, _CTRL_SESSION_CACHE, _CTRL_MIN_VERSION = 33, 44, 123
_PARTIAL_WRITE, _MOVING_WRITE_BUFFER = 1, 2
_VERIFY_PEER, _REQUIRE_CERTIFICATE = 1, 2
_PEM = 1
_NEGOTIATED, _EXTENSION_OK, _EXTENSION_IGNORED = 1, 0, 3

_HTTP2 = b"\x02h2"
_SERVER_PROTOCOLS = b"\x08http/1.1" + _HTTP2
"""In order of preference: gRPC clients offer h2 alone, and whoever offers both is after /metrics or /health."""


class Context:
    """An SSL_CTX for TLS 1.2 and 1.3. ``address`` is valid while this object lives. Raises CredentialsError."""

    def __init__(self, ca: str, cert: str, key: str) -> None:
        check_files(ca, cert, key)
        library = libssl()
        self.address: int = library.SSL_CTX_new(library.TLS_method())
        _require(self.address, "its configuration")
        weakref.finalize(self, library.SSL_CTX_free, self.address).atexit = False
        library.SSL_CTX_ctrl(self.address, _CTRL_MIN_VERSION, ssl.TLSVersion.TLSv1_2, None)
        # Write buffers are compacted, and grow, between a blocked write and its repetition.
        library.SSL_CTX_ctrl(self.address, _CTRL_MODE, _PARTIAL_WRITE | _MOVING_WRITE_BUFFER, None)
        library.SSL_CTX_set_options(self.address, ssl.OP_NO_RENEGOTIATION | ssl.OP_NO_TICKET)
        # Like Go, accept an intermediate CA as the trust anchor.
        library.X509_VERIFY_PARAM_set_flags(library.SSL_CTX_get0_param(self.address), ssl.VERIFY_X509_PARTIAL_CHAIN)
        if ca:
            _require(library.SSL_CTX_load_verify_locations(self.address, os.fsencode(ca), None), ca)
        if cert:
            _require(library.SSL_CTX_use_certificate_chain_file(self.address, os.fsencode(cert)), cert)
            _require(library.SSL_CTX_use_PrivateKey_file(self.address, os.fsencode(key), _PEM), key)


class ClientContext(Context):
    """Accepts only a certificate for ``host`` that is signed by ``ca`` (empty: by one of the system's CAs)."""

    def __init__(self, host: str, ca: str = "", cert: str = "", key: str = "", *, http2: bool = False) -> None:
        super().__init__(ca, cert, key)
        library, name = libssl(), host.encode("idna")
        if not ca:
            _require(library.SSL_CTX_set_default_verify_paths(self.address), "the system's CA certificates")
        library.SSL_CTX_set_verify(self.address, _VERIFY_PEER, None)
        parameters = library.SSL_CTX_get0_param(self.address)
        self._name = ctypes.create_string_buffer(name)
        self.server_name = 0
        """Address of the name to send (SNI); 0 for an IP address, which must not be sent."""
        if is_ip_address(host):
            _require(library.X509_VERIFY_PARAM_set1_ip_asc(parameters, name), host)
        else:
            _require(len(name) and library.X509_VERIFY_PARAM_set1_host(parameters, name, len(name)), repr(host))
            self.server_name = ctypes.addressof(self._name)
        if http2:
            library.SSL_CTX_set_alpn_protos(self.address, _HTTP2, len(_HTTP2))


class ServerContext(Context):
    """Presents ``cert``. With ``ca``, every client must present a certificate signed by it, as with etcd."""

    def __init__(self, cert: str, key: str, ca: str = "") -> None:
        super().__init__(ca, cert, key)
        library = libssl()
        if ca:
            library.SSL_CTX_set_verify(self.address, _VERIFY_PEER | _REQUIRE_CERTIFICATE, None)
        library.SSL_CTX_ctrl(self.address, _CTRL_SESSION_CACHE, 0, None)
        library.SSL_CTX_set_num_tickets(self.address, 0)
        library.SSL_CTX_set_alpn_select_cb(self.address, _select_protocol, None)


@ctypes.CFUNCTYPE(ctypes.c_int, *[ctypes.c_void_p] * 4, ctypes.c_uint, ctypes.c_void_p)
def _select_protocol(_session: int, chosen: int, chosen_bytes: int, offered: int, offered_bytes: int, _: int) -> int:
    """OpenSSL's ALPN callback. It takes the GIL, once per handshake."""
    result = libssl().SSL_select_next_proto(
        chosen, chosen_bytes, _SERVER_PROTOCOLS, len(_SERVER_PROTOCOLS), offered, offered_bytes
    )
    return _EXTENSION_OK if result == _NEGOTIATED else _EXTENSION_IGNORED


def is_ip_address(host: str) -> bool:
    """Whether ``host`` is an IPv4 or IPv6 address rather than a name."""
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def _require(result: int | None, subject: str) -> None:
    if not result:
        code = libssl().ERR_get_error()
        libssl().ERR_clear_error()
        reason = reason_text(code) if code else "invalid value"
        raise CredentialsError(f"OpenSSL cannot use {subject}: {reason}", "correct or replace it")
