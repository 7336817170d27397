"""The rule for which runs count. Gates, studies, exports, comparisons and reports all follow it."""

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from kvbench.artifact import schema
from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.files import read_json
from kvbench.artifact.raw import Artifact

FAILED_EXIT_CODES = (3, 4)
"""The target failed; the run is invalid (refused writes, lost data)."""
INTERRUPTED_EXIT_CODE = 130
RUN_FOLDER = re.compile(r"r\d{2,}-.+")

Entries = Sequence[Mapping[str, Any]]
"""A run's measured phases, as in summary.json."""


def why_invalid(manifest: Mapping[str, Any], entries: Entries) -> str:
    """Why a run does not count; empty if it does."""
    code = manifest.get("exit_code")
    if code in FAILED_EXIT_CODES:
        # A run that fails records the cause as its last warning.
        return str((manifest.get("warnings") or [f"exit code {code}"])[-1])
    if not entries:
        return "no measured phase was reached"
    return "" if has_success(entries) else "no request succeeded"


def has_success(entries: Entries) -> bool:
    """Whether any request succeeded."""
    return any(operation["completed"] for entry in entries for operation in entry["operations"].values())


def is_partial(artifact: Artifact) -> bool:
    """Whether the run was interrupted or killed: its figures are true, but cover less than the workload."""
    code = artifact.manifest.get("exit_code")
    return bool(code == INTERRUPTED_EXIT_CODE or (code is None and not artifact.is_complete))


def why_damaged(artifact: Artifact, entries: Entries) -> str:
    """Whether data was lost after the run, for example by a truncated download that still parses; empty if not."""
    if not artifact.is_complete:
        return ""
    try:
        recorded = _response_count(read_json(artifact.folder / schema.SUMMARY)["runs"])
    except (ArtifactError, AttributeError, KeyError, TypeError):
        return f"{schema.SUMMARY} is damaged"
    left = _response_count(entries)
    return f"files are damaged: they hold {left:,} of {recorded:,} response times" if left < recorded else ""


def _response_count(entries: Entries) -> int:
    return sum(each["response_time_ns"]["count"] for entry in entries for each in entry["operations"].values())


def is_run_folder(path: Path) -> bool:
    """Whether a run wrote this folder, even if its manifest is missing."""
    if any((path / name).exists() for name in (schema.MANIFEST, schema.EVENTS, schema.HISTOGRAMS)):
        return True
    return bool(RUN_FOLDER.fullmatch(path.name)) and path.is_dir() and not any(path.glob(f"*/{schema.MANIFEST}"))
