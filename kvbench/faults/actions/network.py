"""``cut`` and ``link``: partition or degrade the network around members."""

from abc import abstractmethod
from dataclasses import dataclass

from kvbench.faults.action import Action, OptionError, Resource, option
from kvbench.faults.injection import Injection
from kvbench.targets.intercept import CLIENTS, MEMBERS
from kvbench.targets.intercept.links import CLIENT_NODE, Impairment, Pair
from kvbench.targets.spec import TargetSpec

BOTH, INBOUND, OUTBOUND = "both", "inbound", "outbound"
HOLD, CLOSE = "hold", "close"


@dataclass(frozen=True)
class NetworkAction(Action):
    """Impairs the links between the selected members and the rest. If all are selected, those between any two."""

    traffic: str = option(
        MEMBERS, "the traffic affected: with the other `members`, with `clients`, or `both`.",
        choices=(MEMBERS, CLIENTS, BOTH),
    )  # fmt: skip
    direction: str = option(
        BOTH, "the direction affected, as the selected members see it.", choices=(BOTH, INBOUND, OUTBOUND)
    )

    @property
    @abstractmethod
    def impairment(self) -> Impairment:
        """What happens to each link."""

    @property
    def intercepts(self) -> frozenset[str]:
        return frozenset((MEMBERS, CLIENTS) if self.traffic == BOTH else (self.traffic,))

    def why_not(self, spec: TargetSpec) -> str:
        if self.traffic == MEMBERS and spec.members == 1:
            return f'a single member has no peers: use {spec.kind}?members=3, or traffic = "{CLIENTS}"'
        return ""

    def pairs(self, selected: list[int], nodes: list[int]) -> set[Pair]:
        """The links affected when some of a cluster's nodes are selected."""
        rest = [CLIENT_NODE] if CLIENTS in self.intercepts else []
        if MEMBERS in self.intercepts:
            rest += [node for node in nodes if node not in selected] or selected
        outbound = {(member, other) for member in selected for other in rest if other != member}
        inbound = {(other, member) for member, other in outbound}
        return {OUTBOUND: outbound, INBOUND: inbound, BOTH: outbound | inbound}[self.direction]

    def run(self, injection: Injection) -> None:
        relay = injection.cluster.relay
        assert relay is not None
        injection.begin()
        with relay.impaired(self.pairs(injection.nodes, injection.cluster.nodes), self.impairment):
            injection.hold()

    @property
    def _other_side(self) -> str:
        return {MEMBERS: "peers", CLIENTS: "clients", BOTH: "peers and clients"}[self.traffic]

    def _details(self, *details: str) -> str:
        one_way = "" if self.direction == BOTH else f"{self.direction} only"
        return ", ".join(filter(None, (*details, one_way)))


@dataclass(frozen=True)
class Cut(NetworkAction):
    """A network partition."""

    name = "cut"
    summary = "Partitions the network."
    controls = Resource.NETWORK
    takes_down = True

    connections: str = option(
        HOLD, "`hold` leaves connections open and silent, like a dead switch; `close` resets them, like a firewall"
        " that rejects packets.", choices=(HOLD, CLOSE),
    )  # fmt: skip

    @property
    def impairment(self) -> Impairment:
        return Impairment(held=self.connections == HOLD, closed=self.connections == CLOSE)

    def title(self, subject: str) -> str:
        connections = "connections held" if self.connections == HOLD else "connections closed"
        return f"{subject} cut off from {self._other_side} ({self._details(connections)})"

    def validate(self, whom: str, for_s: float) -> None:
        if self.connections == CLOSE and self.direction != BOTH:
            raise OptionError("direction", f'needs connections = "{HOLD}": a closed connection is closed both ways')


@dataclass(frozen=True)
class Link(NetworkAction):
    """A slow network. It may overlap with any other fault."""

    name = "link"
    summary = "Adds network delay and jitter, or limits bandwidth."
    controls = Resource.NONE

    delay_ms: float = option(0.0, "the delay added in each direction.", "ms", most=60_000)
    jitter_ms: float = option(0.0, "the delay varies uniformly by up to this much either way.", "ms", most=60_000)
    bandwidth_mbit_s: float = option(0.0, "the limit for each link and direction. 0: none.", "Mbit/s", most=100_000)

    @property
    def impairment(self) -> Impairment:
        return Impairment(
            delay_s=self.delay_ms / 1e3, jitter_s=self.jitter_ms / 1e3, bytes_per_s=self.bandwidth_mbit_s * 1e6 / 8
        )

    def title(self, subject: str) -> str:
        details = self._details(
            f"{self.delay_ms:g} ms" if self.delay_ms else "",
            f"{self.jitter_ms:g} ms jitter" if self.jitter_ms else "",
            f"{self.bandwidth_mbit_s:g} Mbit/s" if self.bandwidth_mbit_s else "",
        )
        return f"{subject} on a slow link to {self._other_side} ({details})"

    def validate(self, whom: str, for_s: float) -> None:
        if self.jitter_ms > self.delay_ms:
            raise OptionError("jitter_ms", f"can be at most delay_ms ({self.delay_ms:g}): a delay cannot be negative")
        if 0 < self.bandwidth_mbit_s < 0.001:
            raise OptionError("bandwidth_mbit_s", 'has to be at least 0.001; what = "cut" stops all traffic')
        if not (self.delay_ms or self.bandwidth_mbit_s):
            raise OptionError("what", 'is "link", which needs delay_ms or bandwidth_mbit_s')
