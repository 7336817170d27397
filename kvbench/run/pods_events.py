"""What came of a workload's events, in sentences."""

from collections.abc import Iterator, Mapping
from typing import Any


def sentence(event: Mapping[str, Any]) -> str:
    """One event of the summary's ``scheduling.events``."""
    if event["at_s"] is None:
        return f"{event['title']}: did not happen, because the run ended first"
    clauses = list(of_scheduler(event) if event["what"] == "kill-scheduler" else of_nodes(event))
    if "unavailable_s" in event:
        clauses.append(f"at most {event['unavailable_s']:.2f} s without a pod placed")
    return f"{event['title']} at {event['at_s']:.1f} s: {'; '.join(clauses)}"


def of_scheduler(event: Mapping[str, Any]) -> Iterator[str]:
    """How long it was until pods were placed again."""
    if event["placing_s"] is None:
        yield "its replacement found no pod to place"
    else:
        yield f"its replacement placed pods {event['placing_s']:.2f} s after its start"
    if event["conflicts"]:
        yield f"{event['conflicts']:,} of its bindings hit a conflict"


def of_nodes(event: Mapping[str, Any]) -> Iterator[str]:
    """What became of the nodes' pods."""
    pods, replaced = event["pods"], event["replaced"]
    if event["what"] != "join":
        if event["median_s"] is None:
            yield f"none of {pods:,} pods replaced" if pods else "no pod had to be replaced"
        else:
            count = f"{pods:,}" if replaced == pods else f"{replaced:,} of {pods:,}"
            yield f"{count} pods replaced, half of them after {event['median_s']:.2f} s, the last after" \
                  f" {event['last_s']:.2f} s"  # fmt: skip
    if event["held"]:
        yield f"{event['held']:,} pods stay, since their disruption budgets allow no eviction"
    if event["late"]:
        yield f"{event['late']:,} pods were bound to these nodes after they were gone"
    if event["first_pod_s"] is not None:
        yield f"the first new pod ran there after {event['first_pod_s']:.2f} s"
    elif event["what"] == "join":
        yield "no pod was placed there"
