"""Finds OpenSSL's shared library and declares the functions that Python calls in it."""

import ctypes
import importlib.util
from ctypes import c_char_p, c_int, c_long, c_ulong, c_void_p
from functools import cache
from typing import Any

from kvbench.tls.files import CredentialsError

_SYSTEM_LIBRARIES = ("libssl.so.3", "libssl.so.1.1")
_SIGNATURES: dict[str, tuple[Any, ...]] = {
    "TLS_method": (c_void_p,),
    "SSL_CTX_new": (c_void_p, c_void_p),
    "SSL_CTX_free": (None, c_void_p),
    "SSL_CTX_ctrl": (c_long, c_void_p, c_int, c_long, c_void_p),
    "SSL_CTX_set_options": (c_ulong, c_void_p, c_ulong),
    "SSL_CTX_set_num_tickets": (c_int, c_void_p, c_ulong),
    "SSL_CTX_set_verify": (None, c_void_p, c_int, c_void_p),
    "SSL_CTX_set_default_verify_paths": (c_int, c_void_p),
    "SSL_CTX_load_verify_locations": (c_int, c_void_p, c_char_p, c_char_p),
    "SSL_CTX_use_certificate_chain_file": (c_int, c_void_p, c_char_p),
    "SSL_CTX_use_PrivateKey_file": (c_int, c_void_p, c_char_p, c_int),
    "SSL_CTX_set_alpn_protos": (c_int, c_void_p, c_char_p, c_int),
    "SSL_CTX_set_alpn_select_cb": (None, c_void_p, c_void_p, c_void_p),
    "SSL_select_next_proto": (c_int, c_void_p, c_void_p, c_char_p, c_int, c_void_p, c_int),
    "SSL_CTX_get0_param": (c_void_p, c_void_p),
    "X509_VERIFY_PARAM_set_flags": (c_int, c_void_p, c_ulong),
    "X509_VERIFY_PARAM_set1_host": (c_int, c_void_p, c_char_p, c_ulong),
    "X509_VERIFY_PARAM_set1_ip_asc": (c_int, c_void_p, c_char_p),
    "X509_verify_cert_error_string": (c_char_p, c_long),
    "ERR_get_error": (c_ulong,),
    "ERR_clear_error": (None,),
    "ERR_reason_error_string": (c_char_p, c_ulong),
}
"""Result type, then argument types."""
_NAMES_BEFORE_3 = {"SSL_get1_peer_certificate": "SSL_get_peer_certificate"}


@cache
def libssl() -> ctypes.CDLL:
    """The OpenSSL that Python's ``ssl`` is linked with; the system's only if Python hides its own (uv's builds do).

    The order matters: two shared versions of OpenSSL cannot live in one process.
    """
    module = importlib.util.find_spec("_ssl")
    own = [module.origin] if module and module.has_location else []
    for path in (*own, *_SYSTEM_LIBRARIES):
        try:
            library = ctypes.CDLL(path)
            for name, (result, *arguments) in _SIGNATURES.items():
                function = getattr(library, name)
                function.restype, function.argtypes = result, arguments
        except (OSError, AttributeError):
            continue
        return library
    raise CredentialsError(
        "TLS needs OpenSSL 1.1.1 or later as a shared library, and none was found",
        "install it (Debian: apt install libssl3), or use --engine grpcio for etcd",
    )


def address_of(name: str) -> int:
    """The address of one of OpenSSL's functions."""
    function = getattr(libssl(), name, None) or getattr(libssl(), _NAMES_BEFORE_3[name])
    return ctypes.cast(function, c_void_p).value or 0


def reason_text(reason: int) -> str:
    """OpenSSL's text for an error code, or for a negated result of certificate verification."""
    text = libssl().X509_verify_cert_error_string(-reason) if reason < 0 else libssl().ERR_reason_error_string(reason)
    return text.decode() if text else "the connection was closed"
