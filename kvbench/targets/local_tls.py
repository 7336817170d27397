"""Certificates and server flags for clusters that are started with ``tls=on``."""

import shutil
import tempfile
from pathlib import Path

from kvbench.targets.guard import guard


class LocalTls:
    """A CA with one certificate for the members and one for kvbench, in a private folder outside the results."""

    def __init__(self) -> None:
        from kvbench.tls.certificates import Authority  # imports cryptography

        guard().start()
        self._folder = Path(tempfile.mkdtemp(prefix="kvbench-tls-"))
        guard().watch_folder(self._folder)
        authority = Authority(self._folder)
        self.server, self.client = authority.issue("server"), authority.issue("kvbench")
        self._key_store = self._folder / "server.pem"
        self._key_store.write_bytes(Path(self.server.key).read_bytes() + Path(self.server.cert).read_bytes())

    def etcd_flags(self) -> list[str]:
        """For etcd and the built-in store: mutual TLS with clients and between members."""
        ca, cert, key = self.server
        flags = (f"cert-file={cert}", f"key-file={key}", f"trusted-ca-file={ca}", "client-cert-auth")
        return [prefix + flag for prefix in ("--", "--peer-") for flag in flags]

    def zookeeper_flags(self) -> list[str]:
        """System properties for ``secureClientPort`` and ``sslQuorum``."""
        stores = (
            f"keyStore.location={self._key_store}",
            f"trustStore.location={self.server.ca}",
            "trustStore.type=PEM",
        )
        return [
            "-Dzookeeper.serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
            *(f"-Dzookeeper.{side}.{store}" for side in ("ssl", "ssl.quorum") for store in stores),
        ]

    def remove(self) -> None:
        """Delete the files; safe to call twice."""
        shutil.rmtree(self._folder, ignore_errors=True)
        guard().forget_folder(self._folder)
