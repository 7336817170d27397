"""``backup``, ``delete-all`` and ``restore``: a disaster and the recovery from it."""

from collections.abc import Sequence
from dataclasses import dataclass

from kvbench.faults.action import Action, Resource, option
from kvbench.faults.actions.maintenance import Maintenance
from kvbench.faults.actions.upgrade import Downgrade, server_after
from kvbench.faults.injection import Injection
from kvbench.maintenance.journal import Journal
from kvbench.maintenance.operator import Operator
from kvbench.maintenance.snapshots import missing_tool
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpec


@dataclass(frozen=True)
class Backup(Maintenance):
    """Taken from the leader while it serves."""

    name = "backup"
    summary = "Saves a snapshot of the running store."
    controls = Resource.NONE

    def title(self, subject: str) -> str:
        return "backup"

    def why_not_after(self, earlier: Sequence[Action], spec: TargetSpec) -> str:
        return missing_tool(server_after(earlier, spec), bump=False)

    def perform(self, operator: Operator, injection: Injection) -> str:
        revision = injection.details["revision"] = operator.back_up(injection.testbed.state(Journal)).revision
        return f"saved revision {revision:,}"


@dataclass(frozen=True)
class DeleteAll(Maintenance):
    """An operator's mistake. The store itself stays up."""

    name = "delete-all"
    summary = "Deletes every key."
    controls = Resource.NONE

    def title(self, subject: str) -> str:
        return "all keys deleted"

    def perform(self, operator: Operator, injection: Injection) -> str:
        deletions = list(operator.delete_all())
        injection.testbed.state(Journal).deletions += deletions
        count = injection.details["keys"] = sum(len(deletion.keys) for deletion in deletions)
        return f"{count:,} keys are gone"


@dataclass(frozen=True)
class Restore(Maintenance):
    """The members keep their addresses, so clients find the restored cluster by reconnecting."""

    name = "restore"
    summary = "Stops all members, and starts them again from the latest backup."
    controls = Resource.PROCESS | Resource.DISK

    bump: bool = option(True, "continue from a higher revision than any client has seen, so that watchers list again.")

    def title(self, subject: str) -> str:
        return "restore from backup" + ("" if self.bump else " without revision bump")

    def why_not_after(self, earlier: Sequence[Action], spec: TargetSpec) -> str:
        relevant = [action for action in earlier if isinstance(action, Backup | Downgrade)]
        if not any(isinstance(action, Backup) for action in relevant):
            return 'there is nothing to restore: add an earlier step with what = "backup"'
        if isinstance(relevant[-1], Downgrade):
            return "etcd cannot read the backup of a newer version: take another one after the downgrade"
        return missing_tool(server_after(earlier, spec), self.bump)

    def perform(self, operator: Operator, injection: Injection) -> str:
        journal = injection.testbed.state(Journal)
        backup = journal.backup
        if backup is None:
            raise TargetError("no backup was taken", "schedule the backup earlier")
        # The same backup may be restored again, and has to end up beyond its previous restore.
        bumps = len(journal.restores) + 1 if self.bump else 0
        journal.note_restore(backup, operator.restore(backup.path, bumps))
        operator.wait_until_healthy()
        injection.details["revision"] = backup.revision
        return f"restored revision {backup.revision:,}"
