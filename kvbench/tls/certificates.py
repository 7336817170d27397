"""A throw-away certificate authority for the clusters that kvbench starts. Keys are RSA-2048, like kubeadm's."""

import ipaddress
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import rsa
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from kvbench.tls.contexts import is_ip_address

LOOPBACK = ("localhost", "127.0.0.1", "::1")
VALID_DAYS = 365


class Identity(NamedTuple):
    """Paths of PEM files: whom to trust, and the certificate and key to present."""

    ca: str
    cert: str
    key: str


class Authority:
    """Writes ``NAME.crt`` and the certificates it issues into ``folder``. Its own key never leaves memory."""

    def __init__(self, folder: Path, name: str = "ca") -> None:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._folder, self._name, self._key = folder, name, _new_key()
        builder = self._builder(name, self._key, VALID_DAYS)
        builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        signing = x509.KeyUsage(
            False,
            False,
            False,
            False,
            False,
            key_cert_sign=True,
            crl_sign=True,
            encipher_only=False,
            decipher_only=False,
        )
        self.ca = self._sign(name, builder.add_extension(signing, critical=True))

    def issue(self, name: str, hosts: Sequence[str] = LOOPBACK, days: int = VALID_DAYS) -> Identity:
        """Write ``NAME.crt`` and ``NAME.key``, for use as server and as client, expiring ``days`` from now."""
        key = _new_key()
        names = [x509.IPAddress(ipaddress.ip_address(h)) if is_ip_address(h) else x509.DNSName(h) for h in hosts]
        uses = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH])
        builder = self._builder(name, key, days).add_extension(uses, critical=False)
        cert = self._sign(name, builder.add_extension(x509.SubjectAlternativeName(names), critical=False))
        key_file = self._folder / f"{name}.key"
        key_file.touch(mode=0o600)
        key_file.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
        return Identity(self.ca, cert, str(key_file))

    def _builder(self, name: str, key: rsa.RSAPrivateKey, days: int) -> x509.CertificateBuilder:
        now = datetime.now(UTC)
        return (
            x509.CertificateBuilder()
            .subject_name(_common_name(name))
            .issuer_name(_common_name(self._name))
            .public_key(key.public_key())
            .serial_number(x509.random_serial_number())
            .not_valid_before(now + timedelta(days=min(days, 0) - 1))
            .not_valid_after(now + timedelta(days=days))
            .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
            .add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(self._key.public_key()), critical=False)
        )

    def _sign(self, name: str, builder: x509.CertificateBuilder) -> str:
        path = self._folder / f"{name}.crt"
        path.write_bytes(builder.sign(self._key, SHA256()).public_bytes(Encoding.PEM))
        return str(path)


def _new_key() -> rsa.RSAPrivateKey:
    return rsa.generate_private_key(public_exponent=65537, key_size=2048)


def _common_name(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
