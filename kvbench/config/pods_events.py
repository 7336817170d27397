"""``[[events]]`` of a workload that places pods: nodes and schedulers that come and go."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

import numpy as np

from kvbench.config.pods_keys import EVENTS
from kvbench.config.source import nearest
from kvbench.config.table import Table
from kvbench.sched.objects import Node, Pod

DIE, DRAIN, JOIN, KILL = "die", "drain", "join", "kill-scheduler"
EVENTS_MAX = 100
CHANGES_MAX = 1_000_000
"""Nodes of all events together."""
FOREVER = float("inf")
OF_DEATH = ("unreachable_s", "tolerate_s")
MEANINGLESS = {DIE: (), DRAIN: OF_DEATH, JOIN: ("for_s", *OF_DEATH), KILL: ("nodes", "nodes_s", *OF_DEATH)}
"""Keys that say nothing of an event."""


@dataclass(frozen=True)
class Event:
    """Something that happens to nodes, or to a scheduler."""

    what: str
    at_s: float
    """Since the measured phase began."""
    for_s: float = 0.0
    """0: for good; of a scheduler: no time."""
    nodes: tuple[int, ...] = ()
    """Positions in the workload's nodes."""
    unreachable_s: float = 0.0
    tolerate_s: float = 0.0
    nodes_s: float = 0.0
    """0: all at once."""

    @property
    def span(self) -> tuple[float, float]:
        """From when to when the nodes are not as they usually are."""
        if self.what == JOIN:
            return -1.0, self.at_s
        return self.at_s, self.at_s + self.for_s if self.for_s or self.what == KILL else FOREVER

    @property
    def title(self) -> str:
        """What happens, in words."""
        if self.what == KILL:
            return "scheduler killed"
        done = {DIE: "died", DRAIN: "drained", JOIN: "joined"}[self.what]
        return f"{len(self.nodes):,} {'node' if len(self.nodes) == 1 else 'nodes'} {done}"

    def meets(self, other: "Event") -> bool:
        """Whether both last at the same time."""
        return self.span[0] < other.span[1] and other.span[0] < self.span[1]

    def described(self) -> dict[str, Any]:
        """For the manifest: how many nodes, not which."""
        return {
            "what": self.what, "at_s": self.at_s, "for_s": self.for_s, "nodes": len(self.nodes),
            "unreachable_s": self.unreachable_s, "tolerate_s": self.tolerate_s, "nodes_s": self.nodes_s,
        }  # fmt: skip


def read_events(
    top: Table, nodes: Sequence[Node], tables: Mapping[str, range], specs: Sequence[Pod], duration_s: float, seed: int
) -> tuple[Event, ...]:
    """In the order in which they happen. ``tables``: by name of a [[nodes]] table, the positions of its nodes.

    Nodes that are named are taken first, so that none of them is drawn for another event. Raises ConfigError.
    """
    found = [(_read(table, duration_s), table) for table in top.tables("events", EVENTS)]
    if len(found) > EVENTS_MAX:
        top.fail("events", f"add up to {len(found):,}; the limit is {EVENTS_MAX}")
    found.sort(key=lambda each: each[0].at_s)
    chosen: list[tuple[Event, Table]] = []
    numbers = {node.name: place for place, node in enumerate(nodes)}
    for named in (True, False):
        for place, (event, table) in enumerate(found):
            if event.what == KILL:
                if named:
                    _refuse_overlap(event, table, [other for other, _ in found[:place]])
                continue
            if isinstance(table.values.get("nodes"), list) != named:
                continue
            others = [other for other, _ in chosen if event.meets(other)]
            taken = {node for other in others for node in other.nodes}
            taken |= {place for place, node in enumerate(nodes) if node.unschedulable}
            if named:
                members = _named(table, numbers, tables, taken)
            else:
                members = _drawn(table, len(nodes), taken, np.random.default_rng([seed, place]))
            event = replace(event, nodes=members)
            _check(event, table, nodes, specs, [*others, event])
            found[place] = event, table
            chosen.append(found[place])
    if sum(len(event.nodes) for event, _ in found) > CHANGES_MAX:
        top.fail("events", f"affect more than {CHANGES_MAX:,} nodes in total")
    return tuple(event for event, _ in found)


