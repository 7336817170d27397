"""Finds a workload's file by name or path."""

import os
from pathlib import Path

from kvbench.config.source import ConfigError, nearest

WORKLOADS_FOLDER = Path(__file__).parent.parent / "_workloads"
"""kvbench's own workloads: in a checkout a link to the folder beside the package, in a wheel the files themselves."""


PODS_PREFIXES = ("heartbeats-", "pods-", "k8s-", "nodes-")
"""Names of the workloads that place pods on nodes; ``config.pods`` reads them."""


def packaged_workloads() -> dict[str, Path]:
    """kvbench's own workloads for stores, by name."""
    return {
        path.stem: path for path in sorted(WORKLOADS_FOLDER.glob("*.toml")) if not path.stem.startswith(PODS_PREFIXES)
    }


def packaged_pods() -> dict[str, Path]:
    """kvbench's own workloads for schedulers, by name."""
    found = sorted(WORKLOADS_FOLDER.glob("*.toml"))
    return {path.stem: path for path in found if path.stem.startswith(PODS_PREFIXES)}


def find_workload(name: str) -> Path:
    """The file that a name or path means. Raises ConfigError naming the nearest."""
    path = Path(os.path.expanduser(name))
    if path.suffix.lower() == ".toml" or "/" in name:
        if path.is_dir():
            raise ConfigError(f"{name}: is a folder; give a workload's file")
        if not path.exists():
            raise ConfigError(f"{name}: there is no such file; `kvbench list` shows the bundled workloads")
        return path
    own = packaged_workloads() | packaged_pods()
    if name in own:
        return own[name]
    here = next((file for file in (f"{name}.toml", name) if Path(file).is_file()), "")
    if here:
        raise ConfigError(f'unknown workload "{name}"; did you mean the file ./{here}?')
    raise ConfigError(f'unknown workload "{name}"{nearest(name, own)} (for your own file, give its path)')
