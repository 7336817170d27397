"""A machine measured against etcd's hardware recommendations (etcd.io, "Hardware recommendations" and FAQ)."""

from typing import NamedTuple

SYNC_P99_MS_MAX = 10.0
SYNCS_S_MIN, SYNCS_S_HEAVY = 50, 500
"""Sequential synced writes per second: for any cluster, and for a heavily loaded one."""


class Hardware(NamedTuple):
    """What a machine has, or what a cluster needs of each member."""

    cores: float
    memory_gb: float
    syncs_s: float


UNITS = ("cores", "GB of memory", "syncs/s")
SIZES = {
    "small (50 Kubernetes nodes, 200 requests/s)": Hardware(2, 7.5, SYNCS_S_MIN),
    "medium (250 Kubernetes nodes, 1,000 requests/s)": Hardware(4, 15, SYNCS_S_MIN),
    "large (1,000 Kubernetes nodes, 10,000 requests/s)": Hardware(8, 30, SYNCS_S_HEAVY),
    "very large (3,000 Kubernetes nodes)": Hardware(16, 60, SYNCS_S_HEAVY),
}


def largest_size(machine: Hardware) -> tuple[str, str]:
    """(the largest of SIZES that the machine meets, what it lacks for the next); each is empty if there is none."""
    met = ""
    for size, needs in SIZES.items():
        pairs = zip(machine, needs, UNITS, strict=True)
        if lacking := [f"{needed:g} {unit}" for present, needed, unit in pairs if present < needed]:
            return met, f"a {size.partition(' (')[0]} cluster needs {' and '.join(lacking)}"
        met = size
    return met, ""
