"""Maintenance of the built-in store."""

from pathlib import Path

from kvbench.maintenance.etcd_api import EtcdApiOperator

IDENTITY_FLAGS = ("--data-dir=", "--listen=", "--member=", "--peers=", "--cluster-token=")


class RaftOperator(EtcdApiOperator):
    """Its membership is fixed, and its versions need no steps between them."""

    def load(self, path: Path, place: int, bumps: int) -> None:
        flags = [flag for flag in self.cluster.members[place].command if flag.startswith(IDENTITY_FLAGS)]
        self.run_restore_tool(path, flags, bumps)
