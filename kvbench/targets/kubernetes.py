"""A Kubernetes control plane on loopback: kube-apiserver on a store that was started for it, and kube-scheduler.

There are no kubelets and no controllers: nodes are objects that somebody writes, and pods stay where they are bound.
What would act on nodes or accounts that nothing keeps up is off: some admission plugins, the service's endpoints. So
are limits on the rate of requests, of the scheduler's own ones, too.
"""

import contextlib
import json
import shutil
import signal
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from http import HTTPStatus
from http.client import HTTPException
from pathlib import Path
from typing import Any

from kvbench.targets import kubernetes_files as files
from kvbench.targets.asking import http_get, parse_metrics
from kvbench.targets.cache import Progress
from kvbench.targets.cluster import SAY_EVERY_S, START_ATTEMPTS, LocalCluster, ending
from kvbench.targets.found import FoundServer
from kvbench.targets.guard import guard
from kvbench.targets.kubernetes_api import Access, Caller
from kvbench.targets.ports import LOOPBACK, free_ports
from kvbench.targets.process import ServerProcess, tail_of
from kvbench.targets.running import Member, TargetError
from kvbench.targets.spec import TargetSpec

API_SERVER, SCHEDULER = "kube-apiserver", "kube-scheduler"
START_TIMEOUT_S = 180.0
"""On a machine that is busy with other work."""
METRICS_TIMEOUT_S = 10.0
POLL_S = 0.1
NOT_ADMITTED = ("ServiceAccount", "TaintNodesByCondition", "Priority", "StorageObjectInUseProtection")
"""Admission plugins that wait for controllers."""
SCHEDULER_COUNTERS = ("scheduler_pending_pods", "scheduler_schedule_attempts_total", "process_")


def store_of(spec: TargetSpec) -> TargetSpec:
    """The target that the API server keeps everything in."""
    version = spec.store.partition("@")[2]
    own = dict.fromkeys(("name", "binary", "build", "commit", "store", "config", "scheduling"), "")
    return replace(spec, kind=spec.store_kind.name, version=version, **own)  # type: ignore[arg-type]


