"""Parses the text of ``--target``. The options are described in docs/reference/target-options.md."""

import difflib
import os
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace

from kvbench.admin.credentials import Credentials
from kvbench.store_kinds import ETCD, EXTERNAL_STORES, STORE_KINDS, StoreKind, store_kind
from kvbench.targets.etcdctl_environment import read_etcdctl
from kvbench.targets.intercept import INTERCEPTS
from kvbench.targets.metrics_urls import MetricsUrl, by_member, parse_metrics_url
from kvbench.targets.spec_text import (
    DEFAULT_PORTS,
    TargetSpecError,
    asks_for_tls,
    parse_addresses,
    parse_bytes,
    parse_cpus,
    split_options,
    unquoted,
)

__all__ = ["DEFAULT_PORTS", "KINDS", "TargetSpec", "TargetSpecError", "parse_bytes", "parse_cpus", "parse_target"]


@dataclass(frozen=True)
class TargetSpec:
    """A target as asked for, before any server is looked for."""

    kind: str
    """"etcd", "zookeeper", "raft", "kubernetes" or "memory"."""
    addresses: tuple[str, ...] = ()
    """host:port of the members of an existing cluster; empty: start one locally."""
    version: str = ""
    """Empty: the newest found."""
    members: int = 1
    snapshots: str = "on"
    """"on" (the server's own default), "off", or a count in digits."""
    fsync: bool = True
    heap_bytes: int = 0
    """JVM heap, 0: kvbench's default for the machine (said in the manifest)."""
    quota_bytes: int = 8 << 30
    cpus: tuple[int, ...] = ()
    """Cores that the members are pinned to; empty: not pinned."""
    endpoints: str = "all"
    """Which members the load's connections go to: "all", "leader" or "followers"."""
    tls: bool = False
    """Use TLS although no file is named. A started cluster names the files that it made in its own ``spec``."""
    tls_ca: str = ""
    tls_cert: str = ""
    tls_key: str = ""
    sasl: bool = False
    user: str = ""
    password: str = field(default="", repr=False)
    metrics: tuple[MetricsUrl, ...] = ()
    """Prometheus endpoints of an existing cluster's members and their hosts."""
    name: str = ""
    """What tables and reports call it; empty: its text."""
    binary: str = ""
    """Path of the server to start instead of one that is found: etcd's program, the folder of a ZooKeeper, or
    kube-scheduler."""
    command: str = ""
    """Command line of a program of the user's own that speaks the kind's protocol, with places for port and data."""
    build: str = ""
    """Shell command that makes what ``binary`` or ``command`` names."""
    commit: str = ""
    """Whatever git calls a revision: its files are what is built and run; empty: the current folder's."""
    heartbeat_ms: int = 100
    election_ms: int = 1000
    """etcd and the built-in store: how often a leader is heard of, and after how long without it another one is
    elected."""
    tick_ms: int = 2000
    sync_ticks: int = 5
    """ZooKeeper's tickTime, and its syncLimit: how many ticks a member may stay silent."""
    intercept: frozenset[str] = frozenset()
    """What goes through a helper process, so that faults can act on it: some of INTERCEPTS."""
    store: str = ""
    """Kubernetes: what its API server keeps everything in, "etcd" or "raft", perhaps with a version (etcd@3.6.16)."""
    config: str = ""
    """Kubernetes: path of a KubeSchedulerConfiguration."""
    scheduling: str = ""
    """Kubernetes: what a workload says of scheduling, as JSON of such a configuration. Not from the target's text."""
    options: tuple[tuple[str, str], ...] = ()
    """Target-specific options that none of the fields above holds."""

    @property
    def credentials(self) -> Credentials:
        """How to log in."""
        return Credentials(self.tls_ca, self.tls_cert, self.tls_key, self.user, self.password, self.tls, self.sasl)

    @property
    def is_local(self) -> bool:
        """Whether kvbench starts the servers itself."""
        return not self.addresses

    @property
    def store_kind(self) -> StoreKind:
        """The kind of store that the target is, or keeps its data in."""
        return store_kind((self.store or ETCD.name).partition("@")[0] if self.kind == KUBERNETES else self.kind)


