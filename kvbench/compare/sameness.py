"""Whether two runs may be compared: the same workload, on machines that are alike."""

from collections.abc import Iterable, Mapping
from typing import Any

MEMORY_RATIO_MAX = 1.1
"""What firmware and kernel keep for themselves differs a little between equal machines."""
DIFFERENCES_NAMED = 3
MACHINE = {
    "architecture": "architecture",
    "cpu_model": "processor",
    "cpus": "cores",
    "cpu_limit_cores": "core limit",
}
"""Key of a manifest's "machine" -> what it is called."""
CHOSEN_ANEW = ("seed", "cpus", "user", "password")
"""Of a plan: what may differ from run to run without making another workload of it."""

Manifest = Mapping[str, Any]


def differences(first: Manifest, second: Manifest) -> list[str]:
    """What keeps two runs from being compared, each difference with both values; empty when nothing does."""
    return [*workload_differences(first, second), *machine_differences(first, second)]


def machine_differences(first: Manifest, second: Manifest) -> list[str]:
    """How the machines of two runs differ."""
    left, right = first.get("machine") or {}, second.get("machine") or {}
    found = [
        f"{called}: {left[key]} and {right[key]}"
        for key, called in MACHINE.items()
        if left.get(key) is not None and right.get(key) is not None and left[key] != right[key]
    ]
    sizes = [int(each.get("memory_bytes") or 0) for each in (left, right)]
    if min(sizes) and max(sizes) > MEMORY_RATIO_MAX * min(sizes):
        found.append(f"memory: {sizes[0] / (1 << 30):.1f} and {sizes[1] / (1 << 30):.1f} GiB")
    systems = [((each.get("file_systems") or {}).get("data") or {}).get("kind") for each in (first, second)]
    if None not in systems and systems[0] != systems[1]:
        found.append(f"file system of the data: {systems[0]} and {systems[1]}")
    return found


def workload_differences(first: Manifest, second: Manifest) -> list[str]:
    """How the workloads of two runs differ."""
    names = [_name(each.get("workload")) for each in (first, second)]
    if names[0] != names[1]:
        return [f"workload: {names[0]} and {names[1]}"]
    left, right = (dict(_flat("", _plan(each.get("plan") or {}))) for each in (first, second))
    found = [
        f"{key}: {left.get(key, 'nothing')} and {right.get(key, 'nothing')}"
        for key in dict.fromkeys([*left, *right])
        if left.get(key) != right.get(key)
    ]
    more = len(found) - DIFFERENCES_NAMED
    return [*found[:DIFFERENCES_NAMED], f"{more} more workload keys"] if more > 0 else found


def _name(workload: Any) -> str:
    return str(workload.get("name", "") if isinstance(workload, Mapping) else workload)


def _plan(plan: Mapping[str, Any]) -> dict[str, Any]:
    """A plan without what a kind of store adds to it: ZooKeeper's parents, and the znode that its keys lie below."""
    content = {key: value for key, value in plan.items() if key not in CHOSEN_ANEW}
    content["phases"] = {
        phase["name"]: phase
        for phase in plan.get("phases", ())
        if not any(operation.get("kind") == "make_parent" for operation in phase.get("operations", ()))
    }
    if "placing" in content:
        # Who decides is what is compared, as a target is.
        placing = dict(content["placing"])
        scheduler = {key: value for key, value in placing.get("scheduler", {}).items() if key != "engine"}
        content["placing"] = {**placing, "scheduler": scheduler}
    keys = dict(plan.get("keys") or {})
    prefix = str(keys.pop("prefix", ""))
    if "size_bytes" in keys:
        keys["size_bytes"] = f"prefix + {int(keys['size_bytes']) - len(prefix.encode())}"
    return {**content, "keys": keys}


def _flat(name: str, value: Any) -> Iterable[tuple[str, Any]]:
    if isinstance(value, Mapping):
        for key, inner in value.items():
            yield from _flat(f"{name}.{key}" if name else str(key), inner)
    else:
        yield name, value
