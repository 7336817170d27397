"""Asking a server over the network how it is: HTTP for etcd, four-letter words for ZooKeeper.

Every question has a time-out: a stopped process accepts connections and never answers.
"""

import contextlib
import http.client
import json
import re
import socket
import ssl
from typing import Any

from kvbench.admin.addresses import split_address
from kvbench.admin.four_letter_words import ask_zookeeper

TIMEOUT_S = 1.0

# Counters of all methods and codes and the histograms' buckets are thousands of lines; what is kept of the buckets
# are the two disk histograms that explain slow writes.
_KEPT_BUCKETS = ("etcd_disk_wal_fsync_duration_seconds_bucket", "etcd_disk_backend_commit_duration_seconds_bucket")
_SRVR_NAMES = {
    "Latency min/avg/max": ("zk_min_latency", "zk_avg_latency", "zk_max_latency"),
    "Received": ("zk_packets_received",),
    "Sent": ("zk_packets_sent",),
    "Connections": ("zk_num_alive_connections",),
    "Outstanding": ("zk_outstanding_requests",),
    "Zxid": ("zk_zxid",),
    "Node count": ("zk_znode_count",),
}
_SAMPLE = re.compile(r"^([A-Za-z_:][\w:]*(?:\{.*\})?)\s+(\S+)(?:\s+-?\d+)?$")


def http_get(address: str, path: str, tls: ssl.SSLContext | None = None, body: bytes | None = None) -> str | None:
    """The text of ``http(s)://address/path``, POSTed when there is a body; None unless it is answered with 200.

    Proxies of the environment are not used.
    """
    host, port = split_address(address)
    connection: http.client.HTTPConnection
    if tls is None:
        connection = http.client.HTTPConnection(host, port, timeout=TIMEOUT_S)
    else:
        connection = http.client.HTTPSConnection(host, port, timeout=TIMEOUT_S, context=tls)
    try:
        connection.request("GET" if body is None else "POST", path, body=body)
        answer = connection.getresponse()
        text = answer.read().decode("utf-8", "replace")
        return text if answer.status == 200 else None
    except (OSError, http.client.HTTPException):
        return None
    finally:
        connection.close()


def http_get_json(address: str, path: str, tls: ssl.SSLContext | None = None, body: bytes | None = None) -> Any:
    """As http_get, parsed as JSON; None when it is not."""
    text = http_get(address, path, tls, body)
    try:
        return None if text is None else json.loads(text)
    except ValueError:
        return None


def why_no_answer(address: str, tls: ssl.SSLContext | None = None) -> str:
    """What is wrong with ``address``, in words: whether it can be connected to, and whether TLS can be agreed on."""
    host, port = split_address(address)
    try:
        with socket.create_connection((host, port), timeout=TIMEOUT_S) as connection:
            if tls is not None:
                with tls.wrap_socket(connection, server_hostname=host):
                    pass
    except ssl.SSLCertVerificationError as error:
        return f"its certificate is not accepted: {error.verify_message.rstrip('.')}"
    except ssl.SSLError as error:
        return f"the TLS handshake failed: {(error.reason or 'no reason given').lower().replace('_', ' ')}"
    except TimeoutError:
        return f"no response within {TIMEOUT_S:g} s"
    except OSError as error:
        return (error.strerror or str(error)).lower()
    return "it accepts the connection, but sends no valid response"


def four_letter_word(address: str, word: str, tls: ssl.SSLContext | None = None) -> str | None:
    """ZooKeeper's answer to ``srvr`` and the like; None when it does not answer or allow the word."""
    try:
        text = ask_zookeeper(address, word, TIMEOUT_S, tls)
    except OSError:
        return None
    return None if not text or "is not in the whitelist" in text else text


def parse_metrics(text: str) -> dict[str, float]:
    """Prometheus' text format as {"name{labels}": value}.

    Left out: histogram buckets but those of etcd's two disk histograms, counters of gRPC calls that never
    happened (etcd lists every method with every code), and values that are no numbers.
    """
    found: dict[str, float] = {}
    for line in text.splitlines():
        sample = None if line.startswith("#") else _SAMPLE.match(line)
        if sample is None:
            continue
        name, number = sample.groups()
        if "_bucket{" in name and not name.startswith(_KEPT_BUCKETS):
            continue
        try:
            value = float(number)
        except ValueError:
            continue
        if value != value or (value == 0.0 and name.startswith("grpc_server_")):
            continue
        found[name] = value
    return found


def parse_srvr(text: str) -> dict[str, float]:
    """ZooKeeper's ``srvr`` under the names that its ``mntr`` gives the same numbers.

    ``mntr`` is not asked: it takes 10 ms of CPU on an idle server, and prints ten lines for every znode that ever was
    directly below the root, which with millions of them fills the server's heap.
    """
    found: dict[str, float] = {}
    for line in text.splitlines():
        name, _, value = line.partition(": ")
        names = _SRVR_NAMES.get(name, ())
        for called, number in zip(names, value.split("/"), strict=False):
            with contextlib.suppress(ValueError):
                found[called] = float(int(number, 16) if name == "Zxid" else float(number))
    return found