def _read(table: Table, duration_s: float) -> Event:
    """One table but for its nodes."""
    what = table.text("what")
    if "at_s" not in table.values:
        table.fail("at_s", "is missing: give the time in seconds")
    for key in MEANINGLESS[what]:
        if key in table.values:
            table.fail(key, f'does not apply to what = "{what}"')
    if what != KILL and "nodes" not in table.values:
        table.fail("nodes", 'is missing: give a number, such as 10 or "20%", or names, such as ["node-7"]')
    event = Event(what, table.number("at_s"), table.number("for_s"), (),
                  *(table.number(key) for key in ("unreachable_s", "tolerate_s", "nodes_s")))  # fmt: skip
    if duration_s and event.at_s >= duration_s:
        table.fail("at_s", f"is {event.at_s:g}, but the run ends after {duration_s:g} s (store.duration_s)")
    if duration_s and what == KILL and event.at_s + event.for_s >= duration_s:
        table.fail("for_s", f"is {event.for_s:g}, so there would be no scheduler when the run ends")
    replaced_s = event.at_s + event.unreachable_s + event.tolerate_s
    if duration_s and what == DIE and replaced_s >= duration_s and not 0 < event.for_s < duration_s - event.at_s:
        table.fail(
            "at_s", f"is {event.at_s:g}: pods of the dead nodes would be replaced {replaced_s - event.at_s:g} s later,"
            f" but the run ends after {duration_s:g} s (store.duration_s)",
        )  # fmt: skip
    return event


def _refuse_overlap(event: Event, table: Table, others: Sequence[Event]) -> None:
    for other in others:
        if other.what == KILL and (event.meets(other) or event.at_s == other.at_s):
            table.fail("at_s", f"is {event.at_s:g}, when the scheduler killed at {other.at_s:g} s is not back yet")


def _named(table: Table, numbers: Mapping[str, int], tables: Mapping[str, range], taken: set[int]) -> tuple[int, ...]:
    """The nodes that a list names, one by one or by their table."""
    members: dict[int, str] = {}
    for name in table.texts("nodes"):
        places = tables.get(name) or ([numbers[name]] if name in numbers else [])
        if not places:
            table.fail("nodes", f'has "{name}", which is neither a node nor a [[nodes]] table{nearest(name, tables)}')
        for place in places:
            if place in taken:
                table.fail("nodes", f'has "{name}", which is cordoned, or away because of another event, at that time')
            members[place] = name
    if not members:
        table.fail("nodes", "is empty")
    return tuple(members)


def _drawn(table: Table, nodes: int, taken: set[int], random: np.random.Generator) -> tuple[int, ...]:
    """So many nodes, or such a share of them, of those that nothing else happens to."""
    value = table.values["nodes"]
    if isinstance(value, str):
        share = value.strip().removesuffix("%").strip()
        if not value.strip().endswith("%") or not share.isdigit() or not 0 < int(share) <= 100:
            table.fail("nodes", f'cannot be "{value}": give a number, a share such as "20%", or a list of names')
        count = -(-int(share) * nodes // 100)
    else:
        count = table.as_integer("nodes", value)
    if count > nodes:
        table.fail("nodes", f"is {count:,}, but there are only {nodes:,}")
    free = np.array([place for place in range(nodes) if place not in taken], np.int64)
    if count > len(free):
        table.fail(
            "nodes", f"is {count:,}, but only {len(free):,} are available at that time and not part of another event"
        )
    return tuple(np.sort(random.choice(free, count, replace=False)).tolist())


def _check(event: Event, table: Table, nodes: Sequence[Node], specs: Sequence[Pod], together: Sequence[Event]) -> None:
    """Refuse what leaves no node, and new domains that rules would see before they are there."""
    away = {place for each in together for place in each.nodes}
    if len(away) + sum(node.unschedulable for node in nodes) >= len(nodes):
        table.fail("nodes", "leaves no node for the pods; when all nodes are down, Kubernetes evicts nothing either")
    if event.what != JOIN:
        return
    joining = set(event.nodes)
    new, old = (
        [dict(node.labels) for place, node in enumerate(nodes) if (place in joining) == joins]
        for joins in (True, False)
    )
    for key in {spread.topology_key for spec in specs for spread in spec.spreads if spread.required}:
        if {labels.get(key) for labels in new} - {labels.get(key) for labels in old}:
            table.fail(
                "nodes", f"would add new values of {key}, which pods are spread over: those domains would count as"
                " empty before the nodes join",
            )  # fmt: skip
