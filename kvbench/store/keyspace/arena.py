"""Records of any size in an array of bytes: taken from lists of freed ones by size class, else from the untouched rest.

A SPACE says what of the array is used. The rest is in the middle; behind it lie values, before it what stays longer.
Nothing moves, and no record says that it is one. When the rest becomes small, larger free records are split; when there
is none either, and much was freed since the last time, free neighbours are joined. For that there is a bit for each
unit, behind the last one. It is changed at both ends of each free record, so that it is as before where two of them
meet; the bits that are left are the ends of what is free.
"""

from kvbench.jit import kernel
from kvbench.jit.records import Buffer
from kvbench.rt.bits import bit_length
from kvbench.rt.buffer import load_le32, store_le32
from kvbench.store.keyspace.keyspace_records import CLASSES, SMALL_UNITS, UNIT_BYTES, Space
from kvbench.store.keyspace.layout import prefetch_record


@kernel
def class_of(units: int) -> int:
    """The class that records of so many units (1 or more) are taken from."""
    if units <= SMALL_UNITS:
        return units
    shift = bit_length(units - 1) - 4
    return SMALL_UNITS + 1 + ((shift - 5) << 3) + ((units - 1) >> shift) - 8


@kernel
def class_units(kind: int) -> int:
    """How large the records of a class are."""
    if kind <= SMALL_UNITS:
        return kind
    step = kind - SMALL_UNITS - 1
    return ((step & 7) + 9) << ((step >> 3) + 5)


@kernel
def allocate(space: Space, area: Buffer, size: int) -> int:
    """Reference of a new record of ``size`` bytes (1 or more), its content undefined; 0 when there is no room."""
    return _allocate(space, area, size, False)


@kernel
def allocate_far(space: Space, area: Buffer, size: int) -> int:
    """As ``allocate``, of a record with a value: these lie together, so that much is free in one piece once they go."""
    return _allocate(space, area, size, True)


@kernel
def _allocate(space: Space, area: Buffer, size: int, is_far: bool) -> int:
    kind = class_of((size + UNIT_BYTES - 1) >> 2)
    units = class_units(kind)
    reference = int(space["free"][kind])
    if reference != 0:
        space["free"][kind] = load_le32(area, reference * UNIT_BYTES)
        # The next record of this size is usually needed by the next put, and is not in the cache.
        prefetch_record(area, int(space["free"][kind]), size)
        space["free_units"] -= units
        if units >= space["large_units"]:
            space["room_units"] -= units
    else:
        if space["end"] - space["top"] < units + space["spare_units"]:
            reference = _split(space, area, kind, units)
        if reference == 0:
            if space["end"] - space["top"] < units:
                return 0
            if is_far:
                space["end"] -= units
                reference = int(space["end"])
                prefetch_record(area, reference - 2 * units, size)
            else:
                reference = int(space["top"])
                space["top"] += units
                prefetch_record(area, reference + 2 * units, size)
    space["used_units"] += units
    return reference


@kernel
def release(space: Space, area: Buffer, reference: int, size: int) -> None:
    """Give back a record of ``size`` bytes."""
    kind = class_of((size + UNIT_BYTES - 1) >> 2)
    _keep(space, area, reference, kind)
    units = class_units(kind)
    space["used_units"] -= units
    space["released_units"] += units


@kernel
def room_bytes(space: Space) -> int:
    """Bytes that can surely be had, in records of any sizes (those of over 1 KiB take up to an eighth more).

    Free records of fewer than ``large_units`` are left out: what is asked for may be larger.
    """
    return (int(space["end"]) - int(space["top"]) + int(space["room_units"])) * UNIT_BYTES


@kernel
def join_when_due(space: Space, area: Buffer) -> bool:
    """``join`` if a sixteenth was freed since the last time."""
    if space["released_units"] <= space["units"] >> 4:
        return False
    join(space, area)
    return True


@kernel
def join(space: Space, area: Buffer) -> None:
    """Join free records that touch each other or what is untouched."""
    marks, top, far = int(space["units"]), int(space["top"]), int(space["end"])
    for kind in range(1, CLASSES):
        reference = int(space["free"][kind])
        space["free"][kind] = 0
        while reference != 0:
            _flip(area, marks, reference)
            _flip(area, marks, reference + class_units(kind))
            reference = load_le32(area, reference * UNIT_BYTES)
    space["released_units"] = 0
    space["free_units"] = 0
    space["room_units"] = 0
    end = 0
    place = (marks >> 5) + 1
    while place > 0:
        place -= 1
        if place << 5 > top and place + 1 << 5 <= far:
            place = (top >> 5) + 1  # what is untouched has no ends
            continue
        bits = load_le32(area, (marks + place) * UNIT_BYTES)
        if bits == 0:
            continue
        store_le32(area, (marks + place) * UNIT_BYTES, 0)
        while bits != 0:
            highest = bit_length(bits) - 1
            bits ^= 1 << highest
            start = (place << 5) + highest
            if end == 0:
                end = start
                continue
            if end == top:
                space["top"] = start
            elif start == far:
                space["end"] = end
            else:
                _keep_all(space, area, start, end - start)
            end = 0


@kernel
def _flip(area: Buffer, marks: int, unit: int) -> None:
    """Change the bit of a unit."""
    at = (marks + (unit >> 5)) * UNIT_BYTES
    store_le32(area, at, load_le32(area, at) ^ 1 << (unit & 31))


@kernel
def _keep(space: Space, area: Buffer, reference: int, kind: int) -> None:
    """Put a record into its class's list."""
    store_le32(area, reference * UNIT_BYTES, int(space["free"][kind]))
    space["free"][kind] = reference
    units = class_units(kind)
    space["free_units"] += units
    if units >= space["large_units"]:
        space["room_units"] += units


@kernel
def _keep_all(space: Space, area: Buffer, at: int, left: int) -> None:
    """Put ``left`` units from ``at`` on into lists, in pieces as large as classes are."""
    while left > 0:
        piece = min(class_of(left), CLASSES - 1)
        if class_units(piece) > left:
            piece -= 1
        _keep(space, area, at, piece)
        at += class_units(piece)
        left -= class_units(piece)


@kernel
def _smallest(space: Space, kind: int) -> int:
    """The first class from ``kind`` on that has a free record, CLASSES when there is none."""
    while kind < CLASSES and space["free"][kind] == 0:
        kind += 1
    return kind


@kernel
def _split(space: Space, area: Buffer, kind: int, units: int) -> int:
    """A record cut from a free one that is large enough, the rest of which is kept in pieces; 0 when there is none."""
    found = _smallest(space, kind)
    if found == CLASSES and join_when_due(space, area):
        found = _smallest(space, kind)
    if found == CLASSES:
        return 0
    reference = int(space["free"][found])
    space["free"][found] = load_le32(area, reference * UNIT_BYTES)
    whole = class_units(found)
    space["free_units"] -= whole
    if whole >= space["large_units"]:
        space["room_units"] -= whole
    _keep_all(space, area, reference + units, whole - units)
    return reference