ELECTION_HEARTBEATS_MIN = 5
"""etcd refuses fewer."""
STORES = tuple(STORE_KINDS)
KUBERNETES = "kubernetes"
SERVERS = (*STORES, KUBERNETES)
MEMORY = "memory"
"""No store and no process: pods are placed by kvbench itself, in memory."""
KINDS = (*SERVERS, MEMORY)
_ETCD_COMPATIBLE = tuple(kind.name for kind in STORE_KINDS.values() if kind.protocol == ETCD.protocol)
_ETCDS = (*_ETCD_COMPATIBLE, KUBERNETES)
"""Where an option means the same: Kubernetes passes those of its store on."""

_LOCAL, _EXISTING, _BOTH = "local", "existing", "both"
OPTIONS: dict[str, tuple[str, tuple[str, ...]]] = {
    "version": (_LOCAL, SERVERS),
    "members": (_LOCAL, SERVERS),
    "snapshots": (_LOCAL, SERVERS),
    "fsync": (_LOCAL, SERVERS),
    "intercept": (_LOCAL, SERVERS),
    "cpus": (_LOCAL, SERVERS),
    "port": (_LOCAL, STORES),
    "binary": (_LOCAL, (*STORES, KUBERNETES)),
    "command": (_LOCAL, EXTERNAL_STORES),
    "build": (_LOCAL, (*EXTERNAL_STORES, KUBERNETES)),
    "commit": (_LOCAL, (*EXTERNAL_STORES, KUBERNETES)),
    "store": (_LOCAL, (KUBERNETES,)),
    "config": (_LOCAL, (KUBERNETES,)),
    "metrics": (_EXISTING, STORES),
    "name": (_BOTH, KINDS),
    "heap": (_LOCAL, ("zookeeper",)),
    "quota": (_LOCAL, _ETCDS),
    "heartbeat": (_LOCAL, _ETCDS),
    "election": (_LOCAL, _ETCDS),
    "ticktime": (_LOCAL, ("zookeeper",)),
    "synclimit": (_LOCAL, ("zookeeper",)),
    "endpoints": (_BOTH, STORES),
    "user": (_BOTH, ("etcd", "zookeeper")),
    "password": (_BOTH, ("etcd", "zookeeper")),
    "sasl": (_EXISTING, ("zookeeper",)),
    "tls": (_BOTH, STORES),
    "ca": (_EXISTING, STORES),
    "cert": (_EXISTING, STORES),
    "key": (_EXISTING, STORES),
}
"""Option: where it means something, and for which kinds."""

_WHY_NOT = {
    ("heap", "etcd"): "etcd is not a Java program and has no heap to set",
    ("heap", "raft"): "the built-in store is not a Java program and has no heap to set",
    ("quota", "zookeeper"): "ZooKeeper has no quota on its whole data; its limit is the heap",
    **dict.fromkeys(
        (("command", "raft"), ("build", "raft"), ("commit", "raft")),
        "the built-in store is part of the running kvbench",
    ),
}
_WHY_NOT["command", KUBERNETES] = "kvbench gives kube-scheduler its flags"
for _kind in STORES:
    for _name in ("store", "config"):
        _WHY_NOT[_name, _kind] = "it configures kube-scheduler and its API server"
for _kind in _ETCDS:
    for _name in ("ticktime", "synclimit"):
        _WHY_NOT[_name, _kind] = "that is a ZooKeeper setting"
for _name in ("heartbeat", "election"):
    _WHY_NOT[_name, "zookeeper"] = "its timeouts are measured in ticks"
