"""ZooKeeper started here.

Left at ZooKeeper's defaults: tickTime 2,000 ms (so sessions of 4 to 40 s) and syncLimit 5 unless ``ticktime=`` and
``synclimit=`` say otherwise, packets up to 1 MiB, log files allocated
64 MiB at a time, the JVM's own choice of collector (G1; Serial on fewer than 2 cores, so ``cpus=0`` changes it), no
-Xms, so that resident memory is what was used. A single member runs "standalone", without the quorum protocol.

Changed, so that it is the server that is measured and not a limit: connections per address without limit (60), a
million requests outstanding (1,000), a listen backlog of 4,096 (50: a thousand connections at once would wait for
lost SYNs). No admin server, four-letter words allowed, logs at WARN (Logback without a configuration logs at DEBUG).
The JVM ends itself when out of memory, and keeps no performance data file.

No letter of a path reaches the server but those of the jars: it reads its configuration as Latin-1 and splits its class
path at colons, so its own files are named from the folder that it runs in.
"""

import re
import ssl
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any

from kvbench.measure import machine
from kvbench.targets import jars
from kvbench.targets.asking import four_letter_word, parse_srvr
from kvbench.targets.cluster import LocalCluster, MemberPlan
from kvbench.targets.commands import ask
from kvbench.targets.found import FoundServer
from kvbench.targets.intercept import MEMBERS
from kvbench.targets.intercept.links import Route
from kvbench.targets.ports import LOOPBACK
from kvbench.targets.running import Member, TargetError
from kvbench.targets.spec import TargetSpec

OUTSTANDING_LIMIT = 1_000_000
LISTEN_BACKLOG = 4_096
HEAP_BYTES_MAX = 4 << 30
LEADER_CONNECT_S = 0.5
"""How long a follower keeps dialing a new leader that does not listen yet."""
SNAPSHOTS = "zk_snapshot_files"
"""As a counter: srvr tells nothing of snapshots, and mntr costs too much."""
_MODE = re.compile(r"^Mode: (\w+)", re.MULTILINE)
_SERVES = ("leader", "follower", "standalone")
_HERE = "/proc/self/cwd"
"""The server's working folder, its member's data folder; an absolute path, since ZooKeeper warns of others."""

_LOGBACK = """<configuration>
  <appender name="out" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%d{ISO8601} %-5level %logger{0} %msg%n</pattern></encoder>
  </appender>
  <root level="WARN"><appender-ref ref="out"/></root>
</configuration>
"""
_LOG4J = """log4j.rootLogger=WARN, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=%d{ISO8601} %-5p %c{1} %m%n
"""


