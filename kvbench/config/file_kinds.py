"""Tells Kubernetes' files from kvbench's own workloads, and from each other, without parsing them."""

import re
from pathlib import Path

from kvbench.config.source import MARKED

HEAD_BYTES = 1 << 16
_KUBERNETES_FILE = re.compile(r"(.*\.(?:ya?ml|json))(?:#(.*))?", re.IGNORECASE)
_FIRST_CONTENT = re.compile(r"^(?!---|%)[ \t]*([^#\s])", re.MULTILINE)


def is_kubernetes_file(name: str) -> bool:
    """Whether a workload's name is that of a scheduler_perf file or of kubectl's output."""
    return _KUBERNETES_FILE.fullmatch(name) is not None


def split_name(name: str) -> tuple[str, str]:
    """The two parts of ``FILE#CASE/WORKLOAD``."""
    found = _KUBERNETES_FILE.fullmatch(name)
    return (found[1], found[2] or "") if found else (name, "")


def is_cluster_dump(name: str) -> bool:
    """kubectl prints an object where scheduler_perf has a list. A file that cannot be read counts as kubectl's."""
    if not is_kubernetes_file(name) or split_name(name)[0] != name:
        return False
    try:
        with Path(name).expanduser().open("rb") as file:
            head = file.read(HEAD_BYTES)
    except OSError:
        return True
    encoding = next((encoding for mark, encoding in MARKED if head.startswith(mark)), "utf-8")
    first = _FIRST_CONTENT.search(head.decode(encoding, "replace"))
    return first is None or first[1] not in "-["
