"""The pieces of a target's text: options, addresses, sizes, lists of cores."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from urllib.parse import unquote

from kvbench.store_kinds import STORE_KINDS


@dataclass
class TargetSpecError(Exception):
    """A target's text that makes no sense. ``remedy`` says what to write instead. Exit code 2."""

    what: str
    remedy: str = ""

    def __str__(self) -> str:
        return self.what


DEFAULT_PORTS = {kind.name: kind.default_port for kind in STORE_KINDS.values()}
PASSWORD = re.compile(r"(password\s*=)(?:(?![,&]\s*\w+=)[^\0\n])*", re.IGNORECASE)
"""Matches up to the next option, so that a password with a stray comma in it is hidden whole."""
_ITEM = re.compile(r"""\s*(?:(?:command|build)=(?:[^,&"']|&&|"(?:\\.|[^"\\])*"|'[^']*')*|[^,&]*)""")
"""One option. In a command && is part of it, and whatever is in quotes; elsewhere commas and & separate."""


def split_options(query: str) -> list[tuple[str, str]]:
    """Names and values behind the "?", each value decoded. Raises TargetSpecError."""
    pairs: list[tuple[str, str]] = []
    for item in _items(query):
        name, separator, value = item.partition("=")
        if not separator and pairs and pairs[-1][0].lower() == "password":
            raise TargetSpecError("the password contains a comma or &", "write %2C or %26, or set KVBENCH_PASSWORD")
        if not separator or not value:
            raise TargetSpecError(f"option {item!r} has no value", f"write {name or 'name'}=value")
        pairs.append((name.strip(), unquote(value.strip())))
    return pairs


def _items(query: str) -> Iterator[str]:
    at = 0
    while at < len(query):
        found = _ITEM.match(query, at)
        assert found is not None  # It matches nothing, too.
        if found.end() < len(query) and query[found.end()] not in ",&":
            raise TargetSpecError(
                f"a quote in {found.group().strip()!r} is never closed", "close it, or write %22 or %27"
            )
        if found.group().strip():
            yield found.group().strip()
        at = found.end() + 1


def unquoted(value: str) -> str:
    """A value without quotes around all of it, which only kept its commas; "a" "b" stays as it is."""
    whole = re.fullmatch(r"'([^']*)'" r'|"((?:\\.|[^"\\])*)"', value)
    if whole is None:
        return value
    return whole.group(1) or re.sub(r"\\(.)", r"\1", whole.group(2) or "")


def parse_addresses(kind: str, hosts: str) -> tuple[str, ...]:
    """ "a:1,b": the host:port of each member. Raises TargetSpecError."""
    addresses = tuple(_parse_address(kind, host.strip()) for host in hosts.rstrip("/").split(",") if host.strip())
    if not addresses:
        raise TargetSpecError(
            f"{kind}:// names no host", f"write {kind}://host:{DEFAULT_PORTS[kind]}, or {kind} alone to start one"
        )
    repeated = next((address for address in addresses if addresses.count(address) > 1), None)
    if repeated is not None:
        raise TargetSpecError(f"the address {repeated} is given twice", "give each member once")
    return addresses


def asks_for_tls(hosts: str) -> bool:
    """Whether the hosts are written with https://. Raises TargetSpecError if others have http://."""
    secure = "https://" in hosts.lower()
    if secure and "http://" in hosts.lower():
        raise TargetSpecError("some addresses have https:// and some http://", "use the same scheme for all members")
    return secure


def _parse_address(kind: str, address: str) -> str:
    if "@" in address:
        raise TargetSpecError("an address cannot hold a user", "user and password are options: ?user=NAME")
    address = re.sub("^https?://", "", address, flags=re.IGNORECASE).rstrip("/")
    found = re.match(r"^(\[[0-9a-fA-F:.]+\]|[^\s:/@\[\]]+)(?::(\d+))?$", address)
    if found is None:
        raise TargetSpecError(f"{address!r} is not a valid host:port", f"write {kind}://host:{DEFAULT_PORTS[kind]}")
    port = int(found.group(2) or DEFAULT_PORTS[kind])
    if not 0 < port < 65536:
        raise TargetSpecError(
            f"port {port} of {address!r} is not between 1 and 65535", "give the cluster's client port"
        )
    return f"{found.group(1)}:{port}"


def parse_bytes(text: str) -> int:
    """ "8GiB", "512m", "2g", "1.5 GB": bytes. B, k, m, g, t and KiB... are powers of 1,024; KB, MB, GB, TB of 1,000."""
    found = re.match(r"^(\d+(?:\.\d+)?)\s*([kmgt]?)(i?b?)$", text.strip().lower())
    if found is None:
        raise ValueError(text)
    number, scale, suffix = found.groups()
    base = 1000 if suffix == "b" and scale else 1024
    return int(float(number) * base ** " kmgt".index(scale or " "))


def parse_cpus(text: str) -> tuple[int, ...]:
    """ "0-1+4": (0, 1, 4). "+" separates, since "," separates options. Raises ValueError."""
    cores: set[int] = set()
    for part in text.split("+"):
        found = re.match(r"^(\d+)(?:-(\d+))?$", part)
        if found is None:
            raise ValueError(text)
        first, last = int(found.group(1)), int(found.group(2) or found.group(1))
        if last < first or last > 4095:
            raise ValueError(text)
        cores.update(range(first, last + 1))
    return tuple(sorted(cores))
