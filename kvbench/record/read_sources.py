"""What the two sources of reads share: their text files, and the keys of the resources that they name."""

import gzip
import io
import zlib
from collections.abc import Iterator
from pathlib import Path

from kvbench.config.source import MARKED, ConfigError
from kvbench.load.resource_types import STORED_AS
from kvbench.record.names import is_kubernetes_key, resource_prefix
from kvbench.record.traffic import Traffic

GZIP_MAGIC = b"\x1f\x8b"


def read_lines(path: Path) -> Iterator[str]:
    """The lines of a file or pipe, which may be gzipped or UTF-16. Raises ConfigError or OSError."""
    with path.open("rb") as file:
        head = file.peek()
        encoding = next((name for mark, name in MARKED if head.startswith(mark)), "utf-8")
        content = gzip.GzipFile(fileobj=file) if head.startswith(GZIP_MAGIC) else file
        try:
            yield from io.TextIOWrapper(content, encoding, "replace")
        except (EOFError, gzip.BadGzipFile, zlib.error):
            raise ConfigError(f"{path} is a damaged or incomplete gzip file: copy it again") from None


class Resources:
    """The key prefixes of the resources in recorded traffic."""

    def __init__(self, traffic: Traffic) -> None:
        keys = {*traffic.initial, *(request.key for request in traffic.requests)}
        self._prefixes = {
            prefix.decode("latin-1").strip("/").partition("/")[2]: prefix
            for prefix in sorted(set(map(resource_prefix, keys)))
            if is_kubernetes_key(prefix)
        }

    def prefix(self, group: str, resource: str) -> bytes | None:
        """Where an API resource is stored; None if it has no keys."""
        # The metrics APIs have "pods" and "nodes" too, but store nothing.
        is_built_in = "." not in group or (group.endswith(".k8s.io") and not group.endswith("metrics.k8s.io"))
        built_in = self._prefixes.get(STORED_AS.get(resource, resource)) if is_built_in else None
        return self._prefixes.get(f"{group}/{resource}", built_in)
