"""The options of ``kvbench capacity``."""

import click

from kvbench.cli.paths import UserPath

NODES = click.IntRange(1, 1_000_000)


@click.command(short_help="Find how large a Kubernetes cluster a store carries.")
@click.option("--target", "targets", multiple=True, default=("etcd",), show_default=True, metavar="T",
              help="A store to start: etcd, raft or zookeeper, with options as in 'etcd?members=3'. Repeat it to"
                   " compare stores.")  # fmt: skip
@click.option("--quick", is_flag=True, help="Give a rough answer in 5 minutes: short steps and no confirmation.")
@click.option("--try", "changes", multiple=True, metavar="KEY=VALUE",
              help="Search again with one change and report whether it helps: a key of --set, or data-dir=FOLDER."
                   " May be repeated.")  # fmt: skip
@click.option("--set", "settings", multiple=True, metavar="KEY=VALUE",
              help="Change the traffic, as in store.lease_s=20 or store.object_bytes=8192.")  # fmt: skip
@click.option("--pods-per-node", type=click.IntRange(1, 110), default=30, show_default=True, metavar="N",
              help="Running pods on each node.")  # fmt: skip
@click.option("--data-dir", type=UserPath(), default=None, metavar="FOLDER",
              help="An existing folder on the disk to test.  [default: the results folder]")  # fmt: skip
@click.option("--data", type=UserPath(), default=None, metavar="SNAPSHOT",
              help="Start each store from a copy of this backup, and grow the cluster on top of it.")  # fmt: skip
@click.option("--start-nodes", type=NODES, default=None, metavar="N", help="The first size.  [default: 1000]")
@click.option("--max-nodes", type=NODES, default=None, metavar="N",
              help="The largest size.  [default: what quota, disk and memory allow]")  # fmt: skip
@click.option("--resolution", type=click.IntRange(2, 100), default=None, metavar="PERCENT",
              help="The width of the range to aim for.  [default: 10; with --quick 20]")  # fmt: skip
@click.option("--budget", default=None, metavar="TIME",
              help="Time for each search, without its confirmation.  [default: 12m; with --quick 5m]")  # fmt: skip
@click.option("--max-other-load", type=click.IntRange(1, 100), default=20, show_default=True, metavar="PERCENT",
              help="A failed step does not count if other processes used more of the CPU than this.")  # fmt: skip
@click.option("--out", type=UserPath(), default=None,
              help="An empty folder for the results.  [default: results/capacity/DATE-TIME]")  # fmt: skip
@click.option("--json", "as_json", is_flag=True, help="Print capacity.json instead of tables and sentences.")
def capacity(**options: object) -> int:
    """Grow a simulated Kubernetes cluster in a store until the service levels break.

    Reports the range of nodes that each target carries and what gives out first, and writes a page and a slide. A
    search takes about 20 minutes per target; the last 6 confirm the answer. If other processes keep the machine busy,
    there is no verdict and the exit code is 4.
    """
    from kvbench.cli.capacity_search import CapacityOptions, capacity_command

    return capacity_command(CapacityOptions(**options))  # type: ignore[arg-type]
