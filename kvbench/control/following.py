"""``check = true`` for pods: their history is followed while the load goes on, and judged in the end."""

import os
import socket
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from multiprocessing.connection import Connection as Pipe
from typing import Any

from kvbench.admin.credentials import NOBODY, Credentials
from kvbench.check.findings import Verdict
from kvbench.config.pods import PodsWorkload
from kvbench.config.scheduler_perf.workload import BenchmarkWorkload
from kvbench.control.history import PODS_MAX, PROBLEMS_MAX, Claims, Followed, Note, Problem, node_in
from kvbench.control.reading import FAILURES, PODS, has_phase, objects
from kvbench.load.grpcio.engine import worker_environment
from kvbench.load.interface import EngineError
from kvbench.own_process import module_command
from kvbench.store_kinds import store_kind
from kvbench.targets.spec import KUBERNETES, MEMORY, TargetSpec

START_S = 60.0
ANSWER_S = 5.0
"""How far the process is: it says so at once."""
JUDGE_S = 600.0
FAR = 1 << 62
ENDED = ("Failed", "Unknown")
NO_HISTORY = "intermediate bindings and deletions, because {} (each pod's write count and final node were checked)"


def why_not(spec: TargetSpec, workload: PodsWorkload) -> str:
    """What keeps the pods of a workload from being followed, with the remedy; "" when nothing does."""
    if spec.kind == MEMORY:
        return "check = true follows pods that kvbench places through a store: leave it out here"
    if spec.kind == KUBERNETES and isinstance(workload, BenchmarkWorkload):
        return "check = true cannot follow the steps of a scheduler_perf benchmark on Kubernetes: leave it out"
    if len(workload.spec_of) > PODS_MAX:
        pods = len(workload.spec_of)
        return f"check = true follows {PODS_MAX:,} pods at most, not {pods:,}: place fewer, or leave it out"
    return ""


class Following:
    """The process that watches the pods; see ``follower``."""

    def __init__(self, addresses: Sequence[str], credentials: Credentials = NOBODY) -> None:
        ours, theirs = socket.socketpair()
        with theirs:
            self._process = subprocess.Popen(
                [*module_command("kvbench.control.follower"), str(theirs.fileno()), str(os.getpid())],
                pass_fds=(theirs.fileno(),), env=worker_environment(), stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True,
            )  # fmt: skip
        self._pipe = Pipe(ours.detach())
        self._seen = 0
        self._owed = 0
        """Answers that came too late to be waited for."""
        self._pipe.send((list(addresses), credentials))

    def wait(self) -> None:
        """Until it watches. Raises EngineError."""
        if self._answer(START_S) is not True:
            self.close()
            raise EngineError("the pods' history cannot be followed: the store does not allow watching /registry/pods/")

    def _ask(self, question: Claims | None, patience_s: float) -> Any:
        with suppress(OSError):
            self._pipe.send(question)
            self._owed += 1
        deadline = time.monotonic() + patience_s
        answer = None
        while self._owed and (answer := self._answer(deadline - time.monotonic())) is not None:
            self._owed -= 1
        return answer

    def _answer(self, patience_s: float) -> Any:
        """None: there is none."""
        try:
            return self._pipe.recv() if self._pipe.poll(max(patience_s, 0.0)) else None
        except (EOFError, OSError):
            return None

    def seen(self) -> int:
        """The revision up to which it knows everything: what is older may be compacted."""
        if self._process.poll() is not None:
            return FAR
        self._seen = self._ask(None, ANSWER_S) or self._seen
        return self._seen

    def judge(self, claims: Claims) -> Followed:
        """What came of it."""
        found = self._ask(claims, JUDGE_S)
        if isinstance(found, Followed):
            return found
        return Followed(Verdict.UNKNOWN.name.lower(), undecided=("the process that followed the pods has ended",))

    def close(self) -> None:
        """End the process."""
        self._pipe.close()
        self._process.kill()
        self._process.wait()


def judge_versions(
    kind: str, addresses: Sequence[str], claims: Claims, reports: int, credentials: Credentials = NOBODY
) -> Followed:
    """Without a history (ZooKeeper, or a restore): whether pods were written as often as one binding takes."""
    begun, cpu_s = time.monotonic(), time.process_time()
    problems: list[Problem] = []
    found: dict[str, str] = {}
    versions = 0
    try:
        for key, value, writes, created, changed in objects(kind, addresses, PODS, credentials):
            node = node_in(value)
            if node is None:
                continue
            found[key] = node
            versions += writes
            most = 1 + (reports + 1 if node else 0) + any(has_phase(value, phase) for phase in ENDED)
            if writes > most:
                notes = Note(created, ""), Note(changed, node, f"written for the {writes}th time; it is on {node}")
                problems.append(Problem(f"{key} was written {writes} times; one binding takes {most} at most", notes))
    except FAILURES:
        return Followed(Verdict.UNKNOWN.name.lower(), undecided=("the pods could not be read back",))
    store = store_kind(kind)
    why = "a restore discards history" if store.watches_carry_revisions else f"{store.title} keeps no history"
    problems += missing(found, claims)
    return Followed(
        verdict=(Verdict.VIOLATED if problems else Verdict.OK).name.lower(),
        pods=len(found),
        versions=versions,
        violations=tuple(problem.what for problem in problems[:PROBLEMS_MAX]),
        not_checked=(NO_HISTORY.format(why=why),),
        duration_s=time.monotonic() - begun,
        cpu_s=time.process_time() - cpu_s,
        proofs=tuple(problem.proof for problem in problems[:PROBLEMS_MAX]),
    )


def missing(found: Mapping[str, str], claims: Claims) -> list[Problem]:
    """Pods that count as bound and are elsewhere, or gone though nothing was deleted."""
    return [
        Problem(f"{key} counts as bound to {node}, but {'is on ' + found[key] if found.get(key) else 'is not'}")
        for key, node in claims.bound.items()
        if (key in found or not claims.deletions) and found.get(key) != node
    ]
