"""How kernels are run, by numba's own variables: read here as numba reads them, since its import takes 0.3 s."""

import os


def is_set(name: str) -> bool:
    """Whether an environment variable holds a number other than 0."""
    try:
        return int(os.environ.get(name, "0")) != 0
    except ValueError:
        return False


JIT_ENABLED = not is_set("NUMBA_DISABLE_JIT")
BOUNDSCHECK = is_set("NUMBA_BOUNDSCHECK")
"""Whether compiled code checks indexes, and the primitives of ``rt.buffer`` theirs."""
PERF_MAP = is_set("KVBENCH_PERF_MAP")
