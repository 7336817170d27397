"""The option ``metrics=``: Prometheus endpoints, and which member each belongs to."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from urllib.parse import urlsplit

from kvbench.admin.addresses import split_address
from kvbench.targets.spec_text import TargetSpecError

EXAMPLE = "write metrics=http://host:9100/metrics, or metrics=:9100 for that port on every member's host"


@dataclass(frozen=True)
class MetricsUrl:
    """One endpoint; without a host it stands for one on each member's host."""

    scheme: str
    host: str
    port: int
    path: str

    def __str__(self) -> str:
        return f"{self.scheme}://{f'[{self.host}]' if ':' in self.host else self.host}:{self.port}{self.path}"


def parse_metrics_url(text: str) -> MetricsUrl:
    """The scheme defaults to http and the path to /metrics. Raises TargetSpecError."""
    try:
        url = urlsplit(text if "://" in text else f"http://{':' if text.isdigit() else ''}{text}")
        port = url.port or {"http": 80, "https": 443}.get(url.scheme, 0)
    except ValueError:
        raise TargetSpecError("metrics= has no valid host and port", EXAMPLE) from None
    if url.scheme not in ("http", "https") or not url.netloc or "@" in url.netloc:
        raise TargetSpecError("metrics= takes an http or https URL without user and password", EXAMPLE)
    path = url.path if url.path.strip("/") else "/metrics"
    return MetricsUrl(url.scheme, url.hostname or "", port, f"{path}?{url.query}" if url.query else path)


def by_member(urls: Sequence[MetricsUrl], addresses: Sequence[str]) -> list[list[MetricsUrl]]:
    """Each member's endpoints: by host where that is unambiguous, else in the members' order.

    Raises TargetSpecError.
    """
    hosts = [split_address(address)[0].lower() for address in addresses]
    found = [[replace(url, host=host) for url in urls if not url.host] for host in hosts]
    with_host = [url for url in urls if url.host]
    for position, url in enumerate(with_host):
        members = [member for member, host in enumerate(hosts) if host == url.host]
        if len(members) != 1 and len(with_host) % len(hosts) == 0:
            members = [position % len(hosts)]
        if not members:
            raise TargetSpecError(f"{url} is not on any member's host", "give one metrics= per member, in their order")
        for member in members:
            found[member].append(url)
    return found
