"""What ``kvbench serve`` makes of its options, before anything is started."""

import contextlib
from pathlib import Path
from typing import Any

import pytest

from kvbench.cli import main, serving
from kvbench.config.source import ConfigError
from kvbench.store.server.settings import TOKEN_NAME, MemberSettings, from_json
from kvbench.tls.certificates import Authority

PEERS = "127.0.0.1:1001,127.0.0.1:1002,127.0.0.1:1003"


def serve(monkeypatch: pytest.MonkeyPatch, tmp_path: Path, **options: Any) -> MemberSettings:
    """The settings that the serving process would get."""
    became: list[MemberSettings] = []

    def serve_cluster(settings: MemberSettings, members: int) -> int:
        became.append(settings)
        return 0

    monkeypatch.setattr(serving, "become", became.append)
    monkeypatch.setattr(serving, "serve_cluster", serve_cluster)
    given: dict[str, Any] = {
        "data_dir": tmp_path, "listen": "127.0.0.1:2379", "members": 1, "member": 0, "peers": "", "snapshots": "on",
        "fsync": "on", "quota": "2GiB", "token": "kvbench", "insecure": False, "connections": 100,
        "request_bytes": "1536KiB", "message_bytes": "1MiB",
    }  # fmt: skip
    assert serving.serve_command(serving.ServeOptions(**(given | options))) == 0
    assert '"token"' not in became[0].to_json()
    monkeypatch.setenv(TOKEN_NAME, became[0].environment()[TOKEN_NAME])
    assert from_json(became[0].to_json()) == became[0]
    return became[0]


