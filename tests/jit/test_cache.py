"""Compiled code on disk: kept, shared between processes, and thrown away exactly when a source below it changed."""

import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest

from kvbench.jit import cache as kept
from kvbench.jit.sources import PACKAGE_ROOT

PACKAGES = ("jit", "rt", "ops", "load", "report")
"""Enough of the package for kernels of ``load``, and one that they do not depend on."""

WATCH = """
from kvbench.jit import cache, loader
written, keep = [], cache.keep
cache.keep = lambda name, data: written.append(name) or keep(name, data)

def origin(name):
    if any(f".{name}-" in each and each.endswith(".kernel") for each in written):
        return "compiled"
    return "loaded" if any(f".{name}-" in each for each in loader.LOADED) else None
"""
"""Tells where a kernel's machine code came from."""

PROBE = """
import json, sys
import numpy as np
from kvbench import jit
from kvbench.load import mix
from kvbench.load.plan import Operation
from kvbench.ops.kinds import Kind
from kvbench.rt import histogram, rng

chosen = mix.new_mix([Operation(Kind.PUT, 1.0), Operation(Kind.GET, 1.0)], 1)
jit.compile_for(mix.choose, (chosen, 5))
histogram.bucket_of(5000)
result = {"choice": int(mix.choose(chosen, 7))}
for name in ("choose", "unit", "bucket_of"):
    result[name] = origin(name)
result["lowered"] = sorted(name.split("-")[0] for name in written if name.endswith(".part"))
result["imports_numba"] = "numba" in sys.modules
print(json.dumps(result))
"""
"""Calls one kernel of ``load`` (which calls one of ``rt``) and one of ``rt``; says what was compiled."""

NOTHING_WRITTEN = """
import resource, signal
signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
resource.setrlimit(resource.RLIMIT_FSIZE, (0, 0))
"""
"""Files can be made, but not grow, as if the disk were full."""


@pytest.fixture
def tree(tmp_path: Path) -> Path:
    """A copy of the package's sources that a test may edit."""
    target = tmp_path / "tree" / "kvbench"
    ignore = shutil.ignore_patterns("__pycache__")
    for name in PACKAGES:
        source = PACKAGE_ROOT / name
        if source.exists():
            shutil.copytree(source, target / name, ignore=ignore)
        else:
            (target / name).mkdir(parents=True)
    for name in PACKAGE_ROOT.glob("*.py"):
        shutil.copy(name, target)
    (target / "report" / "page.py").write_text("COLOUR = 1\n")
    return target


def start(tree: Path, cache: Path, probe: str = PROBE, **changed: str) -> subprocess.Popen[str]:
    plain = {name: value for name, value in os.environ.items() if not name.startswith("NUMBA_")}
    environment = plain | {"PYTHONPATH": str(tree.parent), "KVBENCH_CACHE": str(cache)}
    environment |= {"TMPDIR": str(tree.parent), "PYTHONDONTWRITEBYTECODE": "1"} | changed
    return subprocess.Popen(
        [sys.executable, "-c", WATCH + probe],
        cwd=tree.parent,
        env=environment,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )


def finish(process: subprocess.Popen[str]) -> tuple[dict[str, Any], str]:
    """What the probe printed, and its standard error."""
    output, errors = process.communicate(timeout=300)
    assert process.returncode == 0, errors
    return json.loads(output), errors


def probe(tree: Path, cache: Path, **changed: str) -> dict[str, Any]:
    return finish(start(tree, cache, **changed))[0]


COMPILED, LOADED = "compiled", "loaded"


@pytest.mark.slow
def test_a_second_process_compiles_nothing(tree: Path, tmp_path: Path) -> None:
    first, second = probe(tree, tmp_path / "cache"), probe(tree, tmp_path / "cache")
    assert first["choose"] == first["bucket_of"] == COMPILED
    assert second["choose"] == second["bucket_of"] == LOADED
    assert second["unit"] is None  # its code is part of its caller's
    assert first["choice"] == second["choice"]
    assert first["imports_numba"] and not second["imports_numba"]


@pytest.mark.slow
def test_an_edit_below_recompiles_what_is_above_and_an_edit_elsewhere_nothing(tree: Path, tmp_path: Path) -> None:
    cache = tmp_path / "cache"
    probe(tree, cache)
    (tree / "report" / "page.py").write_text("COLOUR = 2\n")
    assert probe(tree, cache)["choose"] == LOADED
    edited = tree / "rt" / "rng.py"
    edited.write_text(edited.read_text() + "\nCHANGED = 1\n")
    after = probe(tree, cache)
    assert (after["choose"], after["bucket_of"]) == (COMPILED, LOADED)
    assert "rt.rng.unit" in after["lowered"]
    edited = tree / "load" / "plan.py"
    edited.write_text(edited.read_text() + "\nCHANGED = 1\n")
    after = probe(tree, cache)
    assert after["choose"] == COMPILED
    assert after["bucket_of"] == LOADED
    assert after["lowered"] == ["load.mix.choose"]


