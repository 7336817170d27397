"""A result in sentences and table cells, shared by the terminal, the page and the picture."""

from collections.abc import Iterator

from kvbench.capacity.answer import BUDGET, BUSY, CLIENT, MAX_NODES, UNFINISHED, Answer, Ratio, ratio_of
from kvbench.capacity.result import Result, Search
from kvbench.capacity.steps import CRASH, DISK, MEMORY, QUOTA, STALL, Cpu, Level, Step
from kvbench.compare import numbers

MAJOR_FAULTS_MIN = 10_000
"""Fewer are not worth naming: together they take about a second on an SSD."""
SPACES = {QUOTA: "the store's quota", DISK: "disk space", MEMORY: "memory"}
FATAL = {
    **{name: f"{space} ran out" for name, space in SPACES.items()},
    CRASH: "a member crashed",
    STALL: "the store stopped accepting writes",
}
OPEN_ENDS = {
    BUDGET: "the search ran out of time (--budget)",
    MAX_NODES: "the search reached its largest allowed size",
    CLIENT: "kvbench's own client was saturated",
}
ACTIVITIES = {
    "POST pods": "creating pods",
    "POST pods/binding": "binding pods",
    "PATCH pods/status": "updating pod statuses",
    "GET pods": "reading pods",
    "DELETE pods": "deleting pods",
    "POST events": "writing events",
    "PUT leases": "renewing node leases",
    "PATCH nodes/status": "updating node statuses",
    "pod start": "starting pods",
    **{f"LIST {name}": f"an API server's first list of {name}" for name in ("pods", "nodes", "leases")},
}
LEVELS = {"one object": "request", "list": "list", "pod start": "pod start"}
STEP_COLUMNS = (
    "nodes", "held", *(f"{name} p99" for name in LEVELS.values()), "store cores", "client cores", "other cores",
    "database", "result",
)  # fmt: skip


def seconds(value: float) -> str:
    """A time with its unit."""
    return f"{value:.3g} s" if value >= 1 else f"{1000 * value:.0f} ms"


def size_range(answer: Answer) -> str:
    """For example "7,000 to 7,800 nodes"."""
    if not answer.has_verdict:
        return "no verdict"
    if answer.high is None:
        return f"at least {answer.low:,} nodes"
    if not answer.low:
        return f"fewer than {answer.high:,} nodes"
    return f"{answer.low:,} to {answer.high:,} nodes" if answer.high > answer.low else f"{answer.low:,} nodes"


def cause(answer: Answer) -> str:
    """What ended the search, with its evidence."""
    step = answer.evidence
    if answer.limit == UNFINISHED or step is None:
        return "the search did not finish"
    if answer.limit == BUSY:
        return f"other processes used {step.cpu.others:.1f} of {step.cpu.cores:g} cores"
    if answer.limit in OPEN_ENDS:
        return OPEN_ENDS[answer.limit]
    if answer.projected:
        return f"{SPACES[answer.limit]} ({numbers.size(step.space[answer.limit].total_bytes)}) would run out first"
    if step.fatal:
        return FATAL[step.fatal]
    level = step.worst
    evidence = f"p99 {seconds(level.p99_s)}" if level.p99_s > level.limit_s else f"{level.failed:,} failed or timed out"
    disk = (
        f"; one disk sync took over {seconds(step.slowest_sync_s)}" if step.slowest_sync_s > level.limit_s / 2 else ""
    )
    if step.major_faults >= MAJOR_FAULTS_MIN:
        disk += f"; {step.major_faults:,} major page faults"
    return f"{ACTIVITIES.get(level.call, level.call)} gives out first ({evidence}, limit {level.limit_s:g} s{disk})"


def cpu_shares(cpu: Cpu) -> str:
    """Who used the machine."""
    store, client, others = (f"{100 * cores / cpu.cores:.0f} %" for cores in (cpu.store, cpu.client, cpu.others))
    return f"CPU use: store {store}, client {client}, others {others}"


