"""Which targets a workload's faults can be carried out on."""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from kvbench.faults.action import FOLLOWER, MEMBER
from kvbench.faults.actions.membership import AddMember, MembershipChange
from kvbench.faults.actions.upgrade import Upgrade, server_after
from kvbench.faults.plan import Fault
from kvbench.maintenance.version_paths import oldest_start
from kvbench.store_kinds import EXTERNAL_STORES
from kvbench.targets.intercept import DISK
from kvbench.targets.intercept.disk import why_not_supervised
from kvbench.targets.spec import KUBERNETES, TargetSpec


class Fitted(NamedTuple):
    """A workload's faults as one target carries them out."""

    spec: TargetSpec
    faults: tuple[Fault, ...]
    left_out: list[str]
    """A sentence for each optional fault that the target cannot do."""


def fit(faults: Sequence[Fault], spec: TargetSpec) -> Fitted:
    """Choose the version that an upgrade starts from, unless the target has one, and drop optional faults that fail."""
    first = next((fault.action for fault in faults if isinstance(fault.action, Upgrade)), None)
    is_chosen = "@" in spec.store if spec.kind == KUBERNETES else spec.version or spec.binary or spec.command
    if type(first) is Upgrade and spec.is_local and spec.store_kind.name in EXTERNAL_STORES and not is_chosen:
        start = oldest_start(server_after((), spec), first.to)
        if spec.kind == KUBERNETES:
            spec = replace(spec, store=f"{start.kind}@{start.version}")
        else:
            spec = replace(spec, version=start.version)
    kept: list[Fault] = []
    left_out = []
    for place, fault in enumerate(faults):
        reason = _why_not(fault, kept, spec) if any(later.optional for later in faults[place:]) else ""
        if not reason:
            kept.append(fault)
        elif fault.optional:
            left_out.append(f"left out: {reason}")
        else:
            return Fitted(spec, (*kept, fault), left_out)  # ``why_not`` refuses this.
    return Fitted(intercepting(kept, spec), tuple(kept), left_out)


def intercepting(faults: Sequence[Fault], spec: TargetSpec) -> TargetSpec:
    """The target with the relay and the disk supervisor that these faults need."""
    return replace(spec, intercept=spec.intercept.union(*(fault.action.intercepts for fault in faults)))


def why_not(faults: Sequence[Fault], spec: TargetSpec) -> str:
    """What keeps the faults from being carried out on a target, with the remedy; "" when nothing does."""
    if DISK in spec.intercept and (reason := why_not_supervised()):
        return reason
    if not faults:
        return ""
    if not spec.is_local:
        return (
            f"this workload injects faults ({faults[0].title}), which kvbench does only in clusters that it started:"
            " run a workload without [[faults]], such as paced, cause the fault yourself, and record it from another"
            f' terminal with `kvbench mark "{faults[0].title}"`'
        )
    spec, faults, _ = fit(faults, spec)
    for place, fault in enumerate(faults):
        found = _why_not(fault, faults[:place], spec)
        if found:
            return found
    for change in (fault for fault in faults if isinstance(fault.action, MembershipChange)):
        if change.every_s:
            return f"{change.title}: a change of members cannot repeat"
    gone = sum(fault.count(spec.members) for fault in faults if fault.action.takes_down and not fault.for_s)
    if gone > (spec.members - 1) // 2:
        return (
            f"{faults[0].title if len(faults) == 1 else 'all faults together'}: {gone} of {spec.members} members would"
            " stay down permanently, and nothing could be written any more: set for_s, or use members=3 or 5"
        )
    return ""


def _why_not(fault: Fault, earlier: Sequence[Fault], spec: TargetSpec) -> str:
    added = sum(isinstance(each.action, AddMember) for each in earlier)
    if fault.whom == MEMBER and fault.member > spec.members + added:
        there = f"members 1 to {spec.members}" if spec.members > 1 else "one member"
        return f"there is no member {fault.member}: {spec.kind} has {there} here (members=)"
    if spec.members == 1 and fault.whom == FOLLOWER:
        return f"{fault.title}: that needs other members: use {spec.kind}?members=3"
    action = fault.action
    if spec.store_kind.name not in action.stores:
        return f'{spec.store_kind.name} has no "{action.name}": it works on {" and ".join(action.stores)}'
    reason = action.why_not(spec) or action.why_not_after([each.action for each in earlier], spec)
    return reason and f"{fault.title}: {reason}"
