"""Every kind of store is in each table that selects code for it."""

import pytest

from kvbench.client.operations import COLUMNS, PROTOCOLS
from kvbench.store_kinds import RAFT, STORE_KINDS, StoreKind
from kvbench.targets.launch import CLUSTERS
from kvbench.targets.probes import PROBES
from kvbench.targets.servers import INSTALLABLE
from kvbench.targets.settings import SETTINGS
from kvbench.targets.spec import parse_target


@pytest.mark.parametrize("kind", STORE_KINDS.values(), ids=list(STORE_KINDS))
def test_a_kind_of_store_is_in_every_table(kind: StoreKind) -> None:
    entries = {
        "targets.launch.CLUSTERS": kind.name in CLUSTERS,
        "targets.settings.SETTINGS": kind.name in SETTINGS,
        "targets.servers.INSTALLABLE": kind.built_in or kind.name in INSTALLABLE,
        "targets.probes.PROBES": kind.protocol in PROBES,
        "client.operations.COLUMNS": PROTOCOLS[kind.name] in COLUMNS,
    }
    assert [table for table, present in entries.items() if not present] == []
    assert parse_target(kind.name).store_kind is kind


def test_kubernetes_has_the_properties_of_its_store_and_memory_has_none() -> None:
    assert parse_target("kubernetes?store=raft").store_kind is RAFT
    assert not parse_target("memory").store_kind.has_alarms