class LocalKubernetes:
    """Implements kvbench.targets.running.RunningTarget."""

    def __init__(self, spec: TargetSpec, server: FoundServer, store: LocalCluster, folder: Path) -> None:
        """``server``: kube-scheduler and kube-apiserver. ``store`` runs already, and is stopped with this."""
        self.spec = spec
        self.server = server
        self.version = server.version
        self.store = store
        self.folder = folder.absolute()
        self.warnings = list(store.warnings)
        self.keep_data = False
        self.access = Access("", files.new_token(), self.folder / API_SERVER / "apiserver.crt")
        self._programs: dict[str, tuple[Member, ServerProcess]] = {}

    @property
    def members(self) -> list[Member]:
        """Those of the store, then the two programs."""
        return [*self.store.members, *(member for member, _ in self._programs.values())]

    def start(self, progress: Progress, timeout_s: float = START_TIMEOUT_S) -> None:
        """Start both programs, one after the other. Leaves nothing behind when it raises, the store included."""
        try:
            progress(f"starting kube-apiserver and kube-scheduler {self.version}")
            began = time.monotonic()
            self._start(API_SERVER, self._api_server_command, self._api_server_lacks, progress, timeout_s)
            self.access = replace(self.access, address=self._address(API_SERVER))
            self._start(SCHEDULER, self._scheduler_command, self._scheduler_lacks, progress, timeout_s)
            progress(f"kubernetes {self.version} is ready after {time.monotonic() - began:.1f} s")
        except BaseException:
            self.stop()
            raise

    def _start(
        self, name: str, command: Callable[[Path, int], list[str]], lacks: Callable[[str], str], progress: Progress,
        timeout_s: float,
    ) -> None:  # fmt: skip
        """Start a program, with another port where somebody was faster, and wait until it lacks nothing."""
        folder, log = self.folder / name, self.folder / f"{name}.log"
        guard().start()
        guard().watch_folder(folder)
        folder.mkdir(mode=0o700)
        for attempt in range(1, START_ATTEMPTS + 1):
            log.unlink(missing_ok=True)
            port = free_ports(1)[0]
            arguments = command(folder, port)
            process = ServerProcess(arguments, log, self.spec.cpus, folder)
            address = f"{LOOPBACK}:{port}"
            member = Member(name, address, process.pid, folder, log, process.command, address)
            self._programs[name] = member, process
            if self._wait(name, process, lambda address=address: lacks(address), progress, timeout_s):  # type: ignore[misc]
                return
            if attempt == START_ATTEMPTS:
                raise TargetError(f"{name} could not listen: other processes took its ports", "try again")

    def _wait(
        self, name: str, process: ServerProcess, lacks: Callable[[], str], progress: Progress, timeout_s: float
    ) -> bool:
        """Whether the program is ready; False when its port was taken. Raises TargetError."""
        began = time.monotonic()
        say_at = began + SAY_EVERY_S
        while missing := lacks():
            member = self._programs[name][0]
            code = process.exit_code()
            if code is not None:
                process.kill()
                if "address already in use" in "\n".join(tail_of(self.folder / f"{name}.log", 200)):
                    return False
                raise TargetError(
                    f"{name} {self.version} exited while starting ({ending(code)})",
                    "see its log below",
                    self.log_tail(members=[member]),
                )
            now = time.monotonic()
            if now > began + timeout_s:
                raise TargetError(
                    f"{name} did not become ready within {timeout_s:g} s: {missing}", "see its log below",
                    self.log_tail(members=[member]),
                )  # fmt: skip
            if now >= say_at:
                progress(f"still waiting for {name} after {now - began:.0f} s: {missing}")
                say_at += SAY_EVERY_S
            time.sleep(POLL_S)
        return True

    def _api_server_command(self, folder: Path, port: int) -> list[str]:
        token, key = files.write_token(folder, self.access.token), files.write_key(folder)
        return [
            str(self.server.paths[1]),
            f"--etcd-servers={','.join(f'http://{address}' for address in self.store.client_addresses())}",
            f"--bind-address={LOOPBACK}",
            f"--secure-port={port}",
            f"--cert-dir={folder}",
            "--service-cluster-ip-range=10.0.0.0/16",
            "--service-account-issuer=https://kvbench.invalid",
            f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
            f"--token-auth-file={token}",
            "--authorization-mode=AlwaysAllow",
            "--endpoint-reconciler-type=none",
            f"--disable-admission-plugins={','.join(NOT_ADMITTED)}",
            "--enable-priority-and-fairness=false",
            "--max-requests-inflight=0",
            "--max-mutating-requests-inflight=0",
            "--profiling=false",
            *files.runtime_config(self.spec),
            *files.feature_gates(self.spec, self.version),
        ]

    def _scheduler_command(self, folder: Path, port: int) -> list[str]:
        certificate = self.access.certificate
        return [
            str(self.server.path),
            f"--config={files.write_configuration(folder, self.spec, self.access)}",
            f"--bind-address={LOOPBACK}",
            f"--secure-port={port}",
            f"--tls-cert-file={certificate}",
            f"--tls-private-key-file={certificate.with_suffix('.key')}",
            "--authorization-always-allow-paths=/metrics,/healthz,/readyz",
            *files.feature_gates(self.spec, self.version),
        ]

    def _api_server_lacks(self, address: str) -> str:
        if not self.access.certificate.exists():
            return "it has not written its certificate yet"
        try:
            # Loading the certificate fails, too, while the server is still writing it.
            with contextlib.closing(Caller(replace(self.access, address=address), timeout_s=5.0)) as caller:
                status, _ = caller.call("GET", "/readyz")
        except (OSError, HTTPException) as error:
            return f"{address}: {error}"
        return "" if status == 200 else "it reports that it is not ready"

    def _scheduler_lacks(self, address: str) -> str:
        return "" if http_get(address, "/readyz", self.access.tls) is not None else "it has not reported ready"

    def _address(self, name: str) -> str:
        return self._programs[name][0].address

    def addresses_for_load(self) -> list[str]:
        """That of the API server."""
        return [self._address(API_SERVER)]

    def scheduler_metrics(self) -> str:
        """What kube-scheduler tells of itself, in Prometheus' text format; "" when it does not answer."""
        connection = replace(self.access, address=self._address(SCHEDULER)).open(METRICS_TIMEOUT_S)
        try:
            connection.request("GET", "/metrics")
            answer = connection.getresponse()
            return answer.read().decode("utf-8", "replace") if answer.status == HTTPStatus.OK else ""
        except (OSError, HTTPException):
            return ""
        finally:
            connection.close()

    def counters(self, member: Member) -> dict[str, float]:
        """The store's own; the scheduler's queues and attempts. The API server's are megabytes: it is not asked."""
        if member.name == SCHEDULER:
            found = parse_metrics(self.scheduler_metrics())
            return {name: value for name, value in found.items() if name.startswith(SCHEDULER_COUNTERS)}
        return {} if member.name == API_SERVER else self.store.counters(member)

    def dead_members(self) -> list[Member]:
        """Those whose process has ended by itself."""
        ended = [member for member, process in self._programs.values() if process.exit_code() is not None]
        return [*self.store.dead_members(), *ended]

    def how_ended(self, member: Member) -> str:
        """How a dead member ended, in words."""
        if member.name not in self._programs:
            return self.store.how_ended(member)
        code = self._programs[member.name][1].exit_code()
        return "" if code is None else ending(code)

    def log_tail(self, lines: int = 20, members: Sequence[Member] = ()) -> str:
        """The last lines of the log of each of ``members`` (none given: of all)."""
        parts = []
        for member in members or self.members:
            if member.log_path is not None:
                tail = tail_of(member.log_path, lines) or ["(empty)"]
                parts.append("\n".join([f"-- {member.name} ({member.log_path}):", *tail]))
        return "\n".join(parts)

    def describe(self) -> dict[str, Any]:
        """The manifest's "target"."""
        store = self.store.describe()
        configuration = self.folder / SCHEDULER / files.CONFIGURATION
        return store | {
            "kind": self.spec.kind,
            "version": self.version,
            "source": self.server.source,
            "program": str(self.server.path),
            "store": f"{store['kind']} {store['version']}",
            "store_program": store["program"],
            "addresses": self.addresses_for_load(),
            "scheduler": json.loads(configuration.read_text(encoding="utf-8")),
            "commands": {member.name: list(member.command) for member in self.members},
        }

    def stop(self) -> None:
        """End the programs, then the store; remove all data unless ``keep_data``. Safe to call twice."""
        self.store.keep_data = self.keep_data
        try:
            for _, process in self._programs.values():
                # They keep nothing that is worth an orderly end.
                process.signal(signal.SIGKILL)
            for _, process in self._programs.values():
                process.kill()
        finally:
            for name in (API_SERVER, SCHEDULER):
                with contextlib.suppress(OSError):
                    shutil.rmtree(self.folder / name)
                guard().forget_folder(self.folder / name)
            self.store.stop()
