"""What follows from each answer of the store."""

from kvbench.client.dispatch import ETCD
from kvbench.control.plane import cache, creating, informer, kubelets, leaving, placing, requests
from kvbench.control.plane.plane_records import (
    BIND,
    BINDING,
    CREATE,
    DELETE,
    DRAIN,
    EVENT,
    EVICT,
    LEASE,
    MARK,
    NODE,
    READ,
    REFUSE,
    REPORT,
    STALE,
    Plane,
    Request,
)
from kvbench.control.plane.requests import ANY_REVISION, COMPARE_FAILED
from kvbench.jit import kernel
from kvbench.load import recorder
from kvbench.load.load_records import END_FAILED
from kvbench.ops.errors import ErrorCode

RESOURCE_EXHAUSTED, CANCELLED = int(ErrorCode.RESOURCE_EXHAUSTED), int(ErrorCode.CANCELLED)
PAUSE_NS = 10_000_000
"""After a refusal that has nothing to do with the request: the store may have no leader."""


@kernel
def handle(plane: Plane, slot: int, code: int, revision: int, now: int) -> None:
    """A request was answered with ``code``; ``revision`` is then the object's."""
    phase, request = plane.phase[0], plane.requests[slot]
    kind, entry, buffer = int(request["kind"]), int(request["entry"]), int(request["buffer"])
    if code == COMPARE_FAILED and revision == 0 and requests.is_deletion(kind):
        # The pod is gone already.
        code = 0
    record(plane, request, code, now)
    if code != 0 and phase["stopping"] < 2 and prepare_retry(plane, request, code, revision):
        request["tries"] += 1
        requests.wait(plane, slot)
        return
    requests.free(plane, slot)
    if kind == CREATE:
        on_created(plane, request, code)
    elif kind == BIND:
        # The buffer is the pod's.
        on_bound(plane, entry, int(request["expected"]), code, now)
        return
    elif kind == REFUSE:
        plane.entries[entry]["requests"] -= 1
        if code == 0:
            phase["refused"] += 1
            spec = int(plane.sched.pods.spec[entry])
            creating.replace(plane, entry, buffer, int(request["key_bytes"]), spec, -1, now)
            return
    elif kind == LEASE:
        plane.kubelets[entry]["renewing"] = 0
        if code == 0:
            plane.kubelets[entry]["lease_revision"] = revision
    elif kind == NODE:
        kubelets.on_status_written(plane, entry, code, revision)
        phase["created"] += phase["nodes"]
        plane.free_wide[phase["wide"]] = buffer
        phase["wide"] += 1
        return
    elif kind == DRAIN or kind == MARK:
        leaving.on_answer(plane, slot, code, now)
        return
    elif kind == DELETE or kind == REPORT:
        release(plane, entry)
    elif kind == EVICT:
        on_evicted(plane, entry, int(request["for_entry"]), now)
    cache.give_buffer(plane, buffer)


@kernel
def record(plane: Plane, request: Request, code: int, now: int) -> None:
    """Count an answer. A full store ends the phase, and one that is not ready gets a pause."""
    phase, operation = plane.phase[0], int(plane.operation_of[request["kind"]])
    phase["requests"] += 1
    phase["last_ns"] = now
    scheduled, sent = int(request["scheduled_ns"]), int(request["sent_ns"])
    if code == 0:
        recorder.record(plane.record, operation, scheduled, sent, max(now, sent))
        phase["progress_ns"] = now
        return
    requests.count_error(plane, operation, code, scheduled, now)
    if code == RESOURCE_EXHAUSTED:
        phase["full"] = 1
        phase["stopping"] = max(int(phase["stopping"]), 2)
        phase["end_reason"] = END_FAILED
    elif code != COMPARE_FAILED and code != requests.NOT_CONNECTED:
        phase["pause_ns"] = now + PAUSE_NS


@kernel
def prepare_retry(plane: Plane, request: Request, code: int, revision: int) -> bool:
    """Whether to send a failed request again; after a conflict, on the ``revision`` that the failure branch read."""
    kind = int(request["kind"])
    if code != COMPARE_FAILED:
        # A binding is decided anew, an event or a read may be lost, and the next heartbeat replaces this one.
        return kind != BIND and kind != EVENT and kind != READ and request["heartbeat"] == 0
    if kind != LEASE and kind != NODE and not requests.is_deletion(kind):
        return False
    if plane.api.reader[0]["protocol"] != ETCD or request["expected"] == 0:
        # There was no failure branch. Try any version on ZooKeeper; on etcd, one that fails and reads.
        revision = 1 if plane.api.reader[0]["protocol"] == ETCD else ANY_REVISION
    request["expected"] = revision
    return True


@kernel
def on_created(plane: Plane, request: Request, code: int) -> None:
    """A pod is there, or its key is taken: by an earlier try whose answer was lost, or by somebody else."""
    phase = plane.phase[0]
    if request["entry"] != creating.ORIGINAL:
        return
    if code == 0 or (code == COMPARE_FAILED and request["tries"] > 0):
        phase["created"] += 1
    else:
        phase["skipped"] += 1
        phase["foreign"] += 1 if code == COMPARE_FAILED else 0
        entry = int(request["for_entry"])
        if entry >= 0 and plane.entries[entry]["revision"] == 0:
            informer.take_away(plane, entry)
            cache.forget(plane, entry)


@kernel
def on_bound(plane: Plane, entry: int, expected: int, code: int, now: int) -> None:
    """The answer to a binding. A race that was lost is run again, unless the pod has its node."""
    phase, known = plane.phase[0], plane.entries[entry]
    known["requests"] -= 1
    if code == 0:
        if phase["first_bind_ns"] == 0:
            phase["first_bind_ns"] = now
        cache.release_buffer(plane, entry)
    elif code == COMPARE_FAILED:
        phase["conflicts"] += 1
    if code != 0 and known["state"] == BINDING:
        informer.take_away(plane, entry)
        if code != COMPARE_FAILED or known["revision"] > expected:
            cache.enqueue(plane, entry, informer.level_of(plane, entry))
        else:
            known["state"] = STALE
    if known["gone"] == 1:
        cache.forget(plane, entry)


@kernel
def release(plane: Plane, entry: int) -> None:
    """A request about a pod is over. If the pod is gone, its entry may be free now."""
    known = plane.entries[entry]
    known["requests"] -= 1
    if known["gone"] == 1:
        cache.forget(plane, entry)


@kernel
def on_evicted(plane: Plane, victim: int, entry: int, now: int) -> None:
    """A pod has given way; when it was the last, the one that it gave way to is bound."""
    release(plane, victim)
    known = plane.entries[entry]
    known["requests"] -= 1
    known["awaits"] -= 1
    if known["gone"] == 1:
        cache.forget(plane, entry)
    elif known["awaits"] == 0 and known["state"] == BINDING:
        placing.bind(plane, entry, now)
