"""Files that kube-apiserver and kube-scheduler are started with."""

import base64
import json
import os
import secrets
from pathlib import Path
from typing import Any

from kvbench.targets.kubernetes_api import Access
from kvbench.targets.running import TargetError
from kvbench.targets.spec import TargetSpec

CONFIGURATION = "scheduler.json"
KIND = "KubeSchedulerConfiguration"
GATES = "featureGates"
"""Beside the configuration's own keys: what both programs are told on their command lines."""
REQUESTS_S = 5000
"""The scheduler's own limit, which would be 50."""
CONFIGURATION_BYTES_MAX = 1 << 20


def new_token() -> str:
    """What tells kvbench and the scheduler from others on this machine."""
    return secrets.token_hex(16)


def write_private(path: Path, content: str) -> Path:
    """A file that nobody else may read."""
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "w", encoding="utf-8") as file:
        file.write(content)
    return path


def write_token(folder: Path, token: str) -> Path:
    """Whoever shows ``token`` may do everything."""
    return write_private(folder / "tokens.csv", f"{token},kvbench,1,system:masters\n")


def write_key(folder: Path) -> Path:
    """A new private key, which the API server wants for accounts that nobody uses here.

    An elliptic one (P-256; RFC 5915) is any number below the curve's order, so that no library is needed.
    """
    number = b"\x01" + secrets.token_bytes(31)
    key = b"\x30\x31\x02\x01\x01\x04\x20" + number + b"\xa0\x0a\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07"
    text = base64.b64encode(key).decode()
    lines = [text[at : at + 64] for at in range(0, len(text), 64)]
    parts = ("-----BEGIN EC PRIVATE KEY-----", *lines, "-----END EC PRIVATE KEY-----", "")
    return write_private(folder / "accounts.pem", "\n".join(parts))


def read_configuration(path: str) -> dict[str, Any]:
    """A KubeSchedulerConfiguration of the user's. Raises TargetError."""
    import yaml  # Only who has such a file waits for it.

    file = Path(path).expanduser()
    try:
        if file.stat().st_size > CONFIGURATION_BYTES_MAX:
            raise TargetError(f"config={path} is larger than 1 MiB", f"give a {KIND}")
        content = yaml.safe_load(file.read_text(encoding="utf-8-sig"))
    except (OSError, UnicodeDecodeError) as error:
        cause = getattr(error, "strerror", "") or "it is not text"
        raise TargetError(f"config={path} cannot be read: {cause}", "give the path of a file") from None
    except yaml.YAMLError as error:
        raise TargetError(f"config={path} is not valid YAML: {' '.join(str(error).split())}", "fix that line") from None
    if not isinstance(content, dict) or content.get("kind") != KIND:
        raise TargetError(f"config={path} is not a {KIND}", f'its "kind" has to be "{KIND}"')
    return content


def settings_of(spec: TargetSpec) -> dict[str, Any]:
    """What the workload says of scheduling."""
    found: dict[str, Any] = json.loads(spec.scheduling or "{}")
    return found


def feature_gates(spec: TargetSpec, version: str) -> list[str]:
    """The flags of both programs for a scheduler_perf workload, with the defaults of Kubernetes' own test."""
    gates = settings_of(spec).get(GATES)
    flags = []
    if gates and _needs_emulation(gates):
        flags.append("--emulated-version=kube=1.33")
    elif gates is not None and version.startswith("1.36."):
        gates = {"OpportunisticBatching": False} | gates
    if gates:
        flags.append(f"--feature-gates={','.join(f'{name}={str(on).lower()}' for name, on in gates.items())}")
    return flags


def _needs_emulation(gates: dict[str, bool]) -> bool:
    """Queueing hints cannot be turned off from 1.34 on."""
    return gates.get("SchedulerQueueingHints") is False


def runtime_config(spec: TargetSpec) -> list[str]:
    """The API server's flag for alpha and beta APIs, where a feature gate needs some. Which ones varies by version."""
    gates = settings_of(spec).get(GATES) or {}
    needed = any(on and name.startswith(("DRA", "DynamicResource", "GenericWorkload")) for name, on in gates.items())
    if not needed:
        return []
    # Even while it emulates an older version, kube-scheduler uses the APIs of its own.
    return ["--runtime-config=api/all=true", *(["--emulation-forward-compatible"] if _needs_emulation(gates) else [])]


def configuration(spec: TargetSpec, kubeconfig: Path) -> dict[str, Any]:
    """The scheduler's: the user's own, else what the workload says; with the way to the API server."""
    settings = {name: value for name, value in settings_of(spec).items() if name != GATES}
    if spec.config:
        settings = read_configuration(spec.config)
    connection = {"qps": REQUESTS_S, "burst": REQUESTS_S} | (settings.get("clientConnection") or {})
    return {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": KIND,
        **settings,
        "leaderElection": {"leaderElect": False},
        "clientConnection": connection | {"kubeconfig": str(kubeconfig)},
    }


def write_configuration(folder: Path, spec: TargetSpec, access: Access) -> Path:
    """What kube-scheduler is started with, in JSON, which is YAML."""
    where = {"server": f"https://{access.address}", "certificate-authority": str(access.certificate)}
    kubeconfig = {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "kvbench", "cluster": where}],
        "users": [{"name": "kvbench", "user": {"token": access.token}}],
        "contexts": [{"name": "kvbench", "context": {"cluster": "kvbench", "user": "kvbench"}}],
        "current-context": "kvbench",
    }
    way = write_private(folder / "kubeconfig", json.dumps(kubeconfig))
    return write_private(folder / CONFIGURATION, json.dumps(configuration(spec, way), indent=2))