_INSTEAD = {
    "ticktime": "set heartbeat=100ms and election=1000ms",
    "synclimit": "set election=1000ms",
    "heartbeat": "set ticktime=2000ms and synclimit=5",
    "election": "set ticktime=2000ms and synclimit=5",
    "heap": "leave it out; limit etcd's size with quota=, such as quota=8GiB",
    "quota": "leave it out; give the heap instead, such as heap=4g",
}
_INSTEAD["store"] = _INSTEAD["config"] = "write kubernetes?store=etcd,config=FILE"
_INSTEAD.update(
    dict.fromkeys(
        ("binary", "command", "build", "commit"),
        "start another build as an etcd-compatible server: etcd?command=kvbench serve --listen {address} --data-dir"
        " {data}",
    )
)
PLACES = ("{port}", "{address}", "{data}")
"""In a command: the port to listen on, the same with its host, and an empty folder for its data."""
_THE_PROGRAMS = ("version", "members", "snapshots", "fsync", "heap", "quota", "binary", "tls")
"""What a command of one's own says itself."""


def parse_target(text: str, environment: Mapping[str, str] | None = None) -> TargetSpec:
    """Parse the text of ``--target``.

    Local servers: ``etcd``, ``zookeeper?members=3,snapshots=off``; an existing cluster:
    ``etcd://host:2379,host:2379?ca=ca.pem,user=bench``. Options are separated by "," or "&"; a value may hold
    either as %2C or %26. The password is taken from ``KVBENCH_PASSWORD`` in ``environment`` (default: this process's)
    when a user is given without one. Raises TargetSpecError.
    """
    head, _, query = text.strip().partition("?")
    kind, separator, hosts = head.partition("://")
    environment = os.environ if environment is None else environment
    defaults: dict[str, str] = {}
    if separator and kind.lower() == "https":
        kind, hosts = ETCD.name, head
    elif separator and kind == ETCD.name and not hosts:
        hosts, defaults = read_etcdctl(environment)
    if separator and kind.lower() == "http":
        raise TargetSpecError(
            f"{head!r} does not say which store runs there", f"write etcd://{hosts}, or zookeeper://..."
        )
    if kind not in KINDS:
        raise TargetSpecError(f"unknown target {kind!r}", _nearest(kind, KINDS, "targets are"))
    if separator and kind == "raft":
        raise TargetSpecError(
            "raft:// is not a target: the built-in store speaks etcd's protocol",
            f"write etcd://{hosts or 'host:2379'}",
        )
    if separator and kind == KUBERNETES:
        raise TargetSpecError(
            "kvbench fills the cluster with fake nodes, so it only uses a cluster that it starts itself",
            "write kubernetes, which starts one",
        )
    if separator and kind == MEMORY:
        raise TargetSpecError("the memory target has no server and takes no address", "write memory")
    spec = TargetSpec(kind, parse_addresses(kind, hosts) if separator else (), members=int(kind != MEMORY))
    seen: set[str] = set()
    for typed, value in split_options(query):
        name = typed.lower()  # ZooKeeper's users write tickTime.
        _check_applies(spec, name)
        if name in seen and name != "metrics":
            raise TargetSpecError(f"option {name!r} is given twice", "keep one of them")
        seen.add(name)
        spec = _PARSERS[name](spec, value)
    # The environment's password belongs to the environment's user.
    for name in defaults.keys() - seen - ({"password"} if "user" in seen else set()):
        spec = _PARSERS[name](spec, defaults[name])
    if "tls" in seen and not spec.tls and (asks_for_tls(hosts) or spec.credentials.uses_tls):
        raise TargetSpecError("tls=off contradicts https://, ca= or cert=", "leave out one or the other")
    return _complete(replace(spec, tls=asks_for_tls(hosts) or spec.tls), seen, environment)


def _nearest(word: str, known: tuple[str, ...], all_are: str) -> str:
    near = difflib.get_close_matches(word.lower(), known, n=1)
    return (f"did you mean {near[0]!r}? " if near else "") + f"{all_are} {', '.join(known)}"


