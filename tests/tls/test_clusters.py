"""Whole runs over TLS: every store with ``tls=on``, and a ZooKeeper that requires SASL."""

import tempfile

import pytest

from kvbench.cli import main
from kvbench.targets import launch
from kvbench.targets.local_tls import LocalTls
from kvbench.targets.spec import parse_target

pytestmark = [pytest.mark.slow, pytest.mark.long]
WORKLOAD = """
check = true
load = { mode = "open", connections = 12 }
keys = { count = 50 }
operations = { put = 1, get = 1 }
watch = { watchers = 3, keys = 3 }
phases = [{ name = "measure", duration_s = 8, arrival = "constant", rate_ops_s = 50 }]
"""
KILL = 'faults = [{ what = "kill", whom = "leader", at_s = 2, for_s = 1 }]'


def run(folder, target, workload):
    (folder / "tls.toml").write_text(workload)
    return main(["run", str(folder / "tls.toml"), "--target", target, "--out", tempfile.mkdtemp(dir=folder)])


@pytest.mark.parametrize("kind", ["etcd", "zookeeper", "raft"])
def test_a_cluster_with_tls_is_loaded_broken_and_checked(kind, tmp_path):
    assert run(tmp_path, f"{kind}?members=3,tls=on", WORKLOAD + KILL) == 0
    assert not any(b"PRIVATE KEY" in path.read_bytes() for path in tmp_path.rglob("*") if path.is_file())


def test_zookeeper_with_sasl(tmp_path, monkeypatch, capsys, request):
    jaas = tmp_path / "jaas.conf"
    jaas.write_text('Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bench="secret"; };')
    tls_flags = LocalTls.zookeeper_flags
    sasl_flags = [
        f"-Djava.security.auth.login.config={jaas}",
        "-Dzookeeper.authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider",
        "-Dzookeeper.sessionRequireClientSASLAuth=true",
        "-Dzookeeper.fips-mode=false",
    ]
    monkeypatch.setattr(LocalTls, "zookeeper_flags", lambda self: tls_flags(self) + sasl_flags)
    server = launch.start(parse_target("zookeeper?tls=on"), tmp_path / "server", print)
    request.addfinalizer(server.stop)
    plain, files = f"zookeeper://{server.members[0].address}", server.spec.credentials
    secure = f"{plain}?ca={files.ca},cert={files.cert},key={files.key}"
    assert run(tmp_path, f"{secure},sasl=on,user=bench,password=secret", WORKLOAD) == 0
    for target, cause in (
        (plain, "speaks TLS"),
        (f"{plain}?ca={files.ca}", "wants a client certificate"),
        (secure, "sasl=on and set"),
        (f"{secure},sasl=on,user=bench,password=wrong", "refuses user 'bench'"),
    ):
        assert run(tmp_path, target, WORKLOAD) == 3
        assert cause in " ".join("".join(capsys.readouterr()).split())
