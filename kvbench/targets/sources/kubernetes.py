"""kube-apiserver and kube-scheduler from Kubernetes' Go modules, with ``go build``.

Kubernetes requires its own libraries from folders beside it, which a module's users do not have: each is replaced by
its published module. Programs are built as in Kubernetes' releases, version numbers included.
"""

import os
import re
import time
from pathlib import Path

from kvbench.targets.cache import Progress, silent
from kvbench.targets.commands import require_tool, run_command
from kvbench.targets.sources.golang import REMEDY, REMEDY_NO_GO, naming_the_go_needed, without_noise

MODULE = "k8s.io/kubernetes"
PROGRAMS = ("kube-apiserver", "kube-scheduler")
TAGS = "selinux,notest,grpcnotrace"
"""Of Kubernetes' own builds."""
SAY_EVERY_S = 15.0
_BESIDE = re.compile(r"^\s*(?:replace\s+)?(\S+) => \./staging/src/", re.MULTILINE)
_NUMBERED = ("k8s.io/client-go/pkg/version", "k8s.io/component-base/version")
"""Packages that are told the version when they are linked."""


def install_kubernetes(version: str, product: Path, scratch: Path, progress: Progress) -> None:
    """Build the programs at ``version`` into ``product``. ``scratch`` takes Go's temporary files.

    Raises TargetError.
    """
    wanted = f"Kubernetes {version}"
    go = require_tool("go", f"building {wanted}", REMEDY_NO_GO)
    environment = dict(os.environ, CGO_ENABLED="0", GOTMPDIR=str(scratch), GOWORK="off", GO111MODULE="on")
    folder = scratch / "module"
    folder.mkdir()

    def run(what: str, *arguments: str, say: Progress | None = None) -> list[str]:
        return run_command([go, *arguments], what, REMEDY, folder, say or without_noise(progress), environment)

    with naming_the_go_needed(go, wanted):
        run("go mod init", "mod", "init", "kvbench.invalid/build")
        progress(f"fetching {MODULE}@v{version} and its dependencies")
        what = f"fetching {wanted}"
        described = run(what, "list", "-m", "-f", "{{.GoMod}}", f"{MODULE}@v{version}", say=silent)
        run(what, "mod", "edit", *replacements(Path(described[-1]).read_text(encoding="utf-8"), version))
        run(what, "get", *(f"{MODULE}/cmd/{name}@v{version}" for name in PROGRAMS))
        for name in PROGRAMS:
            progress(f"building {name} {version} (2 to 10 minutes the first time)")
            command = ("build", "-v", "-trimpath", "-tags", TAGS, "-ldflags", linker_flags(version), "-o")
            run(f"building {name} {version}", *command, str(product / name), f"{MODULE}/cmd/{name}",
                say=counting(progress))  # fmt: skip


def replacements(go_mod: str, version: str) -> list[str]:
    """Options of ``go mod edit`` that have the libraries beside Kubernetes taken from their own modules."""
    library = re.sub(r"^\d+", "0", version)
    return [f"-replace={name}={name}@v{library}" for name in _BESIDE.findall(go_mod)]


def linker_flags(version: str) -> str:
    """Without symbols for debuggers, and with the version that the program says."""
    major, minor = version.split(".")[:2]
    facts = {"gitVersion": f"v{version}", "gitMajor": major, "gitMinor": minor}
    said = [f"-X {package}.{key}={value}" for package in _NUMBERED for key, value in facts.items()]
    return " ".join(["-s -w", *said])


def counting(progress: Progress) -> Progress:
    """Says now and then how many packages are compiled, of which Go names each on a line."""
    count, say_at = 0, time.monotonic() + SAY_EVERY_S

    def take(line: str) -> None:
        nonlocal count, say_at
        if " " in line.strip():
            progress(line)
            return
        count += 1
        if time.monotonic() >= say_at:
            progress(f"  {count:,} packages compiled")
            say_at = time.monotonic() + SAY_EVERY_S

    return take
