"""Every option of ``--target``. The parser's own table decides which options exist and where they apply."""

from kvbench.manual.markdown import table
from kvbench.targets.spec import OPTIONS, TargetSpec

DEFAULT = TargetSpec("etcd")
SCOPES = {"local": "started", "existing": "existing", "both": "started or existing"}
DESCRIPTIONS = {
    "version": (
        "the newest installed",
        "Such as `3.6.16`; see `kvbench servers list`. For etcd and ZooKeeper, `3.6` means the newest installed 3.6.x.",
    ),
    "members": (f"`{DEFAULT.members}`", "Cluster size: 1, 3 or 5."),
    "snapshots": (f"`{DEFAULT.snapshots}`", "`on`, `off`, or the number of writes between snapshots."),
    "fsync": ("`on`", "Whether writes are synced to disk: `on` or `off`."),
    "intercept": (
        "as the faults need",
        "Start the relay or the disk supervisor even if no [fault](../faults.md#overhead) needs it: `members`,"
        " `clients` or `disk`, joined with `+`.",
    ),
    "cpus": ("not pinned", "Cores that the members may use, such as `0-1` or `0+2`."),
    "port": ("any free port", "Client port of the first member, from 1024 to 65000."),
    "binary": ("", "Path of [your own build](../targets.md#servers-of-your-own) of the server or kube-scheduler."),
    "command": ("", "Command line of any server that speaks the protocol, with `{port}` or `{address}`, and `{data}`."),
    "build": ("", "Shell command that builds the `binary` or `command`."),
    "commit": ("the working tree", "Git revision to build and run."),
    "store": ("`etcd`", "Store behind the API server: `etcd`, `raft`, or a version such as `etcd@3.6.16`."),
    "config": ("", "KubeSchedulerConfiguration file that replaces the workload's `[scheduler]`."),
    "metrics": ("", "URL of a [Prometheus endpoint](../remote-metrics.md). May be repeated."),
    "name": ("the target's text", "Label in tables and reports."),
    "heap": ("a quarter of the memory, up to 4 GiB", "JVM heap size, such as `2g`."),
    "quota": (f"`{DEFAULT.quota_bytes >> 30}GiB`", "Storage limit."),
    "heartbeat": (f"`{DEFAULT.heartbeat_ms}ms`", "Interval between the leader's heartbeats."),
    "election": (f"`{DEFAULT.election_ms}ms`", "Time without a leader before an election; at least 5 heartbeats."),
    "ticktime": (f"`{DEFAULT.tick_ms}ms`", "Length of a ZooKeeper tick."),
    "synclimit": (f"`{DEFAULT.sync_ticks}`", "Number of ticks for which a member may be silent."),
    "endpoints": (f"`{DEFAULT.endpoints}`", "Members that clients connect to: `all`, `leader` or `followers`."),
    "user": ("", "User to log in as. For etcd, only on an existing cluster."),
    "password": ("`$KVBENCH_PASSWORD`", "Password of `user`."),
    "sasl": ("`off`", "`on`: log in with SASL DIGEST-MD5."),
    "tls": ("`off`", "`on`: use [TLS](../tls.md). Implied by `https://`, `ca` and `cert`."),
    "ca": ("the system's CAs", "PEM file of the CA that signed the server's certificate."),
    "cert": ("", "PEM file of the client certificate."),
    "key": ("", "PEM file of the client's private key."),
}
"""Option -> its default and meaning."""


def target_options_table() -> str:
    """One row per option."""
    rows = [
        (f"`{name}`", *DESCRIPTIONS[name], f"{SCOPES[scope]}: {', '.join(kinds)}")
        for name, (scope, kinds) in OPTIONS.items()
    ]
    return table(("option", "default", "meaning", "applies to"), rows)
