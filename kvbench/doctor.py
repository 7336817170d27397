"""Is this machine fit to measure on? Each finding says what was seen, whether that is ok, and what to do if not.

Everything is measured for real and within a few seconds. Nothing is changed but a scratch file that is removed.
"""

import ctypes
import os
import resource
import shutil
import tempfile
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import psutil

from kvbench.cache_folder import cache_folder
from kvbench.measure import cgroups, etcd_hardware, machine
from kvbench.store_kinds import EXTERNAL_STORES
from kvbench.targets.found import find_all
from kvbench.targets.jars import find_java
from kvbench.targets.servers import install_remedy
from kvbench.targets.versions import known_data_bug

OK, WARN, BAD = "ok", "warn", "bad"

FILES_MIN = 4096
"""File descriptors for a few thousand connections."""
MEMORY_WARN_BYTES, MEMORY_BAD_BYTES = 2 << 30, 512 << 20
DISK_WARN_BYTES, DISK_BAD_BYTES = 5 << 30, 512 << 20
STEAL_WARN, STEAL_BAD = 0.01, 0.05
BUSY_WARN = 0.2
GOOD_CLOCKS = ("tsc", "kvm-clock", "arch_sys_counter", "hyperv_clocksource_tsc_page")
"""Clock sources that are read without a system call."""
MEMORY_FILE_SYSTEMS, NETWORK_FILE_SYSTEMS = ("tmpfs", "ramfs"), ("nfs", "nfs4", "cifs", "smb3", "9p", "fuse.sshfs")
SYNC_BYTES = 2300
"""An append of a store's log under load."""
SYNC_COUNT, SYNC_SECONDS = 300, 2.0
SYNC_TOO_FAST_US, SYNC_SLOW_US, SYNC_BAD_US = 15.0, 5_000.0, 50_000.0
ETCD_FITNESS = "good enough for etcd"
ETCD_SYNC_COUNT, ETCD_SYNC_SECONDS = 2000, 3.0
LAG_WAKES, LAG_PERIOD_S = 500, 0.0005
LAG_WARN_US, LAG_BAD_US = 500.0, 5_000.0
PR_SET_TIMERSLACK, PR_GET_TIMERSLACK = 29, 30


@dataclass(frozen=True)
class Finding:
    """One line."""

    name: str
    state: str
    """"ok", "warn" or "bad"."""
    seen: str
    remedy: str = ""
    """Empty when all is well."""


def examine(results: Path) -> list[Finding]:
    """All findings. ``results``: the folder that results would go to; it need not exist."""
    found: list[Finding] = []
    for look in (cores, governor, steal_and_load, swap, files, clock, wake_up_lag, memory):
        found.append(look())
    place = existing_parent(results)
    temporary = Path(tempfile.gettempdir())
    places = [("results", place)] + ([("temporary", temporary)] if temporary != place else [])
    for name, folder in places:
        found += [file_system(name, folder), free_disk(name, folder), sync_time(name, folder)]
    return [*found, *servers(), java(), build_tools(), compiled_kernels(), fit_for_etcd(place)]


def existing_parent(folder: Path) -> Path:
    """The folder, or the nearest one above it that exists."""
    place = folder.absolute()
    while not place.is_dir():
        place = place.parent
    return place


def cores() -> Finding:
    """How many cores kvbench may use."""
    count = len(os.sched_getaffinity(0))
    limit = cgroups.limits().cores
    seen = f"{count} ({machine.cpu_model()})" + (f", limited to {limit:g} by the control group" if limit else "")
    if count == 1 or 0 < limit < 2:
        return Finding("cores", WARN, seen, "client and server share one core: give the machine two or more")
    return Finding("cores", OK, seen)


def governor() -> Finding:
    """The cores' frequency governor."""
    seen = machine.governor()
    if not seen:
        return Finding("CPU governor", OK, "not exposed (usual on virtual machines)")
    if seen == "performance":
        return Finding("CPU governor", OK, seen)
    remedy = "clock speed varies with load: cpupower frequency-set -g performance (as root)"
    return Finding("CPU governor", WARN, seen, remedy)