@pytest.mark.slow
def test_an_edit_of_a_callee_changes_what_its_caller_does(tree: Path, tmp_path: Path) -> None:
    """What numba's own cache gets wrong: the caller's file did not change."""
    cache = tmp_path / "cache"
    assert probe(tree, cache)["choice"] in (0, 1)
    edited = tree / "rt" / "rng.py"
    for drawn, choice in (("0.0", 0), ("0.75", 1)):
        edited.write_text(edited.read_text() + f"\n@kernel\ndef unit(key, counter):\n    return {drawn}\n")
        assert probe(tree, cache)["choice"] == choice


ENTRY = """

@entry
def far(numbers, step):
    numbers[0] += step
    return int(numbers[0])
"""
CALLERS = """
from kvbench.jit import kernel
from kvbench.rt.rng import far

@kernel
def twice(numbers):
    return far(numbers, 1) + far(numbers, numbers[1])

@kernel
def once(numbers):
    return far(numbers, 5)
"""
ENTRY_PROBE = """
import json
import numpy as np
from kvbench.load import callers
from kvbench.rt import rng

numbers = np.array([1, 10], np.int64)
result = {"results": [callers.twice(numbers), callers.once(numbers), int(rng.far(numbers, 2))]}
for name in ("twice", "once", "far"):
    result[name] = origin(name)
print(json.dumps(result))
"""


@pytest.mark.slow
def test_an_entry_is_compiled_once_and_found_by_what_calls_it(tree: Path, tmp_path: Path) -> None:
    edited = tree / "rt" / "rng.py"
    plain = edited.read_text().replace("import compiled_in, kernel", "import compiled_in, entry, kernel")
    edited.write_text(plain + ENTRY)
    (tree / "load" / "callers.py").write_text(CALLERS)
    results = [2 + 12, 17, 19]
    first = finish(start(tree, tmp_path / "cache", ENTRY_PROBE))[0]
    assert first == {"results": results, "twice": COMPILED, "once": COMPILED, "far": COMPILED}
    second = finish(start(tree, tmp_path / "cache", ENTRY_PROBE))[0]
    assert second == {"results": results, "twice": LOADED, "once": LOADED, "far": LOADED}
    edited.write_text(plain + ENTRY.replace("+= step", "+= 2 * step"))
    third = finish(start(tree, tmp_path / "cache", ENTRY_PROBE))[0]
    assert third == {"results": [3 + 23, 33, 37], "twice": COMPILED, "once": COMPILED, "far": COMPILED}


@pytest.mark.slow
def test_an_entry_whose_code_is_gone_is_compiled_for_what_calls_it(tree: Path, tmp_path: Path) -> None:
    edited = tree / "rt" / "rng.py"
    plain = edited.read_text().replace("import compiled_in, kernel", "import compiled_in, entry, kernel")
    edited.write_text(plain + ENTRY)
    (tree / "load" / "callers.py").write_text(CALLERS)
    first = finish(start(tree, tmp_path / "cache", ENTRY_PROBE))[0]
    (far,) = (tmp_path / "cache").rglob("rt.rng.far-*.kernel")
    far.unlink()
    second = finish(start(tree, tmp_path / "cache", ENTRY_PROBE))[0]
    assert second == {**first, "once": LOADED}


@pytest.mark.slow
def test_two_processes_at_once_compile_once(tree: Path, tmp_path: Path) -> None:
    cache = tmp_path / "cache"
    both = [start(tree, cache), start(tree, cache)]
    results = [finish(process)[0] for process in both]
    for name in ("choose", "bucket_of"):  # under a group's lock, and under its own alone
        assert sorted(result[name] for result in results) == [COMPILED, LOADED]
    assert results[0]["choice"] == results[1]["choice"]


@pytest.mark.slow
def test_each_mode_has_code_of_its_own(tree: Path, tmp_path: Path) -> None:
    cache = tmp_path / "cache"
    assert probe(tree, cache)["choose"] == COMPILED
    assert probe(tree, cache, NUMBA_BOUNDSCHECK="1")["choose"] == COMPILED
    assert probe(tree, cache)["choose"] == LOADED


@pytest.mark.slow
def test_damaged_code_is_compiled_anew(tree: Path, tmp_path: Path) -> None:
    cache = tmp_path / "cache"
    probe(tree, cache)
    for damaged in (*cache.rglob("*.kernel"), *cache.rglob("rt.rng.unit-*.part")):
        damaged.write_bytes(damaged.read_bytes()[:-20])
    assert probe(tree, cache)["choose"] == COMPILED
    assert probe(tree, cache)["choose"] == LOADED


