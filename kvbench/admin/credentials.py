"""TLS files, user name and password for connecting to a target."""

import ssl
from dataclasses import dataclass, field

from kvbench.tls.files import check_files


@dataclass(frozen=True)
class Credentials:
    """TLS files (PEM) and a user. Everything empty: plain text and nobody in particular."""

    ca: str = ""
    """File of the authority that signed the servers' certificates; empty with ``cert`` set: the system's own."""
    cert: str = ""
    """File of the client's certificate."""
    key: str = ""
    """File of the client's private key."""
    user: str = ""
    password: str = field(default="", repr=False)
    tls: bool = False
    """Use TLS with the system's authorities although no file is named."""
    sasl: bool = False
    """ZooKeeper: log in by SASL DIGEST-MD5 instead of the digest scheme."""

    @property
    def uses_tls(self) -> bool:
        """Whether connections are TLS."""
        return self.tls or bool(self.ca or self.cert or self.key)

    def ssl_context(self) -> ssl.SSLContext | None:
        """A new context for Python's own connections, None for plain text. Raises CredentialsError."""
        if not self.uses_tls:
            return None
        check_files(self.ca, self.cert, self.key)
        # Not create_default_context: since Python 3.13 it rejects certificates that etcdctl and the engine accept.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        if self.ca:
            context.load_verify_locations(self.ca)
        else:
            context.set_default_verify_paths()
        if self.cert:
            context.load_cert_chain(self.cert, self.key)
        return context


NOBODY = Credentials()
