"""capacity.json: the searches of one command with all their steps."""

import os
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field, is_dataclass, replace
from pathlib import Path
from typing import Any, get_args, get_origin, get_type_hints

from kvbench.artifact.errors import ArtifactError
from kvbench.artifact.files import read_json, write_json
from kvbench.capacity.answer import Answer, answer_of
from kvbench.capacity.search import Procedure
from kvbench.capacity.steps import Step
from kvbench.compare.sameness import machine_differences

FILE = "capacity.json"
SCHEMA = 1


@dataclass
class Search:
    """The search on one target."""

    name: str
    procedure: Procedure
    version: str = ""
    file_system: str = ""
    change: str = ""
    """The ``--try`` that sets it apart from the last search before it that has none."""
    steps: list[Step] = field(default_factory=list)
    finished: bool = False
    error: str = ""

    @property
    def answer(self) -> Answer:
        """Always derived from the steps."""
        return answer_of(self.steps, self.procedure, self.finished)


@dataclass
class Result:
    """Everything that one ``kvbench capacity`` measured."""

    kvbench: str
    started: str
    machine: dict[str, Any]
    pods_per_node: float
    settings: list[str]
    backup: str
    """The name of the snapshot that every store started from, if any."""
    searches: list[Search]


def as_document(result: Result) -> dict[str, Any]:
    """The content of capacity.json, which ``--json`` prints too."""
    document = {"schema": SCHEMA, **asdict(result)}
    for entry, search in zip(document["searches"], result.searches, strict=True):
        answer = search.answer
        entry["answer"] = {**asdict(answer), "has_verdict": answer.has_verdict}
        entry["answer"]["evidence"] = search.steps.index(answer.evidence) if answer.evidence else None
    return document


def save(result: Result, folder: Path) -> None:
    """Replace the file atomically. Raises ArtifactError."""
    write_json(folder / FILE, as_document(result))


def is_result(path: Path) -> bool:
    """Whether a path is a capacity.json, or a folder with one."""
    return os.path.isfile(_file(path))


def _file(path: Path) -> Path:
    return path if path.name == FILE else path / FILE


def load(path: Path) -> Result:
    """Read a result. Raises ArtifactError."""
    if not is_result(path):
        raise ArtifactError(f"{path} has no {FILE}", "give only results of `kvbench capacity`")
    document = read_json(_file(path))
    if document.get("schema") != SCHEMA:
        raise ArtifactError(f"{_file(path)} has schema {document.get('schema')}, not {SCHEMA}", "upgrade kvbench")
    try:
        result: Result = _decode(Result, document)
        if not [search.answer for search in result.searches]:
            raise TypeError("it has no searches")
    except (TypeError, ValueError, IndexError) as error:
        raise ArtifactError(f"{_file(path)} is damaged: {error}", "restore the file, or run again") from None
    return result


def _decode(kind: Any, value: Any) -> Any:
    """A JSON value as the annotated type. Raises TypeError."""
    if kind is Any:
        return value
    if is_dataclass(kind) and isinstance(kind, type) and isinstance(value, dict):
        hints = get_type_hints(kind)
        return kind(**{name: _decode(hints[name], item) for name, item in value.items() if name in hints})
    if not isinstance(value, (int, float) if kind is float else get_origin(kind) or kind):
        raise TypeError(f"expected {kind.__name__}, found {value!r:.40}")
    if isinstance(value, list):
        return [_decode(get_args(kind)[0], item) for item in value]
    if isinstance(value, dict):
        return {key: _decode(get_args(kind)[1], item) for key, item in value.items()}
    return value


def load_all(paths: Sequence[Path]) -> Result:
    """Several results as one. Raises ArtifactError unless traffic and machines are alike."""
    results = [load(path) for path in paths]
    first = results[0]
    names = [search.name for result in results for search in result.searches]
    searches = []
    for path, result in zip(paths, results, strict=True):
        differences = machine_differences({"machine": first.machine}, {"machine": result.machine})
        if len({(each.pods_per_node, each.backup, *sorted(each.settings)) for each in (first, result)}) > 1:
            differences.append("their --set, --pods-per-node or --data options differ")
        if differences:
            raise ArtifactError(
                f"{paths[0]} and {path} cannot be compared: {'; '.join(differences)}",
                "measure both in one command, with a second --target or with --try",
            )
        folder = _file(path).absolute().parent.name
        searches += [
            replace(search, name=f"{search.name} ({folder})") if names.count(search.name) > 1 else search
            for search in result.searches
        ]
    return replace(first, searches=searches)
