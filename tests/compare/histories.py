"""Results as a CI leaves them: folders that are all called gate, one a day."""

import json
import shutil
from pathlib import Path
from typing import Any

from tests.report import results

REFUSED = {"exit_code": 4, "warnings": ["the store raised the alarm NOSPACE"]}


def edit(run: Path, target: dict[str, Any] | None = None, **changes: Any) -> None:
    """Change a run's manifest."""
    path = run / "manifest.json"
    manifest = json.loads(path.read_text()) | changes
    manifest["target"] |= target or {}
    path.write_text(json.dumps(manifest))


def commit(day: int, position: int) -> str:
    return f"{day:02d}{position}".ljust(40, "a")


def write(folder: Path, days: int, slower_from: int) -> list[Path]:
    """Targets "main" and "change". From one day on, "change" is slower and has too few requests for a p99."""
    template = results.write(folder / "template", seconds=2)
    found = [folder / str(day) / "gate" for day in range(1, days + 1)]
    for day, result in enumerate(found, 1):
        for position, name in enumerate(("main", "change")):
            source = "zookeeper-1" if position and day >= slower_from else "etcd-1"
            run = shutil.copytree(template / source, result / f"r01-{name}")
            digest = commit(day, position)
            target = {"text": name, "label": name, "position": position, "commit": digest, "version": digest[:10]}
            edit(run, target, started=f"2026-01-{day:02d}T10:00:00+00:00")
    return found
