"""etcd, its tools and its load generator from Go modules, with ``go build``.

``go install module@version`` refuses modules whose go.mod holds replace lines, and etcd's does; so an empty module
requires the one wanted. Binaries are built as etcd's own releases are: without cgo, with trimmed paths.
"""

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from kvbench.targets.cache import Progress
from kvbench.targets.commands import ask, require_tool, run_command
from kvbench.targets.running import TargetError

REMEDY_NO_GO = "install Go from its own site (Debian 12's golang-go, 1.19, cannot build etcd 3.5.15 or later)"
_NOISE = "  go: added "
"""What `go get` says of each of a hundred modules that the one wanted needs."""
REMEDY = "see the lines above; `go` needs network access and about 2 GB of disk space"
_WANTED_GO = re.compile(r"(?:requires [Gg]o (?:>= )?|invalid go version ')(\d+\.\d+[.\d]*)")
"""How Go says that a module is for a later Go; up to 1.20 it only trips over the version's form."""


def install_go_programs(
    module: str, version: str, programs: dict[str, str], product: Path, scratch: Path, progress: Progress
) -> None:
    """Build ``programs`` ({file name: package path}) of ``module`` at ``version`` into ``product``.

    ``scratch`` takes the throw-away module and Go's temporary files. Raises TargetError when a step fails.
    """
    go = require_tool("go", f"building {module} {version}", REMEDY_NO_GO)
    environment = dict(os.environ, CGO_ENABLED="0", GOTMPDIR=str(scratch), GOWORK="off", GO111MODULE="on")
    folder = scratch / "module"
    folder.mkdir()
    run_command([go, "mod", "init", "kvbench.invalid/build"], "go mod init", REMEDY, folder, environment=environment)
    progress(f"fetching {module}@v{version}")
    what = f"fetching {module} {version}"
    with naming_the_go_needed(go, f"{module} {version}"):
        run_command([go, "get", f"{module}@v{version}"], what, REMEDY, folder, without_noise(progress), environment)
        for name, package in programs.items():
            progress(f"building {name} {version} (half a minute to a few minutes)")
            command = [go, "build", "-trimpath", "-o", str(product / name), package]
            run_command(command, f"building {package} {version}", REMEDY, folder, progress, environment)


@contextmanager
def naming_the_go_needed(go: str, what: str) -> Iterator[None]:
    """Have an error say which Go ``what`` needs, if that is what its lines are about."""
    try:
        yield
    except TargetError as error:
        wanted = _WANTED_GO.findall(error.log_tail)
        if wanted:
            newest = max(wanted, key=lambda version: [int(part) for part in version.strip(".").split(".")])
            here = re.search(r"go(\d[\d.]*)", ask([go, "version"]))
            has = f", and this is Go {here.group(1)}" if here else ""
            error.remedy = f"{what} needs Go {newest} or later{has}: install it from Go's own site"
        raise


def without_noise(progress: Progress) -> Progress:
    """Without the lines that tell nothing."""

    def say(line: str) -> None:
        if not line.startswith(_NOISE):
            progress(line)

    return say