def cpu_shares(seconds: float = 0.5) -> tuple[float, float]:
    """Shares of CPU time taken by the hypervisor and used by others, over a moment in which kvbench does nothing."""
    before = psutil.cpu_times()
    time.sleep(seconds)
    after = psutil.cpu_times()
    grown = {name: getattr(after, name) - getattr(before, name) for name in after._fields}
    total = max(sum(grown[name] for name in grown if not name.startswith("guest")), 1e-9)
    steal = max(grown.get("steal", 0.0) / total, machine.steal_share())
    busy = 1.0 - (grown["idle"] + grown.get("iowait", 0.0)) / total
    return steal, busy


def steal_and_load() -> Finding:
    """Whether anything else competes for the cores."""
    steal, busy = cpu_shares()
    seen = f"steal {100 * steal:.1f} %, others use {100 * busy:.0f} % of the cores"
    if steal > STEAL_BAD:
        return Finding("steal and load", BAD, seen, "the hypervisor gives this machine's cores away: use another one")
    if busy > BUSY_WARN:
        return Finding("steal and load", WARN, seen, "stop other processes (see top)")
    if steal > STEAL_WARN:
        return Finding("steal and load", WARN, seen, "repeat and interleave: kvbench run --repeat 10")
    return Finding("steal and load", OK, seen)


def swap() -> Finding:
    """Swapped memory makes any process slow at random."""
    used = psutil.swap_memory()
    if used.total == 0:
        return Finding("swap", OK, "none")
    seen = f"{size(used.used)} of {size(used.total)} used"
    if used.used > 64 << 20:
        return Finding("swap", WARN, seen, "free memory and empty the swap: swapoff -a && swapon -a (as root)")
    return Finding("swap", OK, seen)


def files() -> Finding:
    """How many files (and so connections) a process may open."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    seen = f"{soft:,}, could be {hard:,}"
    if soft >= FILES_MIN:
        return Finding("ulimit -n", OK, seen)
    if hard >= FILES_MIN:
        return Finding("ulimit -n", WARN, seen, f"in this shell: ulimit -n {min(hard, 65536)}")
    return Finding("ulimit -n", BAD, seen, "raise nofile in /etc/security/limits.conf, then log in again")


def clock() -> Finding:
    """What the clock is read from, and what that costs."""
    seen = machine.clock_source()
    each = cost_ns(time.monotonic_ns)
    shown = f"{seen or 'unknown'}, {each:.0f} ns per read from Python"
    # Xen's is read without one only where the hypervisor vouches for the processor's counter.
    is_cheap = each < cost_ns(os.getppid) if seen == "xen" else seen.startswith(GOOD_CLOCKS)
    if not seen or is_cheap:
        return Finding("clock source", OK, shown)
    return Finding(
        "clock source", BAD, shown, "reading it is a system call; boot with clocksource=tsc, or use another machine"
    )


def cost_ns(call: Callable[[], int], calls: int = 20_000) -> float:
    """Nanoseconds that one call takes from Python. ``os.getppid`` is a system call that does next to nothing."""
    start = time.perf_counter_ns()
    for _ in range(calls):
        call()
    return (time.perf_counter_ns() - start) / calls


def wake_up_lag() -> Finding:
    """How late a thread wakes up that asks to be woken 2,000 times a second, with a timer slack of 1 ns."""
    libc = ctypes.CDLL(None, use_errno=True)
    slack_ns = libc.prctl(PR_GET_TIMERSLACK, 0, 0, 0, 0)
    libc.prctl(PR_SET_TIMERSLACK, 1, 0, 0, 0)
    try:
        lags = []
        due = time.monotonic() + LAG_PERIOD_S
        for _ in range(LAG_WAKES):
            time.sleep(max(0.0, due - time.monotonic()))
            lags.append((time.monotonic() - due) * 1e6)
            due = max(due + LAG_PERIOD_S, time.monotonic())
    finally:
        libc.prctl(PR_SET_TIMERSLACK, max(slack_ns, 1), 0, 0, 0)
    p50, p99 = quantile(lags, 0.50), quantile(lags, 0.99)
    seen = f"p50 {p50:.0f} µs, p99 {p99:.0f} µs (timer slack by default {slack_ns / 1000:.0f} µs)"
    remedy = "this adds to wait times: stop other processes, or disable deep sleep (cpupower idle-set -D 0)"
    if p99 > LAG_BAD_US:
        return Finding("wake-up lag", BAD, seen, remedy)
    return Finding("wake-up lag", WARN, seen, remedy) if p99 > LAG_WARN_US else Finding("wake-up lag", OK, seen)


def memory() -> Finding:
    """Memory for servers and client."""
    found = machine.memory()
    seen = f"{size(found.available_bytes)} free of {size(found.total_bytes)}"
    remedy = "stop other processes that use memory"
    if found.limit_bytes:
        seen += ", the control group's limit"
        remedy = "give the container more memory"
    remedy += "; 2,000,000 keys of 256 bytes need 2 to 4 GB in a store"
    if found.available_bytes < MEMORY_BAD_BYTES:
        return Finding("memory", BAD, seen, remedy)
    if found.available_bytes < MEMORY_WARN_BYTES:
        return Finding("memory", WARN, seen, remedy)
    return Finding("memory", OK, seen)


def file_system(name: str, folder: Path) -> Finding:
    """What the folder's files lie on."""
    where = machine.file_system(folder)
    title = f"{name} folder"
    seen = f"{where.kind or 'unknown'} ({folder})"
    if where.kind in NETWORK_FILE_SYSTEMS:
        return Finding(title, BAD, seen, "a network disk measures the network: use a local one (--out)")
    if where.kind in MEMORY_FILE_SYSTEMS:
        state = WARN if name == "results" else OK
        return Finding(title, state, seen, "fsync costs nothing in memory: use a disk (--out)" if state == WARN else "")
    if where.kind == "overlay":
        return Finding(title, WARN, seen, "a container's layer: mount a volume, and give it with --out")
    return Finding(title, OK, seen)


