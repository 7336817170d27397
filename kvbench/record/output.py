"""Everything that leaves the recorder: the anonymised recording, its workload file and its summary."""

import tempfile
from functools import cache
from pathlib import Path
from typing import Any

import pandas as pd
import tomli_w

from kvbench.config.source import ConfigError
from kvbench.load.recording import KEY_BYTES_MAX, SCHEMA, VALUE_BYTES_MAX, Recording
from kvbench.record.names import Anonymiser, is_kubernetes_key, resource_prefix
from kvbench.record.traffic import STORES, Request, Traffic, check_size

UNWATCHED = (b"/events/", b"/masterleases/", b"/peerserverleases/", b"/ranges/")
"""Resources for which kube-apiserver keeps no watch cache."""
SETTINGS = """
[load]
speed = 1  # 4 replays at four times the recorded rate

[[phases]]
name = "measure"
# duration_s = 60  # stop early
"""


def anonymised(traffic: Traffic) -> Recording:
    """The recording of the traffic, with the watches of one API server. Raises ConfigError."""
    names = Anonymiser()
    key_of, resource_of, prefix_of = cache(names.key), cache(names.resource), cache(resource_prefix)
    written = dict.fromkeys(prefix_of(request.key) for request in traffic.requests if request.verb in STORES)
    requests = [
        *(Request(0.0, "exists", key, size) for key, size in traffic.initial.items()),
        *(Request(0.0, "watch", each) for each in written if is_kubernetes_key(each) and not each.endswith(UNWATCHED)),
        *sorted(traffic.requests, key=lambda request: request.at),
    ]
    check_size(len(requests))
    rows = pd.DataFrame(
        (
            (time_s, verb, resource_of(prefix_of(key)), key_of(key, verb in ("list", "watch", "compact")), size, limit)
            for time_s, verb, key, size, limit in requests
        ),
        columns=SCHEMA.names,
    ).astype(dict.fromkeys(("verb", "resource", "key"), "category"))
    recording = Recording(rows, traffic.duration_s)
    if rows["value_bytes"].max() > VALUE_BYTES_MAX or max(map(len, recording.keys)) > KEY_BYTES_MAX:
        raise ConfigError(f"cannot record keys above {KEY_BYTES_MAX:,} bytes or values above {VALUE_BYTES_MAX:,}")
    return recording


def summary(recording: Recording) -> dict[str, Any]:
    """Totals, and the figures of each resource and verb, the most frequent first."""
    groups = recording.requests.groupby(["resource", "verb"], observed=True)
    figures = groups.agg(requests=("key", "size"), keys=("key", "nunique"), mean_value_bytes=("value_bytes", "mean"))
    figures["rate_ops_s"] = figures["requests"] / recording.duration_s
    initial = recording.select("exists")
    return {
        "duration_s": recording.duration_s,
        "requests": len(recording.requests),
        "initial_keys": len(initial),
        "initial_bytes": int(initial["value_bytes"].sum()),
        "watches": len(recording.select("watch")),
        "compactions": len(recording.select("compact")),
        "traffic": figures.sort_values("requests", ascending=False, kind="stable").reset_index().to_dict("records"),
    }


def write_workload(recording: Recording, workload: Path, data: Path) -> None:
    """Write two files in one folder. Neither appears until both are complete. Raises OSError."""
    header = {
        "question": "How does the store cope with the recorded traffic?",
        "description": f"{len(recording.requests):,} requests recorded from etcd over {recording.duration_s:,.1f} s.",
        "recording": data.name,
    }
    workload.parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(dir=workload.parent) as folder:
        recording.write(Path(folder, data.name))
        Path(folder, workload.name).write_text(tomli_w.dumps(header) + SETTINGS, encoding="utf-8")
        for path in (data, workload):
            Path(folder, path.name).replace(path)
