"""Recognizes the keys that a killed run left on a cluster."""

import re
from dataclasses import dataclass

from kvbench.admin.contract import Admin
from kvbench.config import pods_run

LOAD_KEY = re.compile(r"([0-9]+/)?[0-9]+\.*(-[0-9a-f]{16})?")
"""What follows the prefix (``load.keys``): directory, number, padding, and on ZooKeeper a lease's session."""
POD_KEY = re.compile(r"(pods|minions|events|leases)(/.*)?")
"""A real Kubernetes cluster always has other keys too, such as its namespaces."""


@dataclass(frozen=True)
class Leftovers:
    """What is under a prefix."""

    count: int
    """Keys named the way kvbench names them."""
    example: str
    foreign: str | None
    """The first key named otherwise, where the search ended."""


def find_leftovers(admin: Admin, prefix: str) -> Leftovers:
    """Check the name of every key under ``prefix``. Raises AdminError."""
    pattern = POD_KEY if prefix == pods_run.PREFIX else LOAD_KEY
    count, example = 0, ""
    for name in admin.names_below(prefix):
        if not pattern.fullmatch(name):
            return Leftovers(count, example, prefix + name)
        count += 1
        example = example or prefix + name.rstrip(".")
    return Leftovers(count, example, None)
