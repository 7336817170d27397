"""What servers write into their logs, and whether it is too much."""

from collections.abc import Iterable

from kvbench.targets.process import tail_of
from kvbench.targets.running import Member

LOG_BYTES_MIN, LOG_BYTES_S_MAX = 1 << 20, 50_000
"""A server at its usual level writes some kilobytes; one that logs every request, megabytes a second."""


def too_much_logged(members: Iterable[Member], seconds: float) -> list[str]:
    """A sentence for each member whose log grew, in ``seconds``, by more than costs nothing."""
    found = []
    for member in members:
        if member.log_path is None or not member.log_path.exists():
            continue
        size = member.log_path.stat().st_size
        if size >= LOG_BYTES_MIN and size > seconds * LOG_BYTES_S_MAX:
            last = "".join(tail_of(member.log_path, 1))[:200]
            found.append(
                f"{member.name} wrote {size / (1 << 20):.0f} MiB of log, which takes time away from requests; see"
                f" servers/{member.log_path.name}, whose last line is: {last}"
            )
    return found