class LocalZookeeper(LocalCluster):
    """One or more ZooKeeper servers on loopback."""

    peer_ports_each = 2
    wal_pattern = "data/version-2/log.*"

    def __init__(self, spec: TargetSpec, server: FoundServer, folder: Path) -> None:
        super().__init__(spec, server, folder)
        java = jars.find_java()
        if java is None:
            raise TargetError(
                f"ZooKeeper {server.version} needs Java, which is neither in JAVA_HOME nor on PATH", jars.REMEDY_NO_JAVA
            )
        self._java = java
        self._configurations: dict[str, str] = {}
        self.heap_bytes = spec.heap_bytes or default_heap_bytes()
        if spec.tls and MEMBERS in spec.intercept:
            self.warnings.append(
                "only clients use TLS: faults between ZooKeeper's members need their traffic in plain text"
            )

    def prepare(self, plan: MemberPlan, plans: list[MemberPlan]) -> tuple[str, ...]:
        """Write zoo.cfg, myid and the log configurations; flags go on the command line, where the manifest has them."""
        data, configuration = plan.data_folder / "data", plan.data_folder / "conf"
        data.mkdir(exist_ok=True)
        configuration.mkdir(exist_ok=True)
        peers = [replace(other, peer_ports=self._peer_ports(plan, other)) for other in plans]
        self._configurations[plan.name] = _zoo_cfg(plan, peers, self.spec)
        files = {
            data / "myid": f"{plan.index + 1}\n",
            configuration / "zoo.cfg": self._configurations[plan.name],
            configuration / "logback.xml": _LOGBACK,
            configuration / "log4j.properties": _LOG4J,
        }
        for path, text in files.items():
            path.write_text(text, encoding="ascii")
        snapshots, fsync = self.settings
        return (
            self._java,
            f"-Xmx{self.heap_bytes >> 20}m",
            "-XX:+ExitOnOutOfMemoryError",
            "-XX:-UsePerfData",
            f"-Dlogback.configurationFile={_HERE}/conf/logback.xml",
            f"-Dlog4j.configuration=file:{_HERE}/conf/log4j.properties",
            "-Dzookeeper.jmx.log4j.disable=true",
            "-Dzookeeper.admin.enableServer=false",
            "-Dzookeeper.4lw.commands.whitelist=*",
            f"-Dzookeeper.globalOutstandingLimit={OUTSTANDING_LIMIT}",
            *snapshots.flags,
            *fsync.flags,
            *(self.certificates.zookeeper_flags() if self.certificates else ()),
            "-cp",
            ":".join(jars.without_colons(self.server.paths, plan.data_folder / "lib")),
            jars.MAIN_CLASS,
            f"{_HERE}/conf/zoo.cfg",
        )

    def _peer_ports(self, caller: MemberPlan, callee: MemberPlan) -> tuple[int, ...]:
        """The quorum and election ports of ``callee``, as the configuration of ``caller`` has them."""
        if caller is callee or self.relay is None or MEMBERS not in self.spec.intercept:
            return callee.peer_ports
        quorum, election = callee.peer_ports
        # A member with a higher id hangs up and calls back at the port that the caller announces. That has to be the
        # relay's, or the election would get around a cut. Both have five digits, so the message keeps its length.
        announced = caller.peer_ports[1]
        rewrite = f":{announced}", f":{self.relay.reserve(callee.index, announced):05d}"
        return (
            self.relay.route(Route(caller.index, callee.index, quorum, retry_s=LEADER_CONNECT_S)),
            self.relay.route(Route(caller.index, callee.index, election, rewrite=rewrite)),
        )

    def is_serving(self, member: Member) -> bool:
        """Whether it leads, follows or stands alone."""
        return server_state(member.address, self.tls) in _SERVES

    def not_ready_because(self) -> str:
        """Every member serving, with exactly one leader or one standalone server."""
        states = {member.name: server_state(member.address, self.tls) for member in self.members}
        waiting = [name for name, state in states.items() if state not in _SERVES]
        if waiting:
            return f"{', '.join(waiting)} not serving"
        leaders = sum(state in ("leader", "standalone") for state in states.values())
        return "" if leaders == 1 else f"{leaders} members report being the leader"

    def leader_address(self) -> str | None:
        """The first member that leads or stands alone."""
        return next((member.address for member in self.members if leads(member.address, self.tls)), None)

    def counters(self, member: Member) -> dict[str, float]:
        """srvr, whose cost does not depend on the data, and of members started here the number of snapshots written."""
        found = parse_srvr(four_letter_word(member.metrics_address or member.address, "srvr", self.tls) or "")
        if found and member.data_folder is not None:
            found[SNAPSHOTS] = float(sum(1 for _ in member.data_folder.glob("**/version-2/snapshot.*")))
        return found

    def timeouts(self) -> str:
        """syncLimit x tickTime; a connection that closes is noticed at once."""
        limit_s = self.spec.tick_ms * self.spec.sync_ticks / 1000
        return f"tickTime {self.spec.tick_ms:,} ms, silent members dropped after {limit_s:g} s"

    def describe_kind(self) -> dict[str, Any]:
        """heap_bytes, the JVM, and each member's zoo.cfg."""
        return {
            "heap_bytes": self.heap_bytes,
            "java": self._java_version,
            "configuration": dict(self._configurations),
        }

    @cached_property
    def _java_version(self) -> list[str]:
        return ask([self._java, "-version"]).strip().splitlines()


def server_state(address: str, tls: ssl.SSLContext | None = None) -> str:
    """ "leader", "follower", "standalone" or the like; "" when the server does not answer or does not serve yet."""
    found = _MODE.search(four_letter_word(address, "srvr", tls) or "")
    return "" if found is None else found.group(1).lower()


def leads(address: str, tls: ssl.SSLContext | None = None) -> bool:
    """Whether the server at ``address`` is the leader, or alone."""
    return server_state(address, tls) in ("leader", "standalone")


def default_heap_bytes() -> int:
    """A member's heap when ``heap=`` is not given: 4 GiB, or a quarter of this machine's (or container's) memory if
    that is less.
    """
    return min(HEAP_BYTES_MAX, machine.memory().total_bytes // 4) >> 20 << 20


def _zoo_cfg(plan: MemberPlan, plans: list[MemberPlan], spec: TargetSpec) -> str:
    port = "secureClientPort" if spec.tls else "clientPort"
    lines = [
        f"tickTime={spec.tick_ms}",
        f"initLimit={max(10, 2 * spec.sync_ticks)}",
        f"syncLimit={spec.sync_ticks}",
        f"dataDir={_HERE}/data",
        f"{port}={plan.client_port}",
        f"{port}Address={LOOPBACK}",
        f"clientPortListenBacklog={LISTEN_BACKLOG}",
        "maxClientCnxns=0",
    ]
    if spec.tls and MEMBERS not in spec.intercept:
        lines.append("sslQuorum=true")
    if len(plans) > 1:
        lines += [
            f"server.{member.index + 1}={LOOPBACK}:{member.peer_ports[0]}:{member.peer_ports[1]}" for member in plans
        ]
    return "\n".join(lines) + "\n"
