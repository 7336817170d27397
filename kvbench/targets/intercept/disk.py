"""The supervisor of members' syncs, as kvbench controls it. ``disk_loop`` is the process itself."""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TypeVar

from kvbench.targets.intercept import disk_loop, seccomp
from kvbench.targets.intercept.sidecar import Sidecar

Process = TypeVar("Process")


def why_not_supervised() -> str:
    """Why there can be no disk supervisor here, with the remedy; "" if there can."""
    reason = seccomp.why_unavailable()
    return reason and (
        f"syncs cannot be intercepted here ({reason}): that needs Linux 5.5 or later and seccomp user notification,"
        " which some containers forbid; run kvbench on the host or in a virtual machine"
    )


class DiskSupervisor(Sidecar):
    """Its methods raise TargetError when the process is gone."""

    def __init__(self, cpus: Sequence[int] = ()) -> None:
        super().__init__("disk supervisor", disk_loop.__name__, cpus)

    def spawn(self, member: int, folder: Path, start: Callable[[], Process]) -> Process:
        """Start a member's process, whose data is in ``folder``, under supervision. Raises OSError."""

        def supervised(listener: int) -> Process:
            self.call("supervise", listener, member=member, folder=str(folder))
            return start()

        return seccomp.run_filtered(supervised)

    def impair(self, member: int, delay_s: float = 0.0, error: int = 0) -> None:
        """From now on, delay each of a member's syncs or fail it with an errno."""
        self.call("impair", member=member, delay_s=delay_s, error=error)

    def repair(self, member: int) -> int:
        """Undo ``impair``. Returns how many syncs it affected."""
        return int(self.call("impair", member=member, delay_s=0.0, error=0))
