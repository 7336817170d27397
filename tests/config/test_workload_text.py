"""Workloads written out: the file to start from is the workload again, and the manual names every key."""

import re
import tomllib
from pathlib import Path

import pytest

from kvbench.config.application import APPLICATION, APPLICATION_EVENT
from kvbench.config.faults import FAULT
from kvbench.config.workload import load_workload
from kvbench.config.workload_files import packaged_workloads
from kvbench.config.workload_keys import GATE, KEYS, LOAD, OPERATION, PHASE, TOP, VALUES, WATCH
from kvbench.config.workload_text import keys_table, starting_file

NOT_SET = re.compile(r"^#(?=\w)", re.MULTILINE)


@pytest.mark.parametrize("name", packaged_workloads())
def test_a_file_to_start_from_is_the_same_workload(name: str, tmp_path: Path) -> None:
    (tmp_path / "mine.toml").write_text(starting_file(name))
    own, original = load_workload(tmp_path / "mine.toml"), load_workload(name)
    assert (own.plan, own.question, own.description) == (original.plan, original.question, original.description)


def test_a_file_to_start_from_has_every_key_with_a_value_that_it_takes(tmp_path: Path) -> None:
    text = starting_file("put")
    assert all(len(line) <= 120 for line in text.splitlines())
    text, application = text.replace("#[[faults]]\n", "").split("[application]")
    assert set(tomllib.loads(NOT_SET.sub("", application))) == {*APPLICATION, *APPLICATION_EVENT}
    text, faults = text[: text.index("\n#at_s")], text[text.index("\n#at_s") :]
    assert set(tomllib.loads(NOT_SET.sub("", faults))) == set(FAULT)
    everything = tomllib.loads(NOT_SET.sub("", text))
    assert set(everything["load"]) == set(LOAD) and set(everything["phases"][0]) == set(PHASE)
    for unset in NOT_SET.finditer(text):
        changed = text[: unset.start()] + text[unset.end() :]
        (tmp_path / "mine.toml").write_text(changed)
        line = changed[unset.start() :].split("\n", 1)[0]
        if line.startswith(("sizes_bytes", "weights", "arrival", "rate_ops_s", "rates_ops_s")):
            # These need another key beside them, which the refusal names.
            continue
        assert load_workload(tmp_path / "mine.toml").plan, line


def test_the_manual_has_every_key() -> None:
    table = keys_table()
    for keys in (TOP, LOAD, KEYS, VALUES, OPERATION, WATCH, PHASE, GATE):
        assert all(f"\n| `{name}` | {key.type} | {key.unit} | " in table for name, key in keys.items())
    assert "| `clients` | whole number |  | `1000` | 1, 1,000,000 |" in table
