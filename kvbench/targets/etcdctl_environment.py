"""What the target ``etcd://``, without hosts, takes from etcdctl's environment variables."""

from collections.abc import Mapping

from kvbench.targets.spec_text import TargetSpecError

_FILES = {"ca": "ETCDCTL_CACERT", "cert": "ETCDCTL_CERT", "key": "ETCDCTL_KEY"}


def read_etcdctl(environment: Mapping[str, str]) -> tuple[str, dict[str, str]]:
    """The hosts, and defaults for the target's options. Raises TargetSpecError."""
    hosts = environment.get("ETCDCTL_ENDPOINTS", "").strip()
    if not hosts:
        raise TargetSpecError(
            "etcd:// names no host, and ETCDCTL_ENDPOINTS is not set",
            "write etcd://host:2379, or etcd alone to start one",
        )
    user, _, password = environment.get("ETCDCTL_USER", "").partition(":")
    options = {"user": user, "password": environment.get("ETCDCTL_PASSWORD") or password} if user else {}
    if not hosts.lower().startswith("http://"):
        options |= {option: environment.get(variable, "") for option, variable in _FILES.items()}
    return hosts, {option: value for option, value in options.items() if value}
