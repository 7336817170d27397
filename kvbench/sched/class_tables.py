"""Decides which specs get a partition into equivalence classes, and allocates the arrays."""

import numpy as np

from kvbench.jit.records import new_table
from kvbench.sched.kept import CHANGED, SLOTS
from kvbench.sched.partition import FIXED_FIELDS, PATIENCE
from kvbench.sched.state import Classes, Column, NodeClass, Partition

NODES_MIN, NODES_MIN_WITHOUT_RULES = 500, 10_000
"""In smaller clusters, scanning all nodes or keeping their scores is as fast."""
PODS_MIN = 4 * PATIENCE
NODES_PER_CLASS = 16
"""Scoring a class costs about as much as scoring this many nodes in vectors."""
BYTES_MAX = 256 << 20
"""For all partitions together. Only the classes in use become resident."""


def classes_for(nodes: int, frequency: Column, rules: Column) -> Classes:
    """Partitions for the most frequent specs that gain from one. The numbers of pods and rules are by spec."""
    gaining = np.flatnonzero((frequency >= PODS_MIN) & (nodes >= np.where(rules, NODES_MIN, NODES_MIN_WITHOUT_RULES)))
    capacity = min(1 << (nodes // NODES_PER_CLASS >> 1).bit_length(), CHANGED)
    return new_classes(nodes, gaining[np.argsort(-frequency[gaining], kind="stable")], rules, capacity)


def new_classes(nodes: int, specs: Column, rules: Column, capacity: int) -> Classes:
    """Empty partitions for as many of ``specs`` as fit, with up to ``capacity`` classes each."""
    # A tie-break visits every tile, and the nodes of about ten of them.
    tile_bits = max((nodes.bit_length() - 2) // 2, 1)
    tiles = ((nodes - 1) >> tile_bits) + 1
    count = min(len(specs), SLOTS, BYTES_MAX // (2 * capacity * tiles + 4 * nodes))
    numbers = np.arange(count)
    partition_of = np.full(len(rules), -1, np.int64)
    partition_of[specs[:count]] = numbers
    partitions = new_table(Partition, count)
    partitions["seen"] = -1
    for field, size in (("first_class", capacity), ("first_tile", tiles), ("first_node", nodes)):
        partitions[field] = numbers * size
    fields = FIXED_FIELDS + int(rules[specs[:count]].max(initial=0))
    return Classes(
        capacity=capacity,
        tiles=tiles,
        tile_bits=tile_bits,
        partition_of=partition_of,
        partitions=partitions,
        table=new_table(NodeClass, count * capacity),
        live=np.arange(count * capacity),
        buckets=np.zeros(count * capacity, np.int64),
        signatures=np.zeros(count * capacity * fields, np.int64),
        members=np.zeros(count * capacity * tiles, np.int16),
        class_of=np.zeros(count * nodes, np.int32),
        feasible=np.zeros(count * tiles, np.int16),
        best=np.zeros(count * tiles, np.int16),
        signature=np.zeros(fields, np.int64),
        sizes=np.zeros(capacity, np.int64),
    )