@pytest.mark.slow
def test_another_installation_loads_what_the_first_compiled(tree: Path, tmp_path: Path) -> None:
    """From a copy of the cache, where it can write nothing, and with other files' dates."""
    first = probe(tree, tmp_path / "cache")
    shutil.copytree(tree, tmp_path / "other" / "kvbench", copy_function=shutil.copyfile)
    shutil.copytree(tmp_path / "cache", tmp_path / "copy", copy_function=shutil.copyfile)
    result, errors = finish(start(tmp_path / "other" / "kvbench", tmp_path / "copy", NOTHING_WRITTEN + PROBE))
    assert result["choose"] == result["bucket_of"] == LOADED
    assert result["choice"] == first["choice"]
    assert errors == ""


@pytest.mark.slow
def test_a_cache_that_cannot_be_written_is_said_once_and_another_is_used(tree: Path, tmp_path: Path) -> None:
    blocked = tmp_path / "file"
    blocked.write_text("")
    result, errors = finish(start(tree, blocked / "cache"))
    assert result["choose"] == COMPILED
    assert errors.count("cannot keep compiled code") == 1
    assert "Set KVBENCH_CACHE" in errors and "Not a directory" in errors and "using the temporary folder" in errors
    again, _ = finish(start(tree, blocked / "cache"))
    assert again["choose"] == LOADED


@pytest.mark.slow
def test_a_full_disk_is_said_and_stops_nothing(tree: Path, tmp_path: Path) -> None:
    result, errors = finish(start(tree, tmp_path / "cache", NOTHING_WRITTEN + PROBE))
    assert result["choice"] in (0, 1)
    assert errors.count("every start compiles again. Set KVBENCH_CACHE") == 1
    assert not [path for path in tmp_path.rglob("*") if path.name.startswith(".new-") or path.suffix == ".lock"]


@pytest.mark.slow
def test_interpreted_there_is_nothing_to_compile(tree: Path, tmp_path: Path) -> None:
    interpreted = probe(tree, tmp_path / "cache", NUMBA_DISABLE_JIT="1")
    assert interpreted["choose"] is None and not interpreted["imports_numba"]
    assert interpreted["choice"] == probe(tree, tmp_path / "cache")["choice"]


@pytest.fixture
def folder(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    """An empty cache's folder of kernels."""
    monkeypatch.setenv("KVBENCH_CACHE", str(tmp_path / "cache"))
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    return tmp_path / "cache" / "kernels"


def test_a_file_appears_whole_or_not_at_all(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    name = kept.name_of("kvbench.rt.rng", "kernel", ["a signature"])
    assert name != kept.name_of("kvbench.rt.rng", "kernel", ["another"])
    assert kept.keep(name, b"code") and kept.read(name) == b"code"

    def interrupted(source: str, target: Path) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(kept.os, "replace", interrupted)
    with pytest.raises(KeyboardInterrupt):
        kept.keep(name, b"new code")
    assert kept.read(name) == b"code"
    assert [path.name for path in folder.iterdir()] == [name]


def test_who_finds_code_waits_for_nobody(folder: Path) -> None:
    """Readers take no lock; of those who miss something one holds it, and says which process it is."""
    name = kept.name_of("kvbench.rt.rng", "kernel")
    with kept.alone(name) as can_keep:
        assert can_keep and kept.holder(name) == os.getpid()
        kept.keep(name, b"code")
        assert kept.read(name) == b"code"
    assert kept.holder(name) == 0
    assert [path.name for path in folder.iterdir()] == [name]


def test_what_nobody_uses_is_cleared_away(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """By age, and by size; what was just used stays, as do the files of other versions while these use them."""
    now, day = time.time(), 86400
    folder.mkdir(parents=True)
    for name, days in {"old": 90, "month": 30, "week": 7, "now": 0, "older-version/kernel": 90, ".new-1": 1}.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_bytes(b"x" * 1000)
        os.utime(folder / name, (now, now - days * day))
    os.utime(folder / "older-version", (now, now - 90 * day))
    kept.clear_away(folder, now)
    assert sorted(path.name for path in folder.iterdir()) == ["month", "now", "week"]
    monkeypatch.setattr(kept, "BYTES_MAX", 2500)
    kept.clear_away(folder, now)
    assert sorted(path.name for path in folder.iterdir()) == ["now", "week"]
    monkeypatch.setattr(kept, "BYTES_MAX", 0)
    kept.clear_away(folder, now)
    assert [path.name for path in folder.iterdir()] == ["now"]
