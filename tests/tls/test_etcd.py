"""The fast engine and the command line against a real etcd with client certificates and users."""

import subprocess
import sys
from dataclasses import replace

import pytest

from kvbench.admin.credentials import Credentials
from kvbench.cli import main
from kvbench.load.engine import FastEngine
from kvbench.load.plan import Operation, Phase, Plan
from kvbench.ops.kinds import Kind
from kvbench.run.checks import hide_password
from kvbench.targets.spec import parse_target
from kvbench.tls.certificates import Authority
from tests.load.grpcio.servers import add_user, enable_auth, openssl, running_etcd


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    """An etcd with JWTs: its address, the folder of certificates, and credentials of a user without rights."""
    folder = tmp_path_factory.mktemp("etcd")
    authority = Authority(folder)
    ca, cert, key = authority.issue("server", ["127.0.0.1"])
    authority.issue("root")
    authority.issue("expired", days=-1)
    Authority(folder, "other")
    openssl(folder, "pkey", "-in", "root.key", "-aes128", "-passout", "pass:secret", "-out", "locked.key")
    flags = f"--cert-file={cert}", f"--key-file={key}", f"--trusted-ca-file={ca}", "--client-cert-auth"
    tokens = f"--auth-token=jwt,priv-key={key},sign-method=RS256", "--bcrypt-cost=4"
    nobody = Credentials(ca, cert, key)
    with running_etcd(folder / "m1", *flags, *tokens, credentials=nobody) as (address, _):
        enable_auth(address, nobody)
        yield address, folder, nobody


def puts(engine):
    engine.start_phase(Phase("measure", count=40))
    result = engine.finish_phase()
    assert (result.completed.sum(), result.errors.sum()) == (40, 0), result.error_text
    return result


def opened(address, credentials, request):
    plan = Plan((Operation(Kind.PUT, 1.0),), (), clients=20, connections=20, threads=2, timeout_s=30)
    engine = FastEngine(plan, "etcd", [address], credentials=credentials)
    request.addfinalizer(engine.close)
    engine.open()
    return engine


@pytest.mark.slow
def test_a_refused_token_is_renewed_and_no_request_fails(secured, request):
    address, _, nobody = secured
    root = replace(nobody, user="root", password="secret")
    engine = opened(address, root, request)
    assert puts(engine).second_tries == 0
    add_user(address, "outdates-every-token", root)
    assert puts(engine).second_tries > 0


@pytest.mark.slow
def test_a_certificate_is_a_user(secured, request):
    address, folder, nobody = secured
    root = replace(nobody, cert=str(folder / "root.crt"), key=str(folder / "root.key"))
    assert puts(opened(address, root, request)).reconnects == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("host", "options", "cause"),
    [
        ("127.0.0.1", "", "speaks TLS"),
        ("127.0.0.1", "ca=ca.crt", "wants a client certificate"),
        ("127.0.0.1", "ca=other.crt", "unable to get local issuer"),
        ("127.0.0.1", "ca=root.key", "holds no certificate"),
        ("localhost", "ca=ca.crt", "not valid for 'localhost'"),
        ("127.0.0.1", "ca=ca.crt,cert=expired.crt,key=expired.key", "refuses the client certificate"),
        ("127.0.0.1", "ca=ca.crt,cert=root.crt,key=locked.key", "needs a password"),
        ("127.0.0.1", "ca=ca.crt,cert=root.crt,key=server.key", "key values mismatch"),
        ("127.0.0.1", "ca=ca.crt,cert=server.crt,key=server.key", "may not do this"),
        ("127.0.0.1", "ca=ca.crt,cert=root.crt,key=root.key,user=root,password=hunter2", "password is wrong"),
    ],
)
def test_bad_credentials_are_named(secured, host, options, cause, tmp_path, monkeypatch, capsys):
    address, folder, _ = secured
    monkeypatch.chdir(folder)
    target = f"etcd://{address.replace('127.0.0.1', host)}?{options}"
    assert main(["run", "smoke", "--target", target, "--out", str(tmp_path)]) == 3
    printed = " ".join("".join(capsys.readouterr()).split())
    assert cause in printed and "hunter2" not in printed
    assert not any(b"hunter2" in path.read_bytes() for path in tmp_path.rglob("*") if path.is_file())


def test_etcdctls_environment_is_read_only_without_hosts():
    names = {"ENDPOINTS": "https://a:1,https://b", "CACERT": "ca", "CERT": "c", "KEY": "k", "USER": "u:p:q"}
    environment = {f"ETCDCTL_{name}": value for name, value in names.items()}
    spec = parse_target("etcd://?ca=mine", environment)
    assert (spec.addresses, spec.credentials) == (("a:1", "b:2379"), Credentials("mine", "c", "k", "u", "p:q", True))
    assert parse_target("etcd://a:1", environment).credentials == Credentials()
    assert parse_target("https://a:1", environment) == parse_target("etcd://a:1?tls=on")


@pytest.mark.parametrize("text", ["etcd://h?Password=hunter2", "etcd://h?password=a,hunter2", "etcd://u:hunter2@h"])
def test_passwords_are_hidden_however_they_are_typed(text):
    assert "hunter2" not in hide_password(text)


def test_a_password_leaves_the_process_list():
    code = "from kvbench.cli import process_title as t; t.mask_passwords(); print(open('/proc/self/cmdline').read())"
    shown = subprocess.check_output([sys.executable, "-c", code, "é?password=hunter2,user=u", "next"], text=True)
    assert shown.endswith("é?password=*******,user=u\0next\0\n")
