"""What depends on which machines the workers run on."""

import pytest

from kvbench.load.interface import EngineError
from kvbench.workers.host import Host, busiest_share, require_one_clock


def test_watchers_need_one_clock() -> None:
    require_one_clock([Host("a", "boot-1", 2), Host("container", "boot-1", 2)])
    with pytest.raises(EngineError, match=r"different machines \(a, b\)"):
        require_one_clock([Host("a", "boot-1", 2), Host("b", "boot-2", 2)])


def test_workers_at_one_address_share_its_connection_limit() -> None:
    assert busiest_share(["tcp://a:1", "tcp://a:2", "tcp://b:1"], 90) == 60
