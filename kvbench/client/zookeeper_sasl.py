"""Answers ZooKeeper's SASL DIGEST-MD5 challenges. Kernels call back into Python for it, once per step of a login."""

import ctypes

from puresasl.client import SASLClient

from kvbench.client.zookeeper_records import SASL_BYTES_MAX, ZooKeeperClient
from kvbench.net.net_records import Net

_SERVICE, _HOST = "zookeeper", "zk-sasl-md5"
"""Every ZooKeeper server calls itself this in the exchange."""
_CALLBACK = ctypes.CFUNCTYPE(ctypes.c_int64, *[ctypes.c_int64] * 4)


class SaslResponder:
    """Makes ``client`` log in by SASL instead of the digest scheme. Must live as long as the client is in use."""

    def __init__(self, client: ZooKeeperClient, net: Net, user: str, password: str) -> None:
        self._net, self._user, self._password = net, user, password
        self._exchanges: dict[int, SASLClient] = {}
        self._callback = _CALLBACK(self._respond)
        client.sasl[0] = ctypes.cast(self._callback, ctypes.c_void_p).value or 0

    def _respond(self, connection: int, at: int, size: int, to: int) -> int:
        """Answer the challenge at ``rx[at]`` at ``tx[to]``. Returns the answer's size, 0 when done, -1 on failure."""
        challenge = bytes(self._net.rx[at : at + size])
        try:
            if challenge.startswith(b"rspauth="):
                self._exchanges.pop(connection).process(challenge)
                return 0
            exchange = self._exchanges[connection] = SASLClient(
                _HOST, _SERVICE, "DIGEST-MD5", username=self._user, password=self._password
            )
            answer = exchange.process(challenge)
            memoryview(self._net.tx.data)[to : to + SASL_BYTES_MAX][: len(answer)] = answer
        except Exception:  # An exception cannot pass through the kernel that called.
            return -1
        return len(answer)