def _check_applies(spec: TargetSpec, name: str) -> None:
    if name == "kerberos":
        raise TargetSpecError("kvbench does not support Kerberos", "log in with user= and, for DIGEST-MD5, sasl=on")
    if name not in OPTIONS:
        where = _LOCAL if spec.is_local else _EXISTING
        known = tuple(n for n, (scope, kinds) in OPTIONS.items() if scope in (where, _BOTH) and spec.kind in kinds)
        raise TargetSpecError(f"{spec.kind} has no option {name!r}", _nearest(name, known, "options are"))
    scope, kinds = OPTIONS[name]
    if spec.kind not in kinds:
        why = _WHY_NOT.get((name, spec.kind), f"{spec.kind} has no such setting")
        raise TargetSpecError(f"{name}= does not apply to {spec.kind}: {why}", _INSTEAD.get(name, "leave it out"))
    if scope == _LOCAL and not spec.is_local:
        raise TargetSpecError(
            f"{name}= is for servers that kvbench starts; {spec.kind}://{','.join(spec.addresses)} is already running",
            f"leave it out, or let kvbench start one: {spec.kind}?{name}=...",
        )
    if name == "metrics" and spec.is_local:
        raise TargetSpecError("metrics= is for an existing cluster", "leave it out: local servers are watched directly")
    if scope == _EXISTING and spec.is_local:
        raise TargetSpecError(
            f"{name}= is for an existing cluster; kvbench sets up the servers that it starts (for TLS: tls=on)",
            f"leave it out, or give the cluster: {spec.kind}://host:{DEFAULT_PORTS.get(spec.kind, 2379)}?{name}=...",
        )


def _complete(spec: TargetSpec, seen: set[str], environment: Mapping[str, str]) -> TargetSpec:
    if spec.user and not spec.password:
        spec = replace(spec, password=environment.get("KVBENCH_PASSWORD", ""))
        if not spec.password:
            raise TargetSpecError(
                f"user={spec.user} has no password", "set KVBENCH_PASSWORD in the environment, or add password=..."
            )
    _check_own(spec, seen)
    if spec.sasl and not spec.user:
        raise TargetSpecError("sasl=on is given without user=", "add user=...")
    by_member(spec.metrics, spec.addresses)
    if spec.password and not spec.user:
        raise TargetSpecError("password= is given without user=", "add user=...")
    if spec.kind == "etcd" and spec.is_local and "user" in seen:
        raise TargetSpecError(
            "user= is for an existing cluster; an etcd that kvbench starts has no users",
            "leave out user= and password=",
        )
    if bool(spec.tls_cert) != bool(spec.tls_key):
        given, other = ("cert", "key") if spec.tls_cert else ("key", "cert")
        raise TargetSpecError(f"{given}= is given without {other}=", f"add {other}=file.pem")
    if spec.election_ms < ELECTION_HEARTBEATS_MIN * spec.heartbeat_ms:
        raise TargetSpecError(
            f"election={spec.election_ms}ms is too short for a heartbeat every {spec.heartbeat_ms} ms: one late"
            " heartbeat would depose the leader",
            f"make it {ELECTION_HEARTBEATS_MIN} heartbeats or more: election="
            f"{ELECTION_HEARTBEATS_MIN * spec.heartbeat_ms}ms",
        )
    if spec.endpoints == "followers" and (spec.members if spec.is_local else len(spec.addresses)) == 1:
        raise TargetSpecError(
            "endpoints=followers, but a single member has no followers", "use members=3, or endpoints=all"
        )
    return spec


