"""The same real command lines as in the tests of kvbench.run."""

from tests.run.conftest import kvbench

__all__ = ["kvbench"]
