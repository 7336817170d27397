"""etcd started here.

Left at etcd's defaults, since they are what its users run: heartbeat 100 ms and election 1,000 ms (unless
``heartbeat=`` and ``election=`` say otherwise), no automatic
compaction (so every revision is kept, as ZooKeeper keeps none), requests up to 1.5 MiB, 128 operations per
transaction, no cap on streams. Changed: quota (the same for every store that has one, 8 GiB unless ``quota=`` says
otherwise; etcd's own 2 GiB would end a long run), log level warn, loopback only. ``ETCD_*`` and Go's GOGC, GOMAXPROCS
and the like are kept out of its environment.
"""

import json
import re
import ssl
import time
import uuid
from functools import cached_property
from pathlib import Path
from typing import Any

from kvbench.targets.asking import http_get, http_get_json, parse_metrics
from kvbench.targets.cluster import LocalCluster, MemberPlan
from kvbench.targets.commands import ask
from kvbench.targets.found import FoundServer
from kvbench.targets.intercept.links import Route
from kvbench.targets.ports import LOOPBACK
from kvbench.targets.running import Member, TargetError
from kvbench.targets.spec import TargetSpec
from kvbench.targets.versions import minor_version

_LEADER_GAUGE = re.compile(r"^etcd_server_is_leader (\d+)$", re.MULTILINE)

CHANGE_PATIENCE_S = 15.0
"""etcd changes its members only once the others have been connected for 5 s."""


class EtcdApiCluster(LocalCluster):
    """Members started here that speak etcd's API: etcd and the built-in store."""

    def is_serving(self, member: Member) -> bool:
        """Whether /health says so."""
        health = http_get_json(member.address, "/health", self.tls)
        return isinstance(health, dict) and str(health.get("health")).lower() == "true"

    def leader_address(self) -> str | None:
        """The first member whose etcd_server_is_leader is 1."""
        return next((member.address for member in self.members if is_leader(member.address, self.tls)), None)

    def counters(self, member: Member) -> dict[str, float]:
        """/metrics, without what is left out by parse_metrics."""
        text = http_get(member.metrics_address or member.address, "/metrics", self.tls)
        return {} if text is None else parse_metrics(text)


class LocalEtcd(EtcdApiCluster):
    """One or more etcd members on loopback."""

    peer_ports_each = 1
    wal_pattern = "data/member/wal/*.wal"

    def __init__(self, spec: TargetSpec, server: FoundServer, folder: Path) -> None:
        super().__init__(spec, server, folder)
        self._token = f"kvbench-{uuid.uuid4().hex[:12]}"

    def prepare(self, plan: MemberPlan, plans: list[MemberPlan]) -> tuple[str, ...]:
        """etcd takes everything from its command line."""
        snapshots, fsync = self.settings
        cluster = ",".join(f"{member.name}={self._advertised_url(member)}" for member in plans)
        command = [
            str(self.server.path),
            f"--name={plan.name}",
            f"--data-dir={plan.data_folder / 'data'}",
            f"--listen-client-urls={self._url(plan.client_port)}",
            f"--advertise-client-urls={self._url(plan.client_port)}",
            f"--listen-peer-urls={self._url(plan.peer_ports[0])}",
            f"--initial-advertise-peer-urls={self._advertised_url(plan)}",
            f"--initial-cluster={cluster}",
            "--initial-cluster-state=new",
            f"--initial-cluster-token={self._token}",
            f"--heartbeat-interval={self.spec.heartbeat_ms}",
            f"--election-timeout={self.spec.election_ms}",
            "--log-level=warn",
            f"--quota-backend-bytes={self.spec.quota_bytes}",
            *snapshots.flags,
            *fsync.flags,
            *(self.certificates.etcd_flags() if self.certificates else ()),
        ]
        if minor_version(self.version) < (3, 5):
            # Its old logger knows no --log-level.
            command.append("--logger=zap")
        return tuple(command)

    def prepare_anew(self, plan: MemberPlan, plans: list[MemberPlan]) -> tuple[str, ...]:
        """etcd takes nobody back without data: the old member is removed, and a new one added in its place."""
        asked = next(member.address for member in plans if member is not plan)
        listed = http_get_json(asked, "/v3/cluster/member/list", self.tls, body=b"{}") or {}
        known = next((each["ID"] for each in listed.get("members", []) if each.get("name") == plan.name), None)
        steps = [("add", {"peerURLs": [self._advertised_url(plan)]})]
        if known is not None:
            steps.insert(0, ("remove", {"ID": known}))
        give_up = time.monotonic() + CHANGE_PATIENCE_S
        for step, request in steps:
            while (
                http_get_json(asked, f"/v3/cluster/member/{step}", self.tls, body=json.dumps(request).encode()) is None
            ):
                if time.monotonic() > give_up:
                    raise TargetError(
                        f"etcd would not {step} member {plan.name}, which has lost its data", "see its log below"
                    )
                time.sleep(0.2)
        return (*self.prepare(plan, plans), "--initial-cluster-state=existing")

    def _url(self, port: int) -> str:
        return f"{'https' if self.spec.tls else 'http'}://{LOOPBACK}:{port}"

    def _advertised_url(self, plan: MemberPlan) -> str:
        """Where all other members dial this one."""
        return self._url(self.dial_port(Route(None, plan.index, plan.peer_ports[0])))

    def not_ready_because(self) -> str:
        """Every member healthy, the member list complete, and exactly one leader."""
        for member in self.members:
            if not self.is_serving(member):
                return f"member {member.name} does not report healthy"
        listed = http_get_json(self.members[0].address, "/v3/cluster/member/list", self.tls, body=b"{}")
        entries = listed.get("members", []) if isinstance(listed, dict) else []
        published = sum(1 for entry in entries if entry.get("clientURLs"))
        if published != len(self.members):
            return f"{published} of {len(self.members)} members have joined"
        leaders = sum(1 for member in self.members if is_leader(member.address, self.tls))
        return "" if leaders == 1 else f"{leaders} members report being the leader"

    def describe_kind(self) -> dict[str, Any]:
        """quota_bytes, and the build as etcd states it (Go version and commit change its speed)."""
        return {"quota_bytes": self.spec.quota_bytes, "build": self._build}

    @cached_property
    def _build(self) -> list[str]:
        return ask([str(self.server.path), "--version"]).strip().splitlines()


def is_leader(address: str, tls: ssl.SSLContext | None = None) -> bool:
    """Whether the etcd at ``address`` says in /metrics that it is the leader."""
    found = _LEADER_GAUGE.search(http_get(address, "/metrics", tls) or "")
    return found is not None and found.group(1) == "1"
