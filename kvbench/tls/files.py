"""Checks of the PEM files that users name, made before any library sees them."""

import ssl
from typing import NoReturn

FILE_BYTES_MAX = 4 << 20


class CredentialsError(Exception):
    """A certificate, key or user that cannot be used: names the file and why."""

    def __init__(self, what: str, remedy: str) -> None:
        super().__init__(what, remedy)
        self.what = what
        self.remedy = remedy

    def __str__(self) -> str:
        return self.what


def check_files(ca: str, cert: str, key: str) -> None:
    """Raise CredentialsError unless the files (empty: not given) can be used together."""
    if bool(cert) != bool(key):
        given, missing = ("certificate", "key") if cert else ("key", "certificate")
        raise CredentialsError(f"a {given} is given without its {missing}", "give both files, or neither")
    if ca:
        _check_pem(ca, "CA certificate", "CERTIFICATE")
        try:
            ssl.create_default_context(cafile=ca)
        except OSError as error:
            raise CredentialsError(
                f"the CA certificate {ca} is damaged: {reason_of(error)}", "copy the file again"
            ) from error
    if cert:
        _check_pem(cert, "certificate", "CERTIFICATE")
        _check_pem(key, "key", "PRIVATE KEY")
        _check_pair(cert, key)


def reason_of(error: OSError) -> str:
    """OpenSSL's or the system's reason for an error, without codes and source positions."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return error.verify_message.rstrip(".")
    reason = getattr(error, "reason", None)
    return str(reason).lower().replace("_", " ") if reason else (error.strerror or str(error)).partition(" (_ssl")[0]


def _check_pem(path: str, role: str, label: str) -> None:
    try:
        with open(path, "rb") as file:
            content = file.read(FILE_BYTES_MAX)
    except OSError as error:
        raise CredentialsError(
            f"cannot read the {role} {path}: {error.strerror}", "name a PEM file that this user can read"
        ) from error
    if f"{label}-----".encode() not in content:
        raise CredentialsError(
            f"the {role} {path} holds no {label.lower()} in PEM format",
            f"name a file with a BEGIN {label} line; convert DER, PKCS #12 and Java key stores to PEM first",
        )


def _check_pair(cert: str, key: str) -> None:
    def refuse_password() -> NoReturn:
        raise CredentialsError(
            f"the key {key} needs a password", "make an unencrypted copy with openssl pkey -in KEY -out COPY"
        )

    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_cert_chain(cert, key, password=refuse_password)
    except OSError as error:
        raise CredentialsError(
            f"the certificate {cert} and the key {key} cannot be used together: {reason_of(error)}",
            "name the key that belongs to this certificate",
        ) from error
