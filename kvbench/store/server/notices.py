"""What a member says on standard error while it runs: what an operator has to know and no client is told."""

import sys
import time

from kvbench.grpc_server.grpc_records import Connections
from kvbench.store.server.server_records import CONNECTED, Figure, Server
from kvbench.tls.library import reason_text
from kvbench.wire.peer import PeerError

LOOK_S = 1.0
"""Between two looks."""
AGAIN_S = 10.0
"""Between two lines about the same."""

_COUNTERS = (Figure.TURNED_AWAY, Figure.DISPLACED, Figure.STRANGERS, Figure.TLS_FAILURES, Figure.TLS_MISMATCHES)
_STRANGERS: dict[int, str] = {
    PeerError.OTHER_CLUSTER: "it belongs to another cluster or one of another size: are --peers and --cluster-token the"
    " same everywhere?",
    PeerError.NOT_A_MEMBER: "it claims to be this member, or one that does not exist: is each --member given once?",
    PeerError.NO_PROOF: "it does not know this cluster's secret: it is not a member, or some members were started by"
    " --members and others by --member",
    PeerError.OTHER_FORMAT: "it is a version of kvbench with an incompatible protocol",
}


def say(text: str) -> None:
    """A line on standard error."""
    print(f"kvbench: {text}", file=sys.stderr, flush=True)


class Notices:
    """Looks at a member's figures from time to time."""

    def __init__(self, server: Server, end: Connections) -> None:
        self._server, self._end = server, end
        self._reported = dict.fromkeys(_COUNTERS, 0)
        self._reported_s = dict.fromkeys([*self._reported, Figure.READY], time.monotonic() - AGAIN_S)
        self._reported_s[Figure.READY] += AGAIN_S

    def look(self) -> None:
        """Say what is new since the last look."""
        places = len(self._end.links) - int(self._end.state[0]["places_kept"])
        why = f"the limit of {places:,} is reached (--connections)"
        if turned_away := self._new(Figure.TURNED_AWAY):
            say(f"{turned_away:,} connections turned away: {why}")
        if displaced := self._new(Figure.DISPLACED):
            say(f"{displaced:,} idle connections closed for new ones: {why}")
        if failures := self._new(Figure.TLS_FAILURES):
            cause = reason_text(int(self._server.figures[Figure.TLS_REASON]))
            say(f"TLS failed on {failures:,} connections, most recently: {cause}")
        if mismatches := self._new(Figure.TLS_MISMATCHES):
            state = self._server.state
            clients, peers = ("TLS" if state[name][0] else "plain text" for name in ("client_context", "peer_context"))
            say(f"{mismatches:,} connections refused: clients must use {clients}, and other members {peers}")
        reason = _STRANGERS.get(int(self._server.figures[Figure.STRANGER_CODE]))
        if reason and self._new(Figure.STRANGERS):
            say(f"another member was refused: {reason}")
        if self._server.figures[Figure.READY] == 0 and self._is_due(Figure.READY):
            others = int((self._server.ways["address_bytes"] > 0).sum()) - 1
            connected = int((self._server.ways["state"] == CONNECTED).sum())
            say(f"not serving yet: {connected} of {others} other members are connected")

    def _new(self, which: Figure) -> int:
        """By how much a counter grew, if that is to be said now."""
        count = int(self._server.figures[which])
        more = count - self._reported[which]
        if more == 0 or not self._is_due(which):
            return 0
        self._reported[which] = count
        return more

    def _is_due(self, which: Figure) -> bool:
        now = time.monotonic()
        if now - self._reported_s[which] < AGAIN_S:
            return False
        self._reported_s[which] = now
        return True
