"""A thread's arrays, made from a workload's nodes and pods."""

from collections.abc import Sequence

import numpy as np

from kvbench.config.pods import PodsWorkload
from kvbench.control.api.api_records import READ_KEY_BYTES
from kvbench.control.manifests import node_text, shared_text
from kvbench.control.plane import kubelets, objects
from kvbench.control.plane.plane_records import (
    ABSENT,
    COMMON_SLOTS,
    ENTRY,
    GROUP,
    INCIDENT,
    KUBELET,
    LEVEL,
    PHASE,
    REPLACEMENT,
    REQUEST,
    SHARED_SLOTS,
    SPEC,
    STEP,
    WIDE,
    Column,
    Plane,
)
from kvbench.control.timetable import timetable
from kvbench.rt.hash import hash_bytes
from kvbench.sched.objects import Node

ARENA_BYTES_MAX = (1 << 31) - (1 << 20)
"""Positions in it are numbers of 32 bits."""
SPARE_SLOTS = 4096
"""Requests beside those of the pods under way: leases, nodes, deletions."""
REPLACED_BYTES = 12
"""What a replaced pod's name may be longer."""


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
    return pods + (pods if workload.changes_nodes else pods // 8) + 1000


def new_common() -> Column:
    """What all threads share."""
    return np.zeros(COMMON_SLOTS, np.int64)


def new_plane(workload: PodsWorkload, nodes: Sequence[Node], common: Column) -> Plane:
    """Everything empty. ``nodes`` are in the scheduler's order, in which they have their numbers."""
    store = workload.store
    texts = Texts()
    texts.add(objects.head(max(len(node.name) for node in nodes)))
    head_bytes = len(texts.content)
    shared = [shared_text(spec) for spec in workload.specs]
    specs = np.zeros(len(shared), SPEC)
    priorities = sorted({-spec.priority for spec in workload.specs})
    for place, text in enumerate(shared):
        specs[place]["text_at"], specs[place]["text_bytes"] = texts.add(text), len(text)
        specs[place]["level"] = priorities.index(-workload.specs[place].priority)
    groups = new_groups(workload, texts)
    kubelet = np.zeros(len(nodes), KUBELET)
    for place, node in enumerate(nodes):
        name, content = node.name.encode(), node_text(node)
        kubelet[place]["name_at"], kubelet[place]["name_bytes"] = texts.add(name), len(name)
        kubelet[place]["object_at"], kubelet[place]["object_bytes"] = texts.add(content), len(content)
        kubelet[place]["tainted"] = bool(node.taints)
    joining = {workload.nodes[place].name for place in workload.joining}
    absent = [place for place, node in enumerate(nodes) if node.name in joining]
    kubelet["state"][absent], kubelet["closed"][absent] = ABSENT, 1
    key_room = -(-max(longest_key(workload), 64 + int(kubelet["name_bytes"].max())) // 8) * 8
    object_bytes = max(store.object_bytes, head_bytes + max(map(len, shared)) + objects.TAIL_BYTES + key_room)
    buffer_bytes = key_room + -(-object_bytes // 8) * 8
    node_bytes = max(store.node_bytes, int(kubelet["object_bytes"].max()) + 8)
    span = -(-(key_room + node_bytes) // buffer_bytes)
    entries = entries_of(workload)
    slots = store.pods_at_once * (1 + store.events) + SPARE_SLOTS
    buffers = min(entries + slots, ARENA_BYTES_MAX // buffer_bytes - WIDE * span)
    resources = 2 + len(extra_resources(workload))
    phase = np.zeros(1, PHASE)
    for field, value in {
        "object_bytes": store.object_bytes, "head_bytes": head_bytes, "key_room": key_room,
        "buffer_bytes": buffer_bytes, "node_bytes": node_bytes, "resources": resources, "entries": entries,
        "buffers": buffers, "wide": WIDE, "unfit_head": -1, "seed": workload.options.seed,
        "schedulers": workload.schedulers, "changes_nodes": workload.changes_nodes,
    }.items():  # fmt: skip
        phase[field] = value
    levels = np.zeros(len(priorities) * (2 if workload.schedulers > 1 else 1), LEVEL)
    levels["head"] = -1
    ends = np.flatnonzero(np.diff(workload.wave, append=-1)) + 1
    return Plane(
        phase=phase,
        shared=np.zeros(SHARED_SLOTS, np.int64),
        common=common,
        operation_of=np.zeros(1, np.int64),
        requests=np.zeros(slots, REQUEST),
        free_slots=np.zeros(slots, np.int32),
        unsent=np.zeros(slots + 1, np.int32),
        arena=np.zeros((buffers + WIDE * span) * buffer_bytes, np.uint8),
        free_buffers=np.arange(buffers + WIDE * span - 1, WIDE * span - 1, -1).astype(np.int32),
        free_wide=(np.arange(WIDE) * span).astype(np.int32),
        entries=np.zeros(entries, ENTRY),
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
        node_index=objects.new_index([hash_text(node.name.encode()) for node in nodes]),
        kubelets=kubelet,
        used=np.zeros(len(nodes) * resources, np.int64),
        texts=np.frombuffer(texts.content, np.uint8).copy(),
        filler=objects.filler(max(store.object_bytes, node_bytes), workload.options.seed),
        refusals=np.zeros(resources + 2, np.int64),
        steps=timetable(workload.events, places_of(workload, nodes)) if workload.events else np.zeros(0, STEP),
        incidents=np.zeros(max(len(workload.events), 1), INCIDENT),
        replacements=np.zeros(entries, REPLACEMENT),
        scratch=np.zeros(64, np.uint8),
    )


def places_of(workload: PodsWorkload, nodes: Sequence[Node]) -> dict[int, int]:
    """By position in the workload's nodes, the one in ``nodes``."""
    numbers = {node.name: place for place, node in enumerate(nodes)}
    return {place: numbers[node.name] for place, node in enumerate(workload.nodes)}


def extra_resources(workload: PodsWorkload) -> set[str]:
    """Resources beside CPU and memory."""
    named = {name for node in workload.nodes for name, _ in node.resources}
    named |= {name for pod in workload.specs for name, _ in pod.requests}
    return named - {"cpu", "memory"}


def new_groups(workload: PodsWorkload, texts: Texts) -> Column:
    """The workload's tables of pods."""
    groups = np.zeros(len(workload.groups), GROUP)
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
