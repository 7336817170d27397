"""A thread's arrays, made from a workload's nodes and pods."""

from collections.abc import Sequence
from dataclasses import dataclass

import numpy as np

from kvbench.admin.credentials import Credentials
from kvbench.config.pods import PodsWorkload
from kvbench.control.api.api_records import READ_KEY_BYTES, Api, new_api
from kvbench.control.manifests import node_text, shared_text
from kvbench.control.plane import kubelets, objects
from kvbench.control.plane.node_names import hash_names
from kvbench.control.plane.nodes import NODES
from kvbench.control.plane.plane_records import (
    ABSENT,
    COMMON_SLOTS,
    WIDE,
    Entry,
    Group,
    Incident,
    Kubelet,
    Level,
    PhaseState,
    Plane,
    Replacement,
    Request,
    Spec,
)
from kvbench.control.timetable import timetable
from kvbench.jit.records import Numbers, Table, new_table
from kvbench.load.load_records import SHARED_SLOTS
from kvbench.load.recorder import new_recorder
from kvbench.rt.hash import hash_bytes
from kvbench.sched.objects import Node
from kvbench.sched.scheduler import Scheduler

ARENA_BYTES_MAX = (1 << 31) - (1 << 20)
"""Positions in it are numbers of 32 bits."""
SPARE_SLOTS = 4096
"""Requests beside those of the pods under way: leases, nodes, deletions."""
REPLACED_BYTES = 12
"""What a replaced pod's name may be longer."""


@dataclass(frozen=True)
class Store:
    """Where the pods go."""

    protocol: int
    addresses: tuple[tuple[str, int], ...]
    credentials: Credentials


class Texts:
    """Bytes one behind the other."""

    def __init__(self) -> None:
        self.content = bytearray()

    def add(self, text: bytes) -> int:
        """Where it begins."""
        self.content += text
        return len(self.content) - len(text)


def hash_text(text: bytes) -> int:
    """As kernels hash it."""
    return int(hash_bytes(np.frombuffer(text, np.uint8), 0, len(text), 0))


def longest_key(workload: PodsWorkload) -> int:
    """Length of the longest key of a pod, replaced ones included."""
    digits = len(str(2 * len(workload.spec_of))) + 1
    return max(len(stem) for stem in key_stems(workload)) + digits + REPLACED_BYTES


def key_stems(workload: PodsWorkload) -> list[bytes]:
    """By group, what its pods' keys begin with."""
    stems, first = [], 0
    for name, count in workload.groups:
        namespace = workload.specs[int(workload.spec_of[first])].namespace
        stems.append(f"{kubelets.PODS.decode()}{namespace}/{name}".encode())
        first += count
    return stems


