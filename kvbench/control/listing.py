"""Compares the pods that an API server lists with those that its store holds: the summary's "scheduling.listing"."""

from collections.abc import Mapping


def compare_listing(listed: Mapping[str, str], stored: Mapping[str, str]) -> dict[str, int]:
    """Count the differences. Both arguments map a pod's key to its node ("" while it has none)."""
    return {
        "stored": len(stored),
        "unlisted": len(stored.keys() - listed.keys()),
        "phantom": len(listed.keys() - stored.keys()),
        "stale": sum(listed[key] != stored[key] for key in listed.keys() & stored.keys()),
    }