def _check_own(spec: TargetSpec, seen: set[str]) -> None:
    """What belongs together of a server that the user brings along."""
    if spec.command:
        for name in _THE_PROGRAMS:
            if name in seen and name != "metrics":
                raise TargetSpecError(
                    f"{name}= cannot be combined with command=, which starts a program that kvbench does not know",
                    "use the program's own flags in the command",
                )
        if not any(place in spec.command for place in PLACES[:2]):
            raise TargetSpecError(
                f"the command {spec.command!r} has no placeholder for a port",
                "write {port} or {address} where the program takes it, and {data} for its data folder",
            )
    if spec.binary and "version" in seen and spec.kind != KUBERNETES:
        raise TargetSpecError("version= and binary= are given together", "leave out version=: the binary has its own")
    for name in ("build", "commit"):
        if name in seen and not (spec.command or spec.binary):
            raise TargetSpecError(f"{name}= does not say what to start", "add binary=PATH or command=...")


def _version(spec: TargetSpec, value: str) -> TargetSpec:
    version = value.removeprefix("v")
    is_minor = spec.kind in EXTERNAL_STORES and re.fullmatch(r"\d+\.\d+", version)
    if not is_minor and not re.match(r"^\d+\.\d+\.\d+(-[0-9A-Za-z.-]+)?$", version):
        raise TargetSpecError(f"version={value} is not a full version", "give three numbers, such as version=3.7.3")
    return replace(spec, version=version)


def _members(spec: TargetSpec, value: str) -> TargetSpec:
    if value not in ("1", "3", "5"):
        raise TargetSpecError(
            f"members={value} is not valid", "use 1, 3 or 5: an even number tolerates no additional failures"
        )
    return replace(spec, members=int(value))


def _snapshots(spec: TargetSpec, value: str) -> TargetSpec:
    if value not in ("on", "off") and not (value.isascii() and value.isdigit() and 2 <= int(value) <= 2_000_000_000):
        near = "snapshots=on, snapshots=off, or a count of writes from 2 to 2,000,000,000 such as snapshots=10000"
        raise TargetSpecError(f"snapshots={value} is not valid", f"write {near}")
    return replace(spec, snapshots=value if value in ("on", "off") else str(int(value)))


def _switch(option: str) -> "_Parser":
    def parse(spec: TargetSpec, value: str) -> TargetSpec:
        if value not in ("on", "off"):
            raise TargetSpecError(f"{option}={value} is not valid", f"write {option}=on or {option}=off")
        return replace(spec, **{option: value == "on"})  # type: ignore[arg-type]

    return parse


def _bytes_at_least(option: str, field_name: str, at_least: int, example: str) -> "_Parser":
    def parse(spec: TargetSpec, value: str) -> TargetSpec:
        try:
            size_bytes = parse_bytes(value)
        except ValueError:
            raise TargetSpecError(f"{option}={value} is not a size", f"write {option}={example}") from None
        if size_bytes < at_least:
            raise TargetSpecError(f"{option}={value} is too small for a server to start", f"write {option}={example}")
        return replace(spec, **{field_name: size_bytes})  # type: ignore[arg-type]

    return parse


def _cpus(spec: TargetSpec, value: str) -> TargetSpec:
    try:
        return replace(spec, cpus=parse_cpus(value))
    except ValueError:
        raise TargetSpecError(
            f"cpus={value} is not a list of cores", "write cpus=0-1 or cpus=0+2 ('+' separates)"
        ) from None


def _milliseconds(option: str, field_name: str, least: int, most: int, example: str) -> "_Parser":
    def parse(spec: TargetSpec, value: str) -> TargetSpec:
        found = re.match(r"^(\d+(?:\.\d+)?)\s*(ms|s|)$", value.lower())
        time_ms = float(found.group(1)) * (1000 if found.group(2) == "s" else 1) if found else 0.0
        if not least <= time_ms <= most or time_ms != int(time_ms):
            raise TargetSpecError(
                f"{option}={value} is not valid", f"give a time from {least} ms to {most:,} ms, such as {example}"
            )
        return replace(spec, **{field_name: int(time_ms)})  # type: ignore[arg-type]

    return parse