def entries_of(workload: PodsWorkload) -> int:
    """Pods that a thread has room for. Those of dead nodes stay where they are, beside those that replace them."""
    pods = len(workload.spec_of)
    return pods + (pods if workload.changes_nodes or workload.restores else pods // 8) + 1000


def new_common() -> Numbers:
    """What all threads share."""
    return np.zeros(COMMON_SLOTS, np.int64)


def new_plane(workload: PodsWorkload, scheduler: Scheduler, target: Store, common: Numbers) -> Plane:
    """An empty Plane. Nodes are numbered in the scheduler's order."""
    store, nodes = workload.store, scheduler.nodes
    texts = Texts()
    texts.add(objects.head(max(len(node.name) for node in nodes)))
    head_bytes = len(texts.content)
    shared = [shared_text(spec) for spec in workload.specs]
    specs = new_table(Spec, len(shared))
    priorities = sorted({-spec.priority for spec in workload.specs})
    for place, text in enumerate(shared):
        specs[place]["text_at"], specs[place]["text_bytes"] = texts.add(text), len(text)
        specs[place]["level"] = priorities.index(-workload.specs[place].priority)
    groups = new_groups(workload, texts)
    kubelet = new_kubelets(workload, nodes, texts)
    content, name_hashes = np.frombuffer(texts.content, np.uint8), np.zeros(len(nodes), np.int64)
    hash_names(kubelet, content, name_hashes)
    key_room = -(-max(longest_key(workload), 64 + int(kubelet["name_bytes"].max())) // 8) * 8
    object_bytes = max(store.object_bytes, head_bytes + max(map(len, shared)) + objects.TAIL_BYTES + key_room)
    buffer_bytes = key_room + -(-max(object_bytes, kubelets.EVENT_BYTES) // 8) * 8
    node_bytes = max(store.node_bytes, int(kubelet["object_bytes"].max()) + 8)
    span = -(-(key_room + node_bytes) // buffer_bytes)
    entries = entries_of(workload)
    slots = store.pods_at_once * (1 + store.events + store.reads) + SPARE_SLOTS
    buffers = min(entries + slots, ARENA_BYTES_MAX // buffer_bytes - WIDE * span)
    resources = 2 + len(extra_resources(workload))
    phase = new_table(PhaseState, 1)
    for field, value in {
        "object_bytes": store.object_bytes, "head_bytes": head_bytes, "key_room": key_room,
        "buffer_bytes": buffer_bytes, "node_bytes": node_bytes, "resources": resources, "entries": entries,
        "buffers": buffers, "wide": WIDE, "unfit_head": -1, "seed": workload.options.seed,
        "schedulers": workload.schedulers, "changes_nodes": workload.changes_nodes,
    }.items():  # fmt: skip
        phase[field] = value
    levels = new_table(Level, len(priorities) * (2 if workload.schedulers > 1 else 1))
    levels["head"] = -1
    ends = np.flatnonzero(np.diff(workload.wave, append=-1)) + 1
    return Plane(
        sched=scheduler.state,
        api=api_for(workload, target, slots, buffer_bytes),
        record=new_recorder(1, 0, 1.0),
        starts=new_recorder(1, 0, 1.0),
        phase=phase,
        shared=np.zeros(SHARED_SLOTS, np.int64),
        common=common,
        operation_of=np.zeros(1, np.int64),
        requests=new_table(Request, slots),
        free_slots=np.zeros(slots, np.int32),
        unsent=np.zeros(slots + 1, np.int32),
        arena=np.zeros((buffers + WIDE * span) * buffer_bytes, np.uint8),
        free_buffers=np.arange(buffers + WIDE * span - 1, WIDE * span - 1, -1).astype(np.int32),
        free_wide=(np.arange(WIDE) * span).astype(np.int32),
        entries=new_table(Entry, entries),
        free_entries=np.arange(entries - 1, -1, -1).astype(np.int32),
        keys=np.zeros(entries * key_room, np.uint8),
        by_key=np.zeros(1 << (2 * entries).bit_length(), np.int32),
        living=np.zeros(entries, np.int32),
        levels=levels,
        specs=specs,
        groups=groups,
        waves=ends.astype(np.int64),
        spec_of=workload.spec_of.astype(np.int32),
        # Without the end of the line.
        spec_index=objects.new_index([hash_text(text[:-1]) for text in shared]),
        node_index=objects.new_index(name_hashes.tolist()),
        kubelets=kubelet,
        used=np.zeros(len(nodes) * resources, np.int64),
        texts=content,
        filler=objects.filler(max(buffer_bytes, node_bytes), workload.options.seed),
        refusals=np.zeros(resources + 2, np.int64),
        steps=timetable(workload.events, workload.nodes, places_of(workload, nodes) if workload.events else {}),
        incidents=new_table(Incident, max(len(workload.events), 1)),
        replacements=new_table(Replacement, entries),
        scratch=np.zeros(64, np.uint8),
    )


def api_for(workload: PodsWorkload, target: Store, slots: int, buffer_bytes: int) -> Api:
    """A thread's connections, sized for ``slots`` requests and for pods of up to ``buffer_bytes``."""
    return new_api(
        target.protocol,
        list(target.addresses),
        connections=workload.store.connections,
        slots=slots,
        object_bytes=max(buffer_bytes, workload.store.node_bytes + 512),
        listed_bytes=buffer_bytes,
        objects=entries_of(workload),
        prefix=kubelets.PODS.decode(),
        beside=NODES.decode() if workload.changes_nodes else "",
        user=target.credentials.user,
        password=target.credentials.password,
    )


def new_kubelets(workload: PodsWorkload, nodes: Sequence[Node], texts: Texts) -> Table[Kubelet]:
    """A kubelet for each node. Adds the nodes' names and objects to ``texts``."""
    table = new_table(Kubelet, len(nodes))
    joining = {workload.nodes[place].name for place in workload.joining}
    for field, contents in (("name", (node.name.encode() for node in nodes)), ("object", map(node_text, nodes))):
        starts = np.fromiter(map(texts.add, contents), np.int64, len(nodes))
        table[f"{field}_at"], table[f"{field}_bytes"] = starts, np.diff(starts, append=len(texts.content))
    table["tainted"] = [bool(node.taints) for node in nodes]
    absent = [place for place, node in enumerate(nodes) if node.name in joining]
    table["state"][absent], table["closed"][absent] = ABSENT, 1
    return table


def places_of(workload: PodsWorkload, nodes: Sequence[Node]) -> dict[int, int]:
    """By position in the workload's nodes, the one in ``nodes``."""
    numbers = {node.name: place for place, node in enumerate(nodes)}
    return {place: numbers[node.name] for place, node in enumerate(workload.nodes)}


def extra_resources(workload: PodsWorkload) -> set[str]:
    """Resources beside CPU and memory."""
    named = {name for node in workload.nodes for name, _ in node.resources}
    named |= {name for pod in workload.specs for name, _ in pod.requests}
    return named - {"cpu", "memory"}


def new_groups(workload: PodsWorkload, texts: Texts) -> Table[Group]:
    """The workload's tables of pods."""
    groups = new_table(Group, len(workload.groups))
    first = 0
    for row, (_, count), stem in zip(groups, workload.groups, key_stems(workload), strict=True):
        row["first"], row["end"] = first, first + count
        row["key_at"], row["key_bytes"] = texts.add(stem), len(stem)
        row["numbered"], row["wave"] = int(count > 1), workload.wave[first]
        first += count
    return groups


def key_bytes_max() -> int:
    """Longest key that can be read back from every store."""
    return READ_KEY_BYTES
