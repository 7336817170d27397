"""``upgrade`` and ``downgrade``: move the cluster to other versions, one member at a time."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from kvbench.faults.action import Action, OptionError, option
from kvbench.faults.actions.maintenance import Maintenance
from kvbench.faults.injection import Injection
from kvbench.maintenance.journal import Journal
from kvbench.maintenance.operator import Operator
from kvbench.maintenance.version_paths import NEWEST, NEXT, PREVIOUS, parse_versions, plan_path
from kvbench.targets.found import FoundServer
from kvbench.targets.kubernetes import store_of
from kvbench.targets.launch import check_startable
from kvbench.targets.running import TargetError
from kvbench.targets.spec import KUBERNETES, TargetSpec


@dataclass(frozen=True)
class Upgrade(Maintenance):
    """Followers first, then the leader."""

    name = "upgrade"
    summary = "Restarts one member after another with a newer version."
    keywords: ClassVar[tuple[str, ...]] = (NEWEST, NEXT)

    to: str = option(
        NEWEST, 'the versions to go through, such as `"3.6"` or `"3.6.16, 3.7"`. `next`: one minor version up.'
        " `newest`: every minor version up to the newest installed.",
    )  # fmt: skip

    def title(self, subject: str) -> str:
        return f"rolling {self.name}" + ("" if self.to in self.keywords else f" to {self.to}")

    def validate(self, whom: str, for_s: float) -> None:
        if self.to not in self.keywords:
            try:
                parse_versions(self.to)
            except ValueError:
                keywords = " or ".join(f'"{keyword}"' for keyword in self.keywords)
                raise OptionError("to", f'cannot be "{self.to}": give versions such as "3.6", or {keywords}') from None

    def path(self, start: FoundServer) -> list[FoundServer]:
        """The versions after ``start``. Raises TargetError."""
        return plan_path(start, self.to, is_upgrade=not isinstance(self, Downgrade))

    def why_not_after(self, earlier: Sequence[Action], spec: TargetSpec) -> str:
        start = server_after(earlier, spec)
        try:
            self.path(start)
        except TargetError as error:
            return f"{error.what}; {error.remedy}"
        return ""

    def perform(self, operator: Operator, injection: Injection) -> str:
        versions = injection.details["versions"] = [operator.cluster.version]
        past_versions = injection.testbed.state(Journal).past_versions
        for server in self.path(operator.cluster.server):
            operator.change_version(server, past_versions)
            past_versions.append(versions[-1])
            versions.append(server.version)
        return f"went from {' to '.join(versions)}"


@dataclass(frozen=True)
class Downgrade(Upgrade):
    """etcd first converts its storage to the older format."""

    name = "downgrade"
    summary = "Restarts one member after another with an older version."
    stores = ("etcd",)
    keywords = (PREVIOUS,)

    to: str = option(PREVIOUS, "the same, by default `previous`: one minor version down.")


def server_after(actions: Sequence[Action], spec: TargetSpec) -> FoundServer:
    """The version that a local target's store runs after these actions. Raises TargetError."""
    server = check_startable(store_of(spec) if spec.kind == KUBERNETES else spec)
    assert server is not None
    for action in actions:
        if isinstance(action, Upgrade):
            server = action.path(server)[-1]
    return server