def free_disk(name: str, folder: Path) -> Finding:
    """Space for data and results."""
    free = shutil.disk_usage(folder).free
    title = f"{name} disk space"
    remedy = "free space, or use a folder on another disk (--out)"
    if free < DISK_BAD_BYTES:
        return Finding(title, BAD, f"{size(free)} free", remedy)
    state = WARN if free < DISK_WARN_BYTES else OK
    return Finding(title, state, f"{size(free)} free", remedy if state == WARN else "")


def sync_time(name: str, folder: Path) -> Finding:
    """How long fdatasync takes after a small append: what every acknowledged write of a store waits for."""
    title = f"{name} fdatasync"
    try:
        times_us = measure_sync(folder)
    except OSError as error:
        remedy = "use a writable folder (--out)"
        return Finding(title, BAD, f"cannot be measured: {error.strerror}", remedy)
    p50, p99 = quantile(times_us, 0.50), quantile(times_us, 0.99)
    seen = f"p50 {p50:,.0f} µs, p99 {p99:,.0f} µs ({len(times_us)} appends of {SYNC_BYTES:,} bytes)"
    if p50 < SYNC_TOO_FAST_US:
        state = WARN if name == "results" else OK
        return Finding(title, state, seen, "this disk does not really sync: results do not carry over to one that does")
    if p99 > SYNC_BAD_US:
        return Finding(title, BAD, seen, "stores will stall: use a faster or less busy disk (--out)")
    if p99 > SYNC_SLOW_US:
        return Finding(title, WARN, seen, "slow: use an SSD, and make sure that nothing else writes to it")
    return Finding(title, OK, seen)


def fit_for_etcd(folder: Path) -> Finding:
    """Whether this machine, with its data in ``folder``, meets etcd's recommendations."""
    other_disk = "give a folder on the disk meant for etcd: --results FOLDER"
    try:
        times_us = measure_sync(folder, ETCD_SYNC_COUNT, ETCD_SYNC_SECONDS)
    except OSError as error:
        return Finding(ETCD_FITNESS, WARN, f"Unknown: cannot write to {folder} ({error.strerror}).", other_disk)
    if machine.file_system(folder).kind in MEMORY_FILE_SYSTEMS or quantile(times_us, 0.5) < SYNC_TOO_FAST_US:
        return Finding(ETCD_FITNESS, WARN, f"Unknown: syncs in {folder} are too fast to reach a disk.", other_disk)
    count = len(os.sched_getaffinity(0))
    _, busy = cpu_shares()
    return etcd_verdict(times_us, min(count, cgroups.limits().cores or count), machine.memory().total_bytes, busy)


