"""A program of the user's own, started here: any command line whose server speaks etcd's or ZooKeeper's protocol."""

import os
import shlex
import shutil
from pathlib import Path
from typing import Any

from kvbench.admin.connect import connect
from kvbench.admin.contract import AdminError
from kvbench.targets.asking import why_no_answer
from kvbench.targets.builds import Built, claim
from kvbench.targets.cluster import LocalCluster, MemberPlan
from kvbench.targets.commands import require_runnable
from kvbench.targets.found import FoundServer
from kvbench.targets.probes import PROBES
from kvbench.targets.running import Member, TargetError
from kvbench.targets.spec import TargetSpec

SOURCE = "command="
START_TIMEOUT_S = 300.0
"""Nothing is known of the program: it may compile itself first."""
ANSWER_S = 1.0


def split_command(spec: TargetSpec) -> list[str]:
    """The command split as a shell splits it, without a shell. Raises TargetError."""
    try:
        return [_expand_home(argument) for argument in shlex.split(spec.command)]
    except ValueError as error:
        raise TargetError(
            f"the command {spec.command!r} cannot be split into words: {error}", "close its quotes"
        ) from None


def _expand_home(argument: str) -> str:
    """Expand ``~/path`` and ``--option=~/path``."""
    option, separator, path = argument.partition("=~/")
    return f"{option}={os.path.expanduser('~/' + path)}" if separator else os.path.expanduser(argument)


def find_program(spec: TargetSpec, built: Built) -> FoundServer:
    """The program that the command begins with. Raises TargetError when it is not there."""
    name = split_command(spec)[0]
    path = built.folder / name if "/" in name else Path(shutil.which(name) or "")
    if not path.is_file():
        where = str(path) if "/" in name else "on PATH"
        raise TargetError(
            f"the command {spec.command!r} cannot be started: there is no program {where}",
            "add build= with the command that builds it" if not spec.build else "check that build= creates it there",
        )
    require_runnable(path)
    if built.folder in path.parents:
        claim(path, spec)
    return FoundServer(spec.kind, built.commit[:10], SOURCE, (path,))


class OwnProgram(LocalCluster):
    """One process, of which nothing is known but the protocol that it speaks."""

    peer_ports_each = 0

    def __init__(self, spec: TargetSpec, server: FoundServer, folder: Path, built: Built) -> None:
        super().__init__(spec, server, folder)
        self._built = built
        self._probe = PROBES[spec.store_kind.protocol](spec)

    def prepare(self, plan: MemberPlan, plans: list[MemberPlan]) -> tuple[str, ...]:
        """The command with its places filled in."""
        data = plan.data_folder / "data"
        data.mkdir()
        values = {"{port}": str(plan.client_port), "{address}": plan.address, "{data}": str(data)}
        arguments = [str(self.server.path), *split_command(self.spec)[1:]]
        for place, value in values.items():
            arguments = [argument.replace(place, value) for argument in arguments]
        return tuple(arguments)

    def working_folder(self, plan: MemberPlan) -> Path:
        """Where the user is, or the commit's files: paths in the command start there."""
        return self._built.folder

    def not_ready_because(self) -> str:
        """Whether it answers a request of its protocol; a server that says how it is has to be well."""
        address = self.members[0].address
        is_well = self._probe.is_healthy(address)
        if is_well is None:
            is_well = self._answers(address)
        return "" if is_well else f"{address} does not answer as {self.spec.kind} does: {why_no_answer(address)}"

    def _answers(self, address: str) -> bool:
        """Whether a read is answered."""
        try:
            asked = connect(self.spec.kind, [address], timeout_s=ANSWER_S)
            try:
                asked.count_keys("kvbench")
            finally:
                asked.close()
        except AdminError:
            return False
        return True

    def leader_address(self) -> str | None:
        """The program's only address."""
        return self.members[0].address

    def counters(self, member: Member) -> dict[str, float]:
        """What etcd shows at /metrics and ZooKeeper to srvr, if the program does."""
        return self._probe.counters(member.address)

    def describe(self) -> dict[str, Any]:
        """Snapshots and fsync are the program's own affair."""
        return super().describe() | {"snapshots": "unknown", "fsync": None, "settings": {}}

    def describe_kind(self) -> dict[str, Any]:
        """What it was built from."""
        return {"build": self.spec.build, "commit": self._built.commit, "folder": str(self._built.folder)}

    def _name(self) -> str:
        return self.spec.name or f"{self.server.path.name} {self.version}".strip()
