"""Which targets a workload's faults can be carried out on."""

from collections.abc import Sequence

from kvbench.faults.action import FOLLOWER, MEMBER
from kvbench.faults.plan import Fault
from kvbench.targets.spec import TargetSpec, store_kind


def why_not(faults: Sequence[Fault], spec: TargetSpec) -> str:
    """What keeps the faults from being carried out on a target, with the remedy; "" when nothing does."""
    if not faults:
        return ""
    if not spec.is_local:
        return (
            f"this workload breaks members ({faults[0].title}), and a cluster that kvbench did not start is never"
            f' broken by it: break it yourself and say so with `kvbench mark "{faults[0].title}"` from another'
            " terminal, with a workload without [[faults]], such as paced"
        )
    for place, fault in enumerate(faults):
        found = _why_not(fault, faults[:place], spec)
        if found:
            return found
    gone = sum(fault.count(spec.members) for fault in faults if fault.action.takes_down and not fault.for_s)
    if gone > (spec.members - 1) // 2:
        return (
            f"{faults[0].title if len(faults) == 1 else 'together the faults'}: {gone} of {spec.members} members would"
            " be gone with no way back, and nothing could be written any more: set for_s, or use members=3 or 5"
        )
    return ""


def _why_not(fault: Fault, earlier: Sequence[Fault], spec: TargetSpec) -> str:
    if fault.whom == MEMBER and fault.member > spec.members:
        there = f"members 1 to {spec.members}" if spec.members > 1 else "one member"
        return f"there is no member {fault.member}: {spec.kind} has {there} here (members=)"
    if spec.members == 1 and fault.whom == FOLLOWER:
        return f"{fault.title}: that needs other members: use {spec.kind}?members=3"
    action = fault.action
    if store_kind(spec) not in action.stores:
        return f'{store_kind(spec)} has no "{action.name}": it works on {" and ".join(action.stores)}'
    reason = action.why_not(spec) or action.why_not_after([each.action for each in earlier], spec)
    return reason and f"{fault.title}: {reason}"
