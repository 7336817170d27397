"""Whether kube-apiserver lists the pods that its store holds."""

import time
from collections.abc import Callable
from contextlib import closing, suppress
from http.client import HTTPException

from kvbench.control.listing import compare_listing
from kvbench.control.reading import FAILURES, PODS, of_etcd
from kvbench.kubernetes.watching import key_of, listed
from kvbench.targets.kubernetes import LocalKubernetes
from kvbench.targets.kubernetes_api import ApiError, Caller
from kvbench.wire.stored_pod import node_of

SETTLE_S = 20.0
"""How long the API server gets to catch up before a difference counts."""
POLL_S = 2.0
CACHED_PODS = "/api/v1/pods?resourceVersion=0"
"""Answered from the watch cache, which is what schedulers and controllers see."""


def check_listing(target: LocalKubernetes, is_cancelled: Callable[[], bool]) -> dict[str, int] | None:
    """The counts of ``compare_listing``; None if the two could not be compared."""
    deadline, counts = time.monotonic() + SETTLE_S, None
    while not is_cancelled():
        with suppress(OSError, HTTPException, ApiError, *FAILURES), closing(Caller(target.access)) as caller:
            cached = {key_of(pod): pod["spec"].get("nodeName", "") for pod, _ in listed(caller, CACHED_PODS)}
            stored = stored_pods(target)
            counts = compare_listing(cached, stored)
            if cached == stored:
                break
        if time.monotonic() > deadline:
            return counts
        time.sleep(POLL_S)
    return None if is_cancelled() else counts


def stored_pods(target: LocalKubernetes) -> dict[str, str]:
    """The node of each pod in the store, by NAMESPACE/NAME. Raises one of FAILURES."""
    address = target.store.leader_address() or target.store.members[0].address
    return {key.removeprefix(PODS): node_of(value) for key, value, *_ in of_etcd([address], PODS)}
