"""Recognizes the keys that a killed run left on a cluster."""

import re
from dataclasses import dataclass

from kvbench.admin.contract import Admin, AdminError
from kvbench.config import pods_run
from kvbench.control import reading
from kvbench.control.plane import kubelets, nodes, objects
from kvbench.load.resource_types import RESOURCE_TYPES, ROOTS
from kvbench.targets.spec import TargetSpec

LOAD_KEY = re.compile(r"([0-9]+/)?[0-9]+\.*(-[0-9a-f]{16})?")
"""What follows the prefix (``load.keys``): directory, number, padding, and on ZooKeeper a lease's session."""
RECORDED_WORDS = {word for name in RESOURCE_TYPES | ROOTS for word in name.split("/")}
POD_KEY = re.compile(r"(pods|minions|events|leases)(/[^\ufffd]*)?")
"""Not enough by itself: a Kubernetes cluster may keep only its events or leases in an etcd."""
OWN_OBJECTS = (objects.BEGINNING, nodes.OPENING + b'"unschedulable":', kubelets.RENEWED, kubelets.EVENT_TEXT)
"""How kvbench's objects begin. An API server's never do, whether in protobuf, JSON or encrypted."""


@dataclass(frozen=True)
class Leftovers:
    """What is under a prefix."""

    count: int
    """Keys named the way kvbench names them."""
    example: str
    foreign: str | None
    """The first key that is not kvbench's, where the search ended."""


def find_leftovers(admin: Admin, spec: TargetSpec, prefix: str) -> Leftovers:
    """Check the name of every key under ``prefix``, and under /registry/ its value. Raises AdminError."""
    pattern = POD_KEY if prefix == pods_run.PREFIX else LOAD_KEY
    count, example = 0, ""
    for name in admin.names_below(prefix):
        if not pattern.fullmatch(name) and not _is_replayed(name):
            return Leftovers(count, example, prefix + name)
        count += 1
        example = example or prefix + name.rstrip(".")
    return Leftovers(count, example, _foreign_object(spec, prefix) if count and pattern is POD_KEY else None)


def _is_replayed(name: str) -> bool:
    """Whether it is an anonymised Kubernetes key, or one of its directories on ZooKeeper."""
    root, *parts = name.split("/")
    return root in ROOTS and all(part.isdigit() or (at < 2 and part in RECORDED_WORDS) for at, part in enumerate(parts))


def _foreign_object(spec: TargetSpec, prefix: str) -> str | None:
    try:
        stored = reading.objects(spec.kind, spec.addresses, prefix, spec.credentials)
        return next((key for key, value, *_ in stored if not value.startswith(OWN_OBJECTS)), None)
    except reading.FAILURES as error:
        raise AdminError(
            f"cannot read the values under {prefix!r} at {spec.addresses[0]}, so nothing was deleted",
            "list a reachable member first in --target, and give a user who may read the keys",
        ) from error
