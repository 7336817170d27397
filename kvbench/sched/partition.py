"""Partitions the nodes into equivalence classes for one spec, and keeps the partition up to date.

Two nodes are in the same class if they have the same *signature*: everything that filters and scores read about a
node. For a rule over zones the signature holds the zone, not the number of pods in it. So placing a pod changes the
signature of one node only, even though it changes the scores of a whole zone.

Nodes are stored by *position* in the search order, which starts at ``general["next_node"]``. A *tile* is a run of
consecutive positions.
"""

from kvbench.jit import kernel
from kvbench.sched.filters import FITS, lacks_resources
from kvbench.sched.scores import resource_score
from kvbench.sched.state import Classes, Partition, State

FIXED_FIELDS = 4
"""Fields of a signature before those of the rules."""
NO_DOMAIN = 1 << 31
"""Differs from every count; sums of weights can be negative."""
HASH_FACTOR, HASH_MASK = 1_000_003, (1 << 40) - 1
PATIENCE = 16
"""Scans of all nodes before a partition is built, which costs about as much as they do."""


@kernel
def refresh(state: State, spec: int, partition: Partition) -> bool:
    """Bring the partition up to date. Returns False if the caller should scan all nodes instead.

    Each build that does not pay for itself doubles the wait for the next one.
    """
    if partition["seen"] < 0 or not catch_up(state, spec, partition):
        partition["seen"] = -1
        partition["scans"] += 1
        if partition["scans"] <= PATIENCE << partition["backoff"]:
            return False
        partition["scans"] = partition["hits"] = 0
        partition["backoff"] += 1
        if not build(state, spec, partition):
            return False
    partition["seen"] = state.general[0]["changes"]
    partition["hits"] += 1
    if partition["hits"] > 2 * PATIENCE:
        partition["backoff"] = 0
    return True


@kernel
def count_bypass(state: State, partition: Partition) -> None:
    """Count a decision that kept scores answered. They are faster, so rare scans must not add up to a build."""
    partition["hits"] += 1
    if partition["hits"] > state.classes.capacity:
        partition["scans"] = partition["hits"] = 0


@kernel
def catch_up(state: State, spec: int, partition: Partition) -> bool:
    """Reclassify the nodes that changed. Returns False if there are too many of them, or too many classes."""
    general, changed = state.general[0], state.kept.changed
    if partition["start"] != general["next_node"] or general["changes"] - partition["seen"] > state.classes.capacity:
        return False
    for change in range(partition["seen"], general["changes"]):
        node = changed[change & (len(changed) - 1)]
        remove(state.classes, partition, position_of(state, node))
        if not insert(state, spec, partition, node):
            return False
    return True


@kernel
def build(state: State, spec: int, partition: Partition) -> bool:
    """Classify all nodes. Returns False if there are too many classes."""
    classes, first, tiles = state.classes, partition["first_class"], state.classes.tiles
    for at in range(first, first + partition["classes"]):
        classes.members[classes.live[at] * tiles : (classes.live[at] + 1) * tiles] = 0
    classes.buckets[first : first + classes.capacity] = -1
    classes.feasible[partition["first_tile"] : partition["first_tile"] + tiles] = 0
    classes.best[partition["first_tile"] : partition["first_tile"] + tiles] = 0
    partition["classes"], partition["start"] = 0, state.general[0]["next_node"]
    node, nodes = 0, state.general[0]["nodes"]
    while node < nodes and insert(state, spec, partition, node):
        node += 1
    return node == nodes


@kernel
def position_of(state: State, node: int) -> int:
    """A node's position in the search order."""
    position = node - state.general[0]["next_node"]
    return position if position >= 0 else position + state.general[0]["nodes"]


@kernel
def node_at(state: State, position: int) -> int:
    """The inverse of ``position_of``."""
    return (position + state.general[0]["next_node"]) % state.general[0]["nodes"]


