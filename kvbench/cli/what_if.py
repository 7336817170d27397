"""``kvbench schedule CLUSTER.json``: questions about the cluster that kubectl dumped."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import asdict

from rich import box
from rich.markup import escape
from rich.table import Table

from kvbench.cli import consoles
from kvbench.cli.scheduling import reason_lines, say
from kvbench.config.cluster_dump import ClusterDump
from kvbench.config.source import ConfigError
from kvbench.jit import ahead
from kvbench.run.request import ExitCode
from kvbench.run.scheduling import percent
from kvbench.sched.columns import ClusterError
from kvbench.sched.reasons import by_reason
from kvbench.sched.scheduler import KERNELS
from kvbench.sched.what_if import Answer, Occupancy, Question, answer

ROWS = ("nodes", "empty except for DaemonSets", "running pods", "pending pods", "CPU requested", "memory requested")
NAMED_NODES_MAX = 20


def what_if_command(
    name: str, settings: Sequence[str], fail_nodes: Sequence[str], repack: bool, fit: str, as_json: bool
) -> int:
    """Answer one question. Returns the exit code."""
    say(f"reading {name}")
    dump = ClusterDump(name, settings)
    failed = {node for selector in fail_nodes for node in dump.select_nodes(selector)}
    question = Question(failed, repack, dump.find_pod(fit) if fit else None)
    ahead.compile_ahead([KERNELS], say)
    say(f"{len(dump.pods):,} pods on {len(dump.nodes):,} nodes")
    try:
        found = answer(list(dump.nodes.values()), dump.pods, dump.options, question)
    except ClusterError as problem:
        raise ConfigError(f"{name}: {problem}") from None
    if as_json:
        consoles.print_json({"cluster": name, "failed_nodes": sorted(failed), **asdict(found), "notes": dump.notes})
        return ExitCode.OK
    console = consoles.stdout()
    table = Table("", "now", "after", title=escape(name), box=box.SIMPLE_HEAD, title_justify="left")
    for row in zip(ROWS, _cells(found.before), _cells(found.after), strict=True):
        table.add_row(*row)
    console.print(table)
    for line in _lines(dump, question, found, fit):
        console.print(line, markup=False, soft_wrap=True)
    return ExitCode.OK


def _cells(state: Occupancy) -> Iterator[str]:
    yield from (f"{count:,}" for count in (state.nodes, state.empty_nodes, state.running, state.pending))
    yield from (percent(state.use[name]) for name in ("cpu", "memory"))


def _lines(dump: ClusterDump, question: Question, found: Answer, fit: str) -> Iterator[str]:
    if question.failed:
        down = [each for each in dump.pods if each.node in question.failed and not each.per_node]
        fates = Counter((each.name in found.moved, each.name in found.unplaced) for each in down)
        yield (
            f"Pods of the failed nodes, without DaemonSets: {len(down):,}. Rescheduled: {fates[True, False]:,};"
            f" fit nowhere: {fates[False, True]:,}; not replaced by any controller: {fates[False, False]:,}."
        )
    if question.repack:
        scoring = "MostAllocated" if dump.options.most_allocated else "LeastAllocated"
        now, after = (state.nodes - state.empty_nodes for state in (found.before, found.after))
        yield f"Placed from scratch with {scoring}, the pods use {after:,} of the nodes (now: {now:,})."
        if found.freed_nodes:
            more = len(found.freed_nodes) - NAMED_NODES_MAX
            rest = f" and {more:,} more (--json lists all)" if more > 0 else ""
            yield f"Freed nodes: {', '.join(found.freed_nodes[:NAMED_NODES_MAX])}{rest}."
    if found.before.pending:
        placed = sum(not each.node and each.name in found.moved for each in dump.pods)
        yield f"Pending pods that fit: {placed:,} of {found.before.pending:,}."
    if found.evicted:
        yield f"Pods evicted for pods of higher priority: {found.evicted:,}."
    yield from reason_lines(by_reason(found.unplaced, str))
    if found.fit:
        yield f"There is room for {found.fit.pods:,} more of {fit}, on {found.fit.nodes:,} of the nodes."
        yield f"The next one: {found.fit.reason}"
    yield from (f"note: {note}" for note in dump.notes)
