"""``kvbench clean``: remove the keys that a killed run left on an existing cluster."""

import socket
import sys
from collections.abc import Sequence
from contextlib import closing, suppress

import click
from rich.console import Console
from rich.progress import Progress

from kvbench.admin.connect import connect
from kvbench.admin.contract import Admin
from kvbench.cli import consoles
from kvbench.config.source import ConfigError
from kvbench.faults import marks
from kvbench.load.plan import Keys
from kvbench.run.checks import check_path, parse_targets
from kvbench.run.leftovers import Leftovers, find_leftovers
from kvbench.run.request import Target


def clean_command(text: str, prefix: str, dry_run: bool, yes: bool, as_json: bool) -> None:
    """Find and delete the keys. Raises ConfigError or AdminError."""
    (target,) = parse_targets([text])
    _check(target, prefix)
    deleted = 0
    with closing(connect(target.spec.kind, target.spec.addresses, target.spec.credentials)) as admin:
        found = find_leftovers(admin, target.spec, prefix)
        if found.foreign is not None:
            raise ConfigError(
                f"{target.text} has the key {found.foreign[:200]!r}, which kvbench did not write, so nothing under"
                f' "{prefix}" was deleted: check --prefix, or delete the keys with the store\'s own client'
            )
        if found.count and not dry_run:
            _confirm(target, prefix, found, yes)
            deleted = _delete(admin, prefix)
    if as_json:
        consoles.print_json({"target": target.text, "prefix": prefix, "found": found.count, "deleted": deleted})
    else:
        print(f'{target.text}: found {found.count:,} keys under "{prefix}", deleted {deleted:,}')


def _check(target: Target, prefix: str) -> None:
    if target.spec.is_local:
        raise ConfigError(
            f"--target {target.text}: servers that kvbench starts leave no keys; give an existing cluster, such as"
            " etcd://127.0.0.1:2379"
        )
    if not (prefix.endswith("/") and prefix.strip("/") and prefix.isprintable()):
        raise ConfigError(f"--prefix {prefix!r}: give the run's keys.prefix, a name that ends in /, such as kvbench/")
    if target.spec.store_kind.hierarchical:
        check_path(prefix, target)


def _confirm(target: Target, prefix: str, found: Leftovers, yes: bool) -> None:
    for run in marks.running():
        if run.target == target.text or _endpoints(run.addresses) & _endpoints(target.spec.addresses):
            raise ConfigError(f"a run is still loading {target.text} ({run.folder}): end it or wait for it first")
    if yes:
        return
    if sys.stdin.isatty():
        click.confirm(
            f"Delete {found.count:,} keys such as {found.example} from {target.text_with_addresses}?",
            abort=True,
            err=True,
        )
    elif prefix != Keys.prefix:
        # Other applications number their keys too.
        raise ConfigError(f"found {found.count:,} keys such as {found.example}: if kvbench wrote them, add --yes")


def _endpoints(addresses: Sequence[str]) -> set[tuple[str, str]]:
    """(host, port) of each address, as written and as resolved."""
    found = set()
    for address in addresses:
        host, _, port = address.lower().rpartition(":")
        found.add((host, port))
        with suppress(OSError, UnicodeError):
            found.update((str(info[4][0]), port) for info in socket.getaddrinfo(host.strip("[]"), None))
    return found


def _delete(admin: Admin, prefix: str) -> int:
    with Progress(console=Console(stderr=True), transient=True, disable=not sys.stderr.isatty()) as progress:
        task = progress.add_task("deleting", total=None)
        return admin.delete_prefix(prefix, lambda done, total: progress.update(task, completed=done, total=total))