def test_one_member(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    settings = serve(monkeypatch, tmp_path)
    assert (settings.folder, settings.address, settings.position) == (tmp_path, ("127.0.0.1", 2379), 0)
    assert (settings.snapshots, settings.fsync, settings.quota_bytes) == (-1, True, 2 << 30)
    assert settings.request_bytes_max == 3 << 19


def test_options(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    settings = serve(monkeypatch, tmp_path, snapshots="500", fsync="off", quota="1g", listen="[::1]:7")
    assert (settings.snapshots, settings.fsync, settings.quota_bytes) == (500, False, 1 << 30)
    assert settings.address == ("::1", 7)
    assert serve(monkeypatch, tmp_path, snapshots="off").snapshots == 0


def test_a_member_of_a_cluster(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    settings = serve(monkeypatch, tmp_path, peers=PEERS, member=2, listen="127.0.0.1:1002")
    assert (settings.position, settings.address, len(settings.addresses)) == (1, ("127.0.0.1", 1002), 3)


def test_a_whole_cluster(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    settings = serve(monkeypatch, tmp_path, members=3, listen="127.0.0.1:1000")
    assert settings.addresses == tuple(("127.0.0.1", port) for port in (1000, 1001, 1002))


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ({"listen": "0.0.0.0:2379"}, "--insecure"),
        ({"listen": "2379"}, "is not a valid host:port"),
        ({"listen": "127.0.0.1:99999"}, "is not a valid host:port"),
        ({"listen": "no.such.host.invalid:1"}, "is not a valid address"),
        ({"snapshots": "1"}, "--snapshots 1"),
        ({"snapshots": "often"}, "--snapshots often"),
        ({"quota": "much"}, "--quota much is not a size"),
        ({"quota": "1KiB"}, "--quota 1KiB: must be from 1MiB to 12GiB"),
        ({"quota": "13GiB"}, "--quota 13GiB: must be from 1MiB to 12GiB"),
        ({"request_bytes": "0"}, "--request-bytes 0: must be from 1KiB to 6MiB"),
        ({"message_bytes": "1GiB"}, "--message-bytes 1GiB: must be from 1KiB to 6MiB"),
        ({"member": 1}, "--peers"),
        ({"peers": "127.0.0.1:1,127.0.0.1:2", "member": 1}, "1, 3 or 5"),
        ({"peers": PEERS, "member": 4}, "must be 1 to 3"),
        ({"peers": PEERS, "member": 1, "listen": "127.0.0.1:1002"}, "differs from the address of member"),
        ({"peers": "127.0.0.1:1,127.0.0.1:1,127.0.0.1:2", "member": 1, "listen": "127.0.0.1:1"}, "twice"),
        ({"peers": PEERS.replace("127.0.0.1:1003", "8.8.8.8:1"), "member": 1, "listen": "127.0.0.1:1001"}, "8.8.8.8"),
    ],
)
def test_what_is_refused(monkeypatch: pytest.MonkeyPatch, tmp_path: Path, options: dict[str, Any], said: str) -> None:
    with pytest.raises(ConfigError, match=said):
        serve(monkeypatch, tmp_path, **options)


def test_another_address_when_that_is_meant(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    assert serve(monkeypatch, tmp_path, listen="0.0.0.0:2379", insecure=True).address == ("0.0.0.0", 2379)


@pytest.mark.parametrize(
    ("listen", "said"),
    [
        ("127.0.0.1:1000", "is a single member's data"),
        ("127.0.0.1:0", "3 members need that many consecutive ports"),
        ("127.0.0.1:65534", "3 members need that many consecutive ports"),
    ],
)
def test_no_cluster_is_begun_on_a_members_folder_or_without_three_ports(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, capsys: pytest.CaptureFixture[str], listen: str, said: str
) -> None:
    monkeypatch.setattr(serving, "serve_cluster", lambda settings, members: 0)
    (tmp_path / "identity").touch()
    assert main(["serve", "--members=3", f"--data-dir={tmp_path}", f"--listen={listen}"]) == 2
    out, err = capsys.readouterr()
    assert (out, err.count("\n")) == ("", 1) and said in err


@pytest.fixture(scope="module")
def security(tmp_path_factory: pytest.TempPathFactory) -> dict[str, dict[str, Any]]:
    """Groups of options, by name."""
    folder = tmp_path_factory.mktemp("security")
    ca, cert, key = Authority(folder).issue("member")
    (folder / "password").write_text("secret")
    (folder / "empty").write_text("\n")
    return {
        "tls": {"cert_file": cert, "key_file": key},
        "ca": {"trusted_ca_file": ca},
        "cert-auth": {"client_cert_auth": True},
        "password": {"root_password_file": str(folder / "password")},
        "empty-password": {"root_password_file": str(folder / "empty")},
        "other-key": {"cert_file": ca, "key_file": key},
        "cluster": {"members": 3},
        "peer-tls": {"peer_cert_file": cert, "peer_key_file": key},
        "peer-ca": {"peer_trusted_ca_file": ca},
        "one-by-one": {"member": 1, "peers": "0.0.0.0:2379,0.0.0.0:2380,0.0.0.0:2381"},
        "token": {"token": "a long secret"},
        "own-peer-ca": {"peer_trusted_ca_file": Authority(tmp_path_factory.mktemp("peers")).issue("peer")[0]},
        "dial": {"dial_peers": "127.0.0.1:1"},
    }


@pytest.mark.parametrize(
    ("groups", "refusal"),
    [
        ("tls ca", ""),
        ("tls password", ""),
        ("tls ca cluster peer-tls peer-ca", ""),
        ("tls ca one-by-one peer-tls peer-ca", "any client can act as a member"),
        ("tls ca one-by-one peer-tls peer-ca token", ""),
        ("tls ca one-by-one peer-tls own-peer-ca", ""),
        ("tls", "requires client authentication"),
        ("password", "requires TLS"),
        ("tls ca cluster", "requires TLS between members"),
        ("tls ca cluster peer-tls", "requires TLS between members"),
        ("tls cert-auth", "--client-cert-auth needs --trusted-ca-file"),
        ("peer-ca", "needs both --peer-cert-file and --peer-key-file"),
        ("other-key", "cannot be used together"),
        ("tls empty-password", "the first line must be the password"),
        ("dial", "--dial-peers needs one address for each"),
    ],
)
def test_beyond_loopback_takes_tls_and_authentication(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, security: dict[str, dict[str, Any]], groups: str, refusal: str
) -> None:
    """Only the settings are made: nothing listens."""
    options = {name: value for group in groups.split() for name, value in security[group].items()}
    with pytest.raises(ConfigError, match=refusal) if refusal else contextlib.nullcontext():
        assert serve(monkeypatch, tmp_path, listen="0.0.0.0:2379", **options).client_tls.cert == options["cert_file"]