def etcd_verdict(times_us: Sequence[float], core_count: float, memory_bytes: int, busy: float = 0.0) -> Finding:
    """The same, from measured sync times and the share of the cores that other processes use."""
    p99_ms, limit_ms = quantile(times_us, 0.99) / 1e3, etcd_hardware.SYNC_P99_MS_MAX
    present = etcd_hardware.Hardware(core_count, memory_bytes / 1e9, 1e6 * len(times_us) / sum(times_us))
    disk = (
        f"fdatasync p99 is {p99_ms:,.2f} ms over {len(times_us):,} writes (etcd needs under {limit_ms:g} ms), at"
        f" {present.syncs_s:,.0f} syncs/s (it needs {etcd_hardware.SYNCS_S_MIN}, or {etcd_hardware.SYNCS_S_HEAVY}"
        " under heavy load)."
    )
    if p99_ms >= limit_ms or present.syncs_s < etcd_hardware.SYNCS_S_MIN:
        remedy = "give etcd an SSD that nothing else writes to"
        if busy > BUSY_WARN:
            seen = f"No: other processes use {100 * busy:.0f} % of the cores, which can delay syncs; {disk}"
            return Finding(ETCD_FITNESS, BAD, seen, f"stop them and test again; if it is still No, {remedy}")
        return Finding(ETCD_FITNESS, BAD, f"No: {disk}", remedy)
    met, lacking = etcd_hardware.largest_size(present)
    has = f"{core_count:g} core{'' if core_count == 1 else 's'} and {present.memory_gb:.1f} GB of memory"
    if not met:
        return Finding(ETCD_FITNESS, WARN, f"For development only: it has {has}. {disk}", lacking)
    sizing = f"With {has}, it matches etcd's example size {'; '.join(filter(None, (met, lacking)))}."
    return Finding(ETCD_FITNESS, OK, f"Yes: {disk} {sizing}")


def measure_sync(folder: Path, count: int = SYNC_COUNT, seconds: float = SYNC_SECONDS) -> list[float]:
    """Microseconds of each fdatasync after an append, for at most ``seconds``. Raises OSError."""
    block = os.urandom(SYNC_BYTES)
    times_us: list[float] = []
    with tempfile.TemporaryFile(dir=folder) as scratch:
        until = time.monotonic() + seconds
        while len(times_us) < count and (time.monotonic() < until or not times_us):
            os.write(scratch.fileno(), block)
            start = time.perf_counter_ns()
            os.fdatasync(scratch.fileno())
            times_us.append((time.perf_counter_ns() - start) / 1e3)
    return times_us


def servers() -> list[Finding]:
    """Which servers could be started here."""
    found = []
    for kind in EXTERNAL_STORES:
        versions = list(dict.fromkeys(server.version for server in find_all(kind)))
        if not versions:
            found.append(Finding(kind, WARN, "none found", install_remedy(kind)))
            continue
        bug = known_data_bug(kind, versions[0])
        found.append(Finding(kind, WARN if bug else OK, ", ".join(versions), bug))
    return found


def java() -> Finding:
    """ZooKeeper needs it."""
    path = find_java()
    if path:
        return Finding("Java", OK, str(path))
    return Finding("Java", WARN, "none", "ZooKeeper cannot run: apt-get install default-jre-headless, or set JAVA_HOME")


def build_tools() -> Finding:
    """Go and Maven, which new versions of the servers come through."""
    found = [name for name in ("go", "mvn") if shutil.which(name)]
    missing = {"go": "Go (etcd 3.5 and later)", "mvn": "Maven (ZooKeeper 3.9)"}
    lacking = [text for name, text in missing.items() if name not in found]
    if not lacking:
        return Finding("Go and Maven", OK, "both found")
    remedy = f"to install newer servers, get {' and '.join(lacking)}; the servers listed above already work"
    return Finding("Go and Maven", WARN, ", ".join(found) or "neither", remedy)


def compiled_kernels() -> Finding:
    """Whether kvbench was used on this machine before."""
    folder = cache_folder() / "kernels"
    count = sum(1 for _ in folder.glob("*.kernel")) if folder.is_dir() else 0
    if count:
        return Finding("compiled kernels", OK, f"{count} in {folder}")
    remedy = "the first run compiles for a minute or two and keeps the result"
    return Finding("compiled kernels", WARN, f"none in {folder}", remedy)


def quantile(values: Sequence[float], share: float) -> float:
    """The value that ``share`` of the values are not above."""
    ordered = sorted(values)
    return ordered[min(len(ordered) - 1, max(0, -(-len(ordered) * round(share * 100) // 100) - 1))]


def size(count: int) -> str:
    """Bytes in GiB or MiB."""
    return f"{count / (1 << 30):.1f} GiB" if count >= 1 << 30 else f"{count / (1 << 20):.0f} MiB"
