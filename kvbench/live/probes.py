"""What the live view asks the store: each member's role, and whether data is lost."""

import itertools
import time

from kvbench.admin.etcd_maintenance import EtcdMaintenance
from kvbench.live.polling import Client, Endpoints, Poller

CANARY_PREFIX = "kvbench-canary/"
SENTINEL, COUNTER = f"{CANARY_PREFIX}sentinel", f"{CANARY_PREFIX}counter"
ROLLBACK_SHOWN_S = 3.0


class RoleProbe(Poller):
    """Asks one member, so that a frozen member delays nothing else."""

    role, version = "starting", ""

    def step(self, client: Client) -> None:
        if isinstance(client, EtcdMaintenance):
            status = client.own_status()
            others = "learner" if status.isLearner else "follower" if status.leader else "no leader"
            self.role, self.version = "leader" if status.leader == status.header.member_id else others, status.version
        else:
            (member,) = client.status()
            self.role, self.version = "leader" if member.is_leader else "follower", member.version


class Canary(Poller):
    """Notices loss as it happens, with a key that is written once and a key that counts up.

    This is a sample. Only ``check = true`` looks at every write, after the load.
    """

    def __init__(self, endpoints: Endpoints) -> None:
        super().__init__(endpoints)
        self._acknowledged = 0
        self._counts = itertools.count(1)
        self._unanswered: set[int] = set()
        """Counts whose write failed. They may still be applied, even after later ones."""
        self._is_missing = False
        self._rollback_until = 0.0

    @property
    def loss(self) -> str:
        """What is lost now; "" if nothing is."""
        if self._is_missing:
            return "keys are missing"
        return "acknowledged writes were rolled back" if time.monotonic() < self._rollback_until else ""

    def step(self, client: Client) -> None:
        if not self._acknowledged:
            client.put(SENTINEL, "present")
        _, found = client.read_prefix(CANARY_PREFIX)
        self._is_missing = SENTINEL not in found
        count = int(found.get(COUNTER, 0))
        if count < self._acknowledged and count not in self._unanswered:
            self._rollback_until = time.monotonic() + ROLLBACK_SHOWN_S
        count = next(self._counts)
        self._unanswered.add(count)
        client.put(COUNTER, str(count))
        self._unanswered.remove(count)
        self._acknowledged = count
