"""The operator for each kind of store."""

from collections.abc import Callable

from kvbench.maintenance.etcd import EtcdOperator
from kvbench.maintenance.operator import Operator
from kvbench.maintenance.raft import RaftOperator
from kvbench.maintenance.zookeeper import ZooKeeperOperator
from kvbench.targets.cluster import LocalCluster

OPERATORS: dict[str, type[Operator]] = {"etcd": EtcdOperator, "zookeeper": ZooKeeperOperator, "raft": RaftOperator}


def operator_of(cluster: LocalCluster, is_cancelled: Callable[[], bool] = lambda: False) -> Operator:
    """``is_cancelled`` is polled between steps."""
    return OPERATORS[cluster.spec.kind](cluster, is_cancelled)