def _sync_ticks(spec: TargetSpec, value: str) -> TargetSpec:
    if not (value.isascii() and value.isdigit() and 1 <= int(value) <= 1000):
        raise TargetSpecError(f"synclimit={value} is not valid", "give a number of ticks from 1 to 1,000")
    return replace(spec, sync_ticks=int(value))


def _port(spec: TargetSpec, value: str) -> TargetSpec:
    if not (value.isascii() and value.isdigit() and 1024 <= int(value) <= 65000):
        raise TargetSpecError(f"port={value} is not valid", "give a client port from 1024 to 65000, or leave it out")
    return replace(spec, options=(*spec.options, ("port", value)))


def _store(spec: TargetSpec, value: str) -> TargetSpec:
    kind, separator, version = value.partition("@")
    if kind not in _ETCD_COMPATIBLE:
        raise TargetSpecError(
            f"store={value} is not valid: Kubernetes keeps its objects in a store that speaks etcd's protocol",
            "write store=etcd, store=etcd@3.6.16 or store=raft",
        )
    if separator:
        _version(spec, version)
    return replace(spec, store=value)


def _intercept(spec: TargetSpec, value: str) -> TargetSpec:
    names = value.lower().replace("+", " ").split()
    for name in names:
        if name not in INTERCEPTS:
            raise TargetSpecError(f"intercept={value} is not valid", _nearest(name, INTERCEPTS, "join with '+':"))
    return replace(spec, intercept=frozenset(names))


def _endpoints(spec: TargetSpec, value: str) -> TargetSpec:
    known = ("all", "leader", "followers")
    if value not in known:
        raise TargetSpecError(f"endpoints={value} is not valid", _nearest(value, known, "use one of"))
    return replace(spec, endpoints=value)


def _text(field_name: str) -> "_Parser":
    return lambda spec, value: replace(spec, **{field_name: value})  # type: ignore[arg-type]


def _path(field_name: str) -> "_Parser":
    return lambda spec, value: _text(field_name)(spec, os.path.expanduser(value))


def _shell_text(field_name: str) -> "_Parser":
    def parse(spec: TargetSpec, value: str) -> TargetSpec:
        inner = unquoted(value)
        if not inner.strip():
            raise TargetSpecError(f"option {field_name!r} has no value", f"write {field_name}=...")
        return replace(spec, **{field_name: inner})  # type: ignore[arg-type]

    return parse


_Parser = Callable[[TargetSpec, str], TargetSpec]
_PARSERS: dict[str, _Parser] = {
    "version": _version,
    "members": _members,
    "snapshots": _snapshots,
    "fsync": _switch("fsync"),
    "tls": _switch("tls"),
    "sasl": _switch("sasl"),
    "cpus": _cpus,
    "intercept": _intercept,
    "port": _port,
    "heap": _bytes_at_least("heap", "heap_bytes", 32 << 20, "2g"),
    "quota": _bytes_at_least("quota", "quota_bytes", 1 << 20, "8GiB"),
    "heartbeat": _milliseconds("heartbeat", "heartbeat_ms", 10, 10_000, "heartbeat=100ms"),
    "election": _milliseconds("election", "election_ms", 50, 50_000, "election=1000ms"),
    "ticktime": _milliseconds("ticktime", "tick_ms", 50, 60_000, "ticktime=2000ms"),
    "synclimit": _sync_ticks,
    "endpoints": _endpoints,
    "name": _text("name"),
    "binary": _path("binary"),
    "command": _shell_text("command"),
    "build": _shell_text("build"),
    "commit": _text("commit"),
    "metrics": lambda spec, value: replace(spec, metrics=(*spec.metrics, parse_metrics_url(value))),
    "store": _store,
    "config": _path("config"),
    "user": _text("user"),
    "password": _text("password"),
    "ca": _path("tls_ca"),
    "cert": _path("tls_cert"),
    "key": _path("tls_key"),
}
