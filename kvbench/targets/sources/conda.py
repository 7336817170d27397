"""kube-apiserver and kube-scheduler, ready built, from conda-forge's package ``kubernetes-server``."""

import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from kvbench.targets.cache import Progress
from kvbench.targets.commands import ask, run_command
from kvbench.targets.running import TargetError
from kvbench.targets.sources.kubernetes import PROGRAMS
from kvbench.targets.versions import is_version, version_key

PACKAGE = "kubernetes-server"
CHANNEL = ("--override-channels", "--channel", "conda-forge")
SEARCH_TIMEOUT_S = 180.0


def find_tool() -> str | None:
    """The path of micromamba, mamba or conda. Their shell hooks export it when it is not on PATH."""
    names = ("micromamba", "mamba", "conda", os.environ.get("MAMBA_EXE"), os.environ.get("CONDA_EXE"))
    return next(filter(None, map(shutil.which, filter(None, names))), None)


def available_versions(progress: Progress) -> list[str]:
    """The versions that conda-forge has for this machine, newest first; none without a package manager."""
    tool = find_tool()
    if tool is None:
        return []
    progress(f"asking {Path(tool).name} which versions of {PACKAGE} conda-forge has")
    return versions_in(ask([tool, "search", "--json", *CHANNEL, PACKAGE], SEARCH_TIMEOUT_S))


def versions_in(output: str) -> list[str]:
    """The versions in the output of ``search --json``, which may have warnings around it."""
    try:
        answer, _ = json.JSONDecoder().raw_decode(output, output.index("{"))
    except ValueError:
        return []
    return sorted(set(filter(is_version, _versions(answer))), key=version_key, reverse=True)


def _versions(value: Any) -> Iterator[str]:
    """conda and mamba nest their package records differently."""
    if isinstance(value, dict) and value.get("name") == PACKAGE:
        yield str(value.get("version"))
    elif isinstance(value, dict | list):
        for inner in value.values() if isinstance(value, dict) else value:
            yield from _versions(inner)


def install_kubernetes(version: str, product: Path, scratch: Path, progress: Progress) -> None:
    """Copy the programs into ``product``. They are statically linked and need nothing else of the environment."""
    prefix, what = scratch / "environment", f"fetching {PACKAGE} {version} from conda-forge"
    progress(what)
    command = [str(find_tool()), "create", "--yes", "--quiet", "--no-deps", "--prefix", str(prefix), *CHANNEL]
    run_command([*command, f"{PACKAGE}=={version}"], what, "check the network connection and try again", scratch)
    for name in PROGRAMS:
        try:
            shutil.copy2(prefix / "bin" / name, product / name)
        except OSError as error:
            raise TargetError(f"{what} failed: cannot copy {name}: {error.strerror}", "try another version") from None