def sentence(search: Search) -> str:
    """The answer for one target."""
    answer = search.answer
    if not answer.has_verdict or answer.evidence is None:
        passed = f" ({answer.low:,} nodes had passed)" if answer.low else ""
        remedy = "; run it again on a quiet machine" if answer.limit == BUSY else ""
        return f"No verdict on {search.name}: {search.error or cause(answer)}{passed}{remedy}."
    rough = " (rough)" if answer.rough else ""
    details = [cause(answer), cpu_shares(answer.evidence.cpu)]
    if answer.limit != CRASH and (crashes := [step.nodes for step in search.steps if step.fatal == CRASH]):
        details.append(f"{FATAL[CRASH]} at {min(crashes):,} nodes")
    return f"{search.name} carries {size_range(answer)} here{rough}: {'; '.join(details)}."


def pairs(result: Result) -> Iterator[tuple[Search, Search, Ratio]]:
    """Each ``--try`` against its own target, and each other target against the first."""
    first = unchanged = result.searches[0]
    for search in result.searches[1:]:
        baseline = unchanged if search.change else first
        unchanged = unchanged if search.change else search
        if ratio := ratio_of(baseline.answer, search.answer):
            yield baseline, search, ratio


def comparison(baseline: Search, search: Search, ratio: Ratio) -> str:
    """A difference is claimed only if the two ranges do not overlap."""
    subject = (
        f"On {baseline.name}, {search.change}" if search.change else f"Compared with {baseline.name}, {search.name}"
    )
    if ratio.least is not None and ratio.least >= 1 and ratio.estimate > 1:
        helps = " helps: it" if search.change else ""
        return f"{subject}{helps} carries {ratio.estimate:.2f} times the nodes (at least {ratio.least:.2f})."
    if ratio.most is not None and ratio.most <= 1 and ratio.estimate < 1:
        cost, least = 100 * (1 - ratio.estimate), 100 * (1 - ratio.most)
        return f"{subject} costs {cost:.0f} % of the cluster size (at least {least:.0f} %)."
    return f"{subject} shows no clear difference: the ranges overlap."


def comparisons(result: Result) -> list[str]:
    """A sentence for each pair."""
    return [comparison(*pair) for pair in pairs(result)]


def conditions(result: Result) -> str:
    """What the figures apply to."""
    machine = result.machine
    traffic = [f"{result.pods_per_node:g} pods per node", *result.settings]
    traffic += [f"on top of {result.backup}"] if result.backup else []
    disks = ", ".join(dict.fromkeys(search.file_system for search in result.searches))
    return (
        f"{', '.join(traffic)}. All members and the client on one machine: {machine.get('cpu_model')},"
        f" {machine.get('cpus')} cores, {numbers.size(machine.get('memory_bytes'))}, {disks}."
        f" kvbench {result.kvbench.partition('+')[0]}, {result.started[:10]}."
    )


def outcome(step: Step) -> str:
    """Whether a step passed, or why not."""
    if step.passed and step.lacks_compaction:
        return "not confirmed: the compaction failed"
    if step.passed:
        return "confirmed" if step.confirms else "passed"
    if not step.counts:
        return "not counted: busy machine"
    return f"failed: {FATAL[step.fatal] if step.fatal else step.worst.call}"


def _p99(level: Level | None) -> str:
    if level is None:
        return numbers.MISSING
    return seconds(level.p99_s) if level.kept or level.p99_s > level.limit_s else f"{level.failed:,} failed"


def step_cells(step: Step) -> tuple[tuple[str, float | None], ...]:
    """A row under STEP_COLUMNS: each cell's text, and the number to sort it by."""
    database = step.space[QUOTA].used_bytes if QUOTA in step.space else None
    return (
        (f"{step.nodes:,}", step.nodes),
        (f"{step.measured_s:.0f} s", step.measured_s),
        *((_p99(level), level.load if level else None) for level in map(step.levels.get, LEVELS)),
        *((f"{cores:.2f}", cores) for cores in (step.cpu.store, step.cpu.client, step.cpu.others)),
        (numbers.size(database), database),
        (outcome(step), None),
    )


def step_line(step: Step) -> str:
    """A step as a line of progress."""
    times = ", ".join(f"{LEVELS[name]} {_p99(level)}" for name, level in step.levels.items())
    return f"{outcome(step)} (p99: {times})" if times else outcome(step)
