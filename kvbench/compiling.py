"""Every group of kernels, compiled ahead of use: ``python -m kvbench.compiling [--fresh]`` (make kernels).

Fills the cache, and says what each group took. With ``--fresh`` it does so in an empty folder which it then removes:
that is what a new machine spends. Each group has a process of its own, as in use.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass
from pathlib import Path

import numpy as np

from kvbench import jit
from kvbench.jit import ahead, cache
from kvbench.own_process import module_command

PROCESSES = len(os.sched_getaffinity(0))
"""One on each core. Each takes up to 1 GB."""


@dataclass(frozen=True)
class Compilation:
    """What one group took; next to nothing when it came from the cache."""

    group: str
    wall_s: float
    cpu_s: float
    files: Sequence[str] = ()
    """Its machine code, by the names in the cache."""


def compile_ahead(group: ahead.Group) -> None:
    """A group that ``kvbench run`` and members look for."""
    with tempfile.TemporaryDirectory(prefix="kvbench-compiling-") as folder:
        group.compile(Path(folder))


def compile_grpcio() -> None:
    """What a worker of the grpcio engine calls."""
    from kvbench.load.grpcio.share import Share
    from kvbench.load.plan import Operation, Plan
    from kvbench.ops.kinds import Kind

    Share(Plan((Operation(Kind.PUT, 1.0),), (), clients=1, connections=1), 0, 1).compile()


def compile_bare() -> None:
    """The bare loop."""
    from kvbench.load import bare
    from kvbench.load.load_records import SHARED_SLOTS
    from kvbench.net import table

    net = table.new_net(1, [("127.0.0.1", 1)], 1 << 16, 1 << 16)
    jit.compile_for(bare.run_bare, (net, np.zeros(SHARED_SLOTS, np.int64), 1, 1, 1, 0))


def compile_check() -> None:
    """The search for linearizability."""
    from kvbench.check.search import check_register, new_search
    from kvbench.ops.history import HISTORY

    jit.compile_for(check_register, (np.zeros(1, HISTORY), 1, 0, new_search(1)))


def compile_member() -> None:
    """The built-in store's member, which its server and the simulator call."""
    from kvbench.store.member import step
    from kvbench.store.member.state import MemberConfig, new_member

    member = new_member(MemberConfig(member=0, members=1, cluster_id=1, member_ids=(1,), seed=0))
    jit.compile_for(step.call, (member, 0, 0, 0, 0, member.scratch, 0, 0))


def compile_sim() -> None:
    """The simulator, and what Python calls around it: a short run."""
    from kvbench.store.sim.running import Simulator

    Simulator().run(0)


def compile_sched() -> None:
    """The schedulers that place pods in memory."""
    from kvbench.kubernetes import conformance
    from kvbench.sched import offline, scheduler

    compile_ahead(scheduler.KERNELS)
    compile_ahead(offline.KERNELS)
    compile_ahead(conformance.KERNELS)


def compile_control() -> None:
    """What places pods through a store."""
    compile_ahead(ahead.CONTROL)


def compile_relay() -> None:
    """The fast path of the relay that network faults use."""
    from kvbench.targets.intercept import forwarding

    compile_ahead(forwarding.KERNELS)


def compile_null(protocol: str) -> None:
    """A null server: told to stop before it starts, it compiles and returns."""
    from kvbench.calibrate.null import network, process

    listener, _ = network.listen(process.HOST, 0)
    process.server_of(process.parse(["--protocol", protocol]))(listener, 1, np.ones(1, np.int64))


GROUPS: dict[str, Callable[[], None]] = {
    "member": compile_member,
    "load": lambda: compile_ahead(ahead.LOAD_ENGINE),
    "control": compile_control,
    "null-etcd": lambda: compile_null("etcd"),
    "server": lambda: compile_ahead(ahead.STORE),
    "sim": compile_sim,
    "null-zookeeper": lambda: compile_null("zookeeper"),
    "sched": compile_sched,
    "snapshots": lambda: compile_ahead(ahead.SNAPSHOT_READER),
    "grpcio": compile_grpcio,
    "check": compile_check,
    "bare": compile_bare,
    "null-bare": lambda: compile_null("bare"),
    "relay": compile_relay,
}
"""The largest first, so that the others fit beside them; ``server`` and ``sim`` once what they call is there."""


def compile_group(group: str) -> Compilation:
    """Compile a group, or load it, in this process."""
    wall, cpu = time.monotonic(), time.process_time()
    GROUPS[group]()
    files = sorted(name for name in cache.USED if name.endswith(cache.SUFFIX))
    return Compilation(group, time.monotonic() - wall, time.process_time() - cpu, files)


def in_process(group: str, environment: dict[str, str]) -> Compilation:
    """``compile_group`` in a process of its own. Raises RuntimeError with what it said when it failed."""
    command = [*module_command("kvbench.compiling"), "--group", group]
    ended = subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if ended.returncode:
        raise RuntimeError(f"compiling {group} failed: {ended.stderr.strip()[-2000:]}")
    return Compilation(**json.loads(ended.stdout))


def compile_all(environment: dict[str, str]) -> list[Compilation]:
    """All groups, PROCESSES at a time; each is said on standard output as it is done."""

    def compile_and_say(group: str) -> Compilation:
        done = in_process(group, environment)
        print(line(done), flush=True)
        return done

    with ThreadPoolExecutor(PROCESSES) as pool:
        return list(pool.map(compile_and_say, GROUPS))


def line(done: Compilation) -> str:
    """One line of the table."""
    return f"{done.group:<16} {done.wall_s:6.1f} s, {done.cpu_s:6.1f} s of CPU"


def main(arguments: Sequence[str] | None = None) -> int:
    """Returns the exit code."""
    parser = argparse.ArgumentParser(prog="python -m kvbench.compiling", description=(__doc__ or "").splitlines()[0])
    parser.add_argument("--fresh", action="store_true", help="compile from nothing, in a folder that is then removed")
    parser.add_argument("--group", choices=GROUPS, help=argparse.SUPPRESS)
    options = parser.parse_args(arguments)
    if options.group:
        print(json.dumps(asdict(compile_group(options.group))))
        return 0
    start = time.monotonic()
    if options.fresh:
        with tempfile.TemporaryDirectory(prefix="kvbench-kernels-") as folder:
            done = compile_all({**os.environ, "KVBENCH_CACHE": folder})
    else:
        done = compile_all(dict(os.environ))
    total = Compilation("in all", time.monotonic() - start, sum(each.cpu_s for each in done))
    print(line(total))
    return 0


if __name__ == "__main__":
    sys.exit(main())