@kernel
def write_signature(state: State, spec: int, node: int) -> int:
    """Fill ``classes.signature`` and return its length. All nodes that are full or excluded share one."""
    signature, views, rows, nodes = state.classes.signature, state.views, state.rows, state.general[0]["nodes"]
    view = state.specs.view_of[spec] * nodes + node
    if views.reason[view] != FITS or lacks_resources(state, spec, node):
        signature[0] = -1
        return 1
    signature[0] = resource_score(state, spec, node)
    signature[1], signature[2], signature[3] = views.taints[view], views.preference[view], views.images[view]
    length = FIXED_FIELDS
    for at in range(state.specs.rules[spec], state.specs.rules_end[spec]):
        row = rows.row[rows.rules[at]["row"]]
        domain = rows.domain[row["topology"] * nodes + node]
        if domain < 0:
            signature[length] = NO_DOMAIN
        else:
            signature[length] = rows.counts[row["first"] + domain] if row["per_node"] else domain
        length += 1
    return length


@kernel
def insert(state: State, spec: int, partition: Partition, node: int) -> bool:
    """Add a node to the class of its signature. Returns False if there is no room for a new class."""
    classes, position = state.classes, position_of(state, node)
    length, hashed = write_signature(state, spec, node), 0
    for field in range(length):
        hashed = (hashed * HASH_FACTOR + classes.signature[field]) & HASH_MASK
    bucket = partition["first_class"] + (hashed & (classes.capacity - 1))
    number = classes.buckets[bucket]
    while number >= 0 and not has_signature(classes, number, length):
        number = classes.table[number]["next"]
    if number < 0:
        if partition["classes"] == classes.capacity:
            return False
        number = new_class(classes, partition, bucket, length)
    classes.class_of[partition["first_node"] + position] = number
    classes.table[number]["node"] = node
    count_member(classes, partition, number, position, 1)
    return True


@kernel
def has_signature(classes: Classes, number: int, length: int) -> bool:
    """Whether a class has the signature that was written last."""
    first, field = number * len(classes.signature), 0
    while field < length and classes.signatures[first + field] == classes.signature[field]:
        field += 1
    return field == length


@kernel
def new_class(classes: Classes, partition: Partition, bucket: int, length: int) -> int:
    """Open an empty class for the signature that was written last. Returns its number."""
    at = partition["first_class"] + partition["classes"]
    partition["classes"] += 1
    number = classes.live[at]
    record = classes.table[number]
    record["size"], record["live_at"] = 0, at
    record["bucket"], record["next"] = bucket, classes.buckets[bucket]
    classes.buckets[bucket] = number
    for field in range(length):
        classes.signatures[number * len(classes.signature) + field] = classes.signature[field]
    return int(number)


@kernel
def remove(classes: Classes, partition: Partition, position: int) -> None:
    """Take a node out of its class, and free the class if that leaves it empty."""
    number = int(classes.class_of[partition["first_node"] + position])
    count_member(classes, partition, number, position, -1)
    record = classes.table[number]
    if record["size"] > 0:
        return
    previous = classes.buckets[record["bucket"]]
    if previous == number:
        classes.buckets[record["bucket"]] = record["next"]
    else:
        while classes.table[previous]["next"] != number:
            previous = classes.table[previous]["next"]
        classes.table[previous]["next"] = record["next"]
    partition["classes"] -= 1
    last = partition["first_class"] + partition["classes"]
    moved = classes.live[last]
    classes.live[record["live_at"]], classes.live[last] = moved, number
    classes.table[moved]["live_at"] = record["live_at"]


@kernel
def count_member(classes: Classes, partition: Partition, number: int, position: int, sign: int) -> None:
    """Add a node to the counts of its class and tile (``sign`` 1), or subtract it (-1)."""
    record, tile = classes.table[number], position >> classes.tile_bits
    record["size"] += sign
    classes.members[number * classes.tiles + tile] += sign
    classes.feasible[partition["first_tile"] + tile] += sign * record["feasible"]
    classes.best[partition["first_tile"] + tile] += sign * record["best"]


@kernel
def representative(state: State, partition: Partition, number: int) -> int:
    """Any node of a class."""
    classes, first = state.classes, partition["first_node"]
    record = classes.table[number]
    if classes.class_of[first + position_of(state, record["node"])] != number:
        # Ties favour early positions, so a late member stays longer.
        tile = classes.tiles - 1
        while classes.members[number * classes.tiles + tile] == 0:
            tile -= 1
        position = tile << classes.tile_bits
        while classes.class_of[first + position] != number:
            position += 1
        record["node"] = node_at(state, position)
    return record["node"]
