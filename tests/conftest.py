"""What holds for all tests."""

import shutil
import signal
from pathlib import Path

import pytest
from hypothesis import settings

# The same examples in every run, in whichever process a test lands; compiling takes its time.
settings.register_profile("kvbench", derandomize=True, deadline=None)
settings.load_profile("kvbench")

# A script's background jobs inherit an ignored SIGINT, and tests of Ctrl-C would wait for their time limit.
signal.signal(signal.SIGINT, signal.default_int_handler)

HERE = Path(__file__).parent
PLAIN = tuple(
    HERE / name
    for name in (
        "analysis", "artifact", "compare", "export", "faults", "gate", "kubernetes", "measure", "report", "run",
        "study", "targets", "stats/test_percentiles.py", "test_cache_folder.py", "test_cli.py", "config",
        "test_demo.py", "test_doctor.py", "test_manual.py", "test_workloads.py", "record", "capacity",
    )
)  # fmt: skip
"""Files, and folders of files, whose subjects call no kernel."""


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark the tests of kernels, which `make test` runs interpreted and compiled with bounds checks, and not once more
    without: there, tests of the whole run them.
    """
    for item in items:
        if not item.get_closest_marker("slow") and not any(path in (item.path, *item.path.parents) for path in PLAIN):
            item.add_marker("kernels")


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session: pytest.Session, exitstatus: int) -> None:
    """Remove the servers' data, over 10 GB, if all passed. Removing it after each test would stall others' syncs."""
    if exitstatus == 0 and not hasattr(session.config, "workerinput"):
        shutil.rmtree(session.config._tmp_path_factory.getbasetemp(), ignore_errors=True)
