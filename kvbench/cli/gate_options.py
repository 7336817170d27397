"""What ``kvbench gate`` was told: by its options, then by the table [gate] of the workload's file, then by defaults."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from kvbench.config.gate import load_gate
from kvbench.config.workload import ConfigError
from kvbench.config.workload_keys import GATE
from kvbench.gate.verdict import LOOKS

DURATION = re.compile(r"(\d+(?:\.\d+)?)\s*(s|m|min|h)?", re.IGNORECASE)
SECONDS = {"": 1.0, "s": 1.0, "m": 60.0, "min": 60.0, "h": 3600.0}
WITH_DEFAULTS = ("max_pairs", "budget", "whole_runs", "inconclusive")


@dataclass(frozen=True)
class GateOptions:
    """The command's options as click gives them; None: not given."""

    workload: str | None = None
    baseline: str | None = None
    candidate: str | None = None
    fail: tuple[str, ...] = ()
    max_pairs: int | None = None
    budget: str | None = None
    whole_runs: bool | None = None
    seconds: int | None = None
    settings: tuple[str, ...] = ()
    out: Path | None = None
    as_json: bool = False
    junit: Path | None = None
    markdown: Path | None = None
    inconclusive: str | None = None
    bisect: bool = False
    self_test: bool = False
    seed: int | None = None
    yes: bool = False
    places: Mapping[str, str] = field(default_factory=dict)
    """Of what came from a file: where it stands."""

    def place(self, key: str) -> str:
        """What to name in an error about an option."""
        return self.places.get(key, f"--{key.replace('_', '-')}")


def settled(options: GateOptions) -> GateOptions:
    """The options with what a file and defaults say where they say nothing. Raises ConfigError for what is missing."""
    found: dict[str, Any] = {}
    places: dict[str, str] = {}
    if options.workload is not None:
        keys = load_gate(options.workload, options.settings)
        found = {key: value for key, value in keys.values.items() if getattr(options, key) in (None, ())}
        places = {key: keys.places[key] for key in found}
        found["workload"] = keys.workload
        places["workload"] = f"{options.workload}: gate.workload"
    # Those for the table [gate] are in it now.
    found["settings"] = tuple(setting for setting in options.settings if not setting.lstrip().startswith("gate."))
    for key in WITH_DEFAULTS:
        if getattr(options, key) is None:
            found.setdefault(key, GATE[key].default)
    options = replace(options, **found, places=places)
    missing = [key for key in ("baseline", "candidate", "fail") if not getattr(options, key)]
    if missing:
        raise ConfigError(
            f"missing {', '.join(f'--{key}' for key in missing)}: give it, or write it into the workload's file:"
            ' [gate] with baseline = "etcd?version=3.6.16", candidate = "etcd", fail = ["throughput:5%"]'
        )
    if options.max_pairs not in LOOKS:
        raise ConfigError(
            f"{options.place('max_pairs')} {options.max_pairs}: a gate evaluates after {', '.join(map(str, LOOKS))}"
            " pairs"
        )
    return options


def parse_duration(text: str, place: str = "--budget") -> float:
    """ "10m", "90s", "1.5h", "600": seconds. Raises ConfigError."""
    found = DURATION.fullmatch(text.strip())
    seconds = float(found.group(1)) * SECONDS[(found.group(2) or "").lower()] if found else 0.0
    if seconds <= 0:
        raise ConfigError(f"{place} {text}: write a time such as 10m, 90s or 1h")
    return seconds
