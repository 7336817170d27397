"""``make wheel``: a wheel of this checkout with the machine code of every group of kernels."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from kvbench import compiling
from kvbench.jit import BOUNDSCHECK, JIT_ENABLED, cache, target
from kvbench.jit.sources import PACKAGE_ROOT


def build(out: Path) -> None:
    """Compile what the cache lacks, and write the wheel into the folder ``out``."""
    if BOUNDSCHECK or not JIT_ENABLED:
        sys.exit("a wheel gets ordinary machine code: unset NUMBA_BOUNDSCHECK and NUMBA_DISABLE_JIT")
    print(f"== machine code for {target.processor().name}", flush=True)
    names = {name for group in compiling.compile_all(dict(os.environ)) for name in group.files}
    with tempfile.TemporaryDirectory(prefix="kvbench-wheel-") as kernels:
        for name in names:
            data = cache.read(name)
            if data is None:
                sys.exit(f"the cache has lost {name}: set KVBENCH_CACHE to a folder that can be written")
            Path(kernels, name).write_bytes(cache.with_checksum(data))
        pip = [sys.executable, "-m", "pip", "wheel", "--quiet", "--disable-pip-version-check", "--no-deps"]
        environment = {**os.environ, "KVBENCH_WHEEL_KERNELS": kernels}
        subprocess.run([*pip, "--wheel-dir", str(out), str(PACKAGE_ROOT.parent)], env=environment, check=True)


if __name__ == "__main__":
    build(Path(sys.argv[1]))
