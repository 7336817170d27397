"""The base class of actions that are an operator's procedures rather than failures."""

from abc import abstractmethod
from dataclasses import dataclass
from typing import ClassVar

from kvbench.faults.action import ALL, Action
from kvbench.faults.injection import Injection
from kvbench.maintenance.operator import CancelledError, Operator
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpec


@dataclass(frozen=True)
class Maintenance(Action):
    """Takes as long as it takes, and is never undone."""

    whom: ClassVar[tuple[str, ...]] = (ALL,)
    lasts = False

    @abstractmethod
    def perform(self, operator: Operator, injection: Injection) -> str:
        """Carry out the procedure. Returns its outcome as a clause."""

    def why_not(self, spec: TargetSpec) -> str:
        return "kvbench cannot maintain a server given by command=: use binary= or version=" if spec.command else ""

    def run(self, injection: Injection) -> None:
        # Imports gRPC and kazoo, which reading a workload should not wait for.
        from kvbench.maintenance.stores import operator_of

        injection.begin()
        try:
            injection.outcome = self.perform(operator_of(injection.cluster, lambda: injection.aborted), injection)
        except CancelledError:
            injection.outcome = "interrupted"
        except OSError as error:
            raise TargetError(f"{self.name} failed: {error}", "is the disk of the results folder full?") from error
        except TargetError as error:
            if not injection.aborted:  # Otherwise kvbench itself has ended the tool that failed.
                raise TargetError(f"{self.name} failed: {error.what}", error.remedy, error.log_tail) from error
        else:
            if not injection.hold(0):
                injection.outcome += ", but only after the load had ended: make the phase longer"
