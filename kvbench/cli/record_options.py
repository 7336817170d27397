"""The options of ``kvbench record``."""

from typing import Any

import click

from kvbench.cli.paths import UserPath

FILE = UserPath(exists=True, dir_okay=False)


@click.command(short_help="Make a workload from your etcd's log or backups.")
@click.option("--wal", type=UserPath(exists=True), metavar="FOLDER",
              help="An etcd data folder or its WAL folder. It is only read.")  # fmt: skip
@click.option("--backup", "backups", type=FILE, multiple=True,
              help="Instead of --wal: a file from `etcdctl snapshot save`. Give two, some minutes apart.")  # fmt: skip
@click.option("--metrics", type=FILE, multiple=True,
              help="Add reads from the saved /metrics of kube-apiserver or etcd. Give two to use their"
                   " difference.")  # fmt: skip
@click.option("--audit-log", "audit_logs", type=FILE, multiple=True,
              help="Instead of --metrics: add reads from kube-apiserver's audit log. Can be repeated.")  # fmt: skip
@click.option("--uncached-lists", is_flag=True,
              help="With --audit-log: lists without a resourceVersion go to etcd, as before Kubernetes"
                   " 1.31.")  # fmt: skip
@click.option("--duration", metavar="TIME",
              help="Spread the writes evenly over this time, such as 90s or 10m.  [default: use the times in"
                   " Kubernetes' leases]")  # fmt: skip
@click.option("--last", metavar="TIME", help="Keep only the end, such as 5m.  [default: everything]")
@click.option("--out", type=UserPath(dir_okay=False), default="recorded.toml", show_default=True,
              help="The workload file. The requests go into a .parquet file next to it.")  # fmt: skip
@click.option("--force", is_flag=True, help="Overwrite these two files.")
@click.option("--json", "as_json", is_flag=True, help="Print the summary as JSON.")
def record(**options: Any) -> None:
    """Make a workload from your etcd's write-ahead log, or from two backups.

    Values are reduced to their sizes and names are replaced by numbers. To replay it at four times the rate:

    \b
    kvbench run recorded.toml --target etcd --set load.speed=4
    """
    from kvbench.cli.recording import record_command

    record_command(**options)
