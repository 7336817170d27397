"""The TLS and authentication options of ``kvbench serve``, named as etcd names them."""

from collections.abc import Callable
from functools import partial
from typing import TypeVar

import click

Command = TypeVar("Command", bound=Callable[..., object])


def security_options(command: Command) -> Command:
    """Add the options to a command."""
    file, flag = partial(click.option, default="", metavar="FILE"), partial(click.option, is_flag=True)
    options = [
        file("--cert-file", help="Serve clients over TLS with this certificate (PEM)."),
        file("--key-file", help="Private key of --cert-file (PEM, unencrypted)."),
        file("--trusted-ca-file", help="Require client certificates signed by this CA. The common name is the user."),
        flag("--client-cert-auth", help="Require client certificates. Implied by --trusted-ca-file."),
        file("--peer-cert-file", help="Use TLS between members, with this certificate in both directions (PEM)."),
        file("--peer-key-file", help="Private key of --peer-cert-file (PEM, unencrypted)."),
        file("--peer-trusted-ca-file", help="Require the certificates of other members to be signed by this CA."),
        flag("--peer-client-cert-auth", help="Require member certificates. Implied by --peer-trusted-ca-file."),
        file(
            "--root-password-file",
            help="Serve only with authentication enabled. If it is not, enable it first, with the user root and the"
            " password on the first line of FILE.",
        ),
        click.option(
            "--auth-token-ttl", type=click.IntRange(1, 86_400), default=300, show_default=True, metavar="SECONDS",
            help="A login's token is valid for at least this long, and at most twice as long.",
        ),
        flag("--insecure", help="Listen on an address that other machines can reach without TLS or authentication."),
    ]  # fmt: skip
    for option in reversed(options):
        command = option(command)
    return command
