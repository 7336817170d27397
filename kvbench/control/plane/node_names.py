"""Hashes the names of all nodes in one call: in Python, a million of them take 10 s."""

from kvbench.control.plane.plane_records import Kubelet
from kvbench.jit import kernel
from kvbench.jit.records import Buffer, Numbers, Table
from kvbench.rt.hash import hash_bytes


@kernel
def hash_names(kubelets: Table[Kubelet], texts: Buffer, hashes: Numbers) -> None:
    """Fill ``hashes``, by node."""
    for node in range(len(kubelets)):
        hashes[node] = hash_bytes(texts, int(kubelets[node]["name_at"]), int(kubelets[node]["name_bytes"]), 0)
