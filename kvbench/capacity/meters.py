"""Reads what a store, the client and other processes use during a step."""

import os
import re
import shutil
import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

import psutil

from kvbench.capacity.steps import DISK, MEMORY, QUOTA, Cpu
from kvbench.measure import cgroups, machine
from kvbench.measure.folder import folder_size
from kvbench.targets.running import RunningTarget

RESERVE_BYTES = {DISK: 256 << 20, MEMORY: 512 << 20}
"""Always left free for the rest of the machine."""
DATABASE_SIZE = "etcd_mvcc_db_total_size_in_bytes"
SYNC_BUCKET = re.compile(r'etcd_disk_wal_fsync_duration_seconds_bucket\{le="([^"]+)"\}')


def free_bytes(folder: Path) -> dict[str, int]:
    """The disk space and memory that a search may still use."""
    free = {DISK: shutil.disk_usage(folder).free, MEMORY: machine.memory().available_bytes}
    return {name: max(size - RESERVE_BYTES[name], 0) for name, size in free.items()}


def server_processes(target: RunningTarget) -> list[psutil.Process]:
    """The members that are alive, and their children."""
    processes = []
    for member in target.members:
        with suppress(psutil.Error):
            root = psutil.Process(member.pid)
            processes += [root, *root.children(recursive=True)]
    return processes


class SpaceMeter:
    """Tracks the peak growth of a new store's database, folder and memory."""

    def __init__(self, target: RunningTarget, folder: Path) -> None:
        self._target = target
        self._folder = folder
        self._processes = [psutil.Process(), *server_processes(target)]
        self._is_ram_disk = machine.file_system(folder).kind in ("tmpfs", "ramfs")
        self._initial = self._used()
        self._peak: Counter[str] = Counter()

    def _used(self) -> dict[str, int]:
        disk = folder_size(self._folder).allocated_bytes
        memory = disk if self._is_ram_disk else 0
        for process in self._processes:
            with suppress(psutil.Error):
                # Mapped files, such as etcd's database, can be evicted and count as available.
                info = process.memory_info()
                memory += info.rss - info.shared
        used = {DISK: disk, MEMORY: memory}
        if self._target.spec.store_kind.has_alarms and not self._target.spec.command:
            used[QUOTA] = int(max(self._target.counters(each).get(DATABASE_SIZE, 0) for each in self._target.members))
        return used

    def sample(self) -> dict[str, tuple[int, int]]:
        """For each kind of space, the peak growth so far and the most that is possible, in bytes."""
        used = self._used()
        free = {**free_bytes(self._folder), QUOTA: self._target.spec.quota_bytes - used.get(QUOTA, 0)}
        grown = {name: size - self._initial[name] for name, size in used.items()}
        self._peak |= Counter(grown)
        return {name: (self._peak[name], max(size + free[name], 0)) for name, size in grown.items()}


class LoadMeter:
    """Measures CPU use, page faults and disk syncs from its creation on."""

    def __init__(self, target: RunningTarget) -> None:
        self._target = target
        self._processes = server_processes(target)
        self._cpus = os.sched_getaffinity(0)
        self._syncs = self._sync_counts()
        self._faults = self._fault_count()
        self._start = self._times()

    def _fault_count(self) -> int:
        stats = (machine.read_line(f"/proc/{process.pid}/stat") for process in self._processes)
        # proc(5): majflt is the tenth field after the command's name.
        return sum(int(stat.rpartition(")")[2].split()[9]) for stat in stats if stat)

    def major_faults(self) -> int:
        """How often the store waited for a page of a mapped file, such as etcd's database."""
        return max(self._fault_count() - self._faults, 0)

    def _times(self) -> tuple[float, float, float, float]:
        """Wall, idle, store and client time in seconds."""
        idle = sum(each.idle + each.iowait for cpu, each in enumerate(psutil.cpu_times(True)) if cpu in self._cpus)
        store = 0.0
        for process in self._processes:
            with suppress(psutil.Error):
                times = process.cpu_times()
                store += times.user + times.system
        return time.monotonic(), idle, store, time.process_time()

    def cpu(self, client_thread: float) -> Cpu:
        """Time that is neither idle nor ours is other processes', or stolen by the hypervisor."""
        wall, *spent = (max(now - start, 0.0) for now, start in zip(self._times(), self._start, strict=True))
        idle, store, client = (seconds / wall for seconds in spent)
        # Under a CPU limit, others matter only once they take cores that the limit would allow us.
        cores = min(cgroups.limits().cores or len(self._cpus), len(self._cpus))
        others = max(cores - idle - store - client, 0.0)
        return Cpu(cores, *(round(each, 3) for each in (store, client, others, client_thread)))

    def _sync_counts(self) -> list[dict[float, float]]:
        """Each member's cumulative histogram."""
        return [
            {float(match[1]): count for name, count in counters.items() if (match := SYNC_BUCKET.fullmatch(name))}
            for counters in map(self._target.counters, self._target.members)
        ]

    def slowest_sync_s(self) -> float:
        """The highest bucket bound that some sync has exceeded; 0 if the store does not report its syncs."""
        exceeded = [0.0]
        for before, now in zip(self._syncs, self._sync_counts(), strict=True):
            counts = {bound: now[bound] - before[bound] for bound in now.keys() & before.keys()}
            exceeded += [bound for bound, count in counts.items() if count < max(counts.values())]
        return max(exceeded)
