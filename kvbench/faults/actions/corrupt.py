"""``corrupt``: damage the write-ahead log of a killed member, and see what the store does about it."""

import random
import re
from dataclasses import dataclass
from pathlib import Path

from kvbench.faults.action import SINGLE, Action, OptionError, Resource, option
from kvbench.faults.actions.kill import start_empty
from kvbench.faults.injection import Injection
from kvbench.faults.settling import TIMEOUT_S, wait_until_serving
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpec

FLIP, TEAR = "flip", "tear"
SECTOR_BYTES = 512
_REPORT = re.compile(r"\b(crc|checksum|corrupt|damage|torn|repair|partial|unmarshal|proto:)", re.IGNORECASE)


@dataclass(frozen=True)
class Corrupt(Action):
    """A member that cannot rejoin is rebuilt from the others, as an operator would do."""

    name = "corrupt"
    summary = "Kills a member and damages its write-ahead log."
    whom = SINGLE
    controls = Resource.DISK | Resource.PROCESS
    takes_down = True

    damage: str = option(
        FLIP, "`flip` inverts one bit of the log; `tear` zeroes the last sector written.", choices=(FLIP, TEAR)
    )

    def title(self, subject: str) -> str:
        return f"{subject} killed with {'a flipped bit' if self.damage == FLIP else 'a torn write'} in its log"

    def validate(self, whom: str, for_s: float) -> None:
        if not for_s:
            raise OptionError("what", 'is "corrupt", which needs for_s: the time until the member is restarted')

    def why_not(self, spec: TargetSpec) -> str:
        return f"only other members can replace the log: use {spec.kind}?members=3" if spec.members == 1 else ""

    def run(self, injection: Injection) -> None:
        cluster, (position,) = injection.cluster, injection.members
        injection.begin()
        cluster.end_members([position])
        path, offset = damage_log(cluster.wal_files(position), self.damage, injection.random())
        injection.details |= {"file": str(path.relative_to(cluster.folder)), "offset": offset}
        injection.hold()
        if not injection.aborted:
            with cluster.may_exit([position]):
                injection.outcome = _restart(injection, position)


def damage_log(files: list[Path], damage: str, source: random.Random) -> tuple[Path, int]:
    """Damage the newest file that has entries. Returns it and the offset. Raises TargetError if there is none."""
    for path in reversed(files):
        written = path.read_bytes().rstrip(b"\0")  # All three stores preallocate their logs.
        if len(written) <= 2 * SECTOR_BYTES:
            continue
        if damage == FLIP:
            # Zeros may be padding, which no checksum covers.
            start = source.randrange(len(written) // 2, len(written) - SECTOR_BYTES)
            offset = next(at for at in range(start, len(written)) if written[at])
            replacement = bytes([written[offset] ^ 1 << source.randrange(8)])
        else:
            offset = (len(written) - 1) // SECTOR_BYTES * SECTOR_BYTES
            replacement = bytes(len(written) - offset)
        with path.open("r+b") as file:
            file.seek(offset)
            file.write(replacement)
        return path, offset
    raise TargetError("the member's log has no entries to damage yet", "use a workload that writes, or a later at_s")


def _restart(injection: Injection, position: int) -> str:
    """Start the member on its damaged log, and rebuild it if it does not rejoin. Returns what happened."""
    cluster = injection.cluster
    name, output = cluster.members[position].name, cluster.members[position].log_path
    assert output is not None
    start = output.stat().st_size
    cluster.start_member(position)
    has_rejoined = wait_until_serving(injection, position)
    if injection.aborted:
        return ""
    # The name of the results folder may well contain "corrupt".
    lines = output.read_bytes()[start:].decode(errors="replace").replace(f"{cluster.folder}/", "").splitlines()
    report = next((line for line in lines if _REPORT.search(line)), "")
    injection.details["reported"] = report[:500]
    if has_rejoined:
        return f"{name} reported the damage and rejoined" if report else f"{name} rejoined without a warning"
    ending = cluster.how_ended(cluster.members[position])
    problem = f"refused to run ({ending})" if ending else f"did not rejoin within {TIMEOUT_S:g} s"
    cluster.end_members([position])
    start_empty(cluster, position)
    return f"{name} {'reported the damage, ' if report else ''}{problem} and was rebuilt from its peers"
