"""YAML as Documents: values, and the line of each key.

Values are built straight from the parser's events. That bounds depth and aliases, and it spares a cluster's dump the
node tree that PyYAML's loaders build first.
"""

from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path
from typing import Any

import yaml

from kvbench.config.source import FILE_BYTES_MAX, ConfigError, Document, KeyPath, decode

DEPTH_MAX = 50
REPEATS_MAX = 1 << 20
"""Values that aliases may stand for."""
_PARSER: Any = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
_SCALARS: Any = yaml.SafeLoader("")


def read_text(path: Path, shown: str, bytes_max: int = FILE_BYTES_MAX) -> str:
    """A text file's content. Raises ConfigError."""
    try:
        with path.open("rb") as file:
            content = file.read(bytes_max + 1)
    except OSError as problem:
        raise ConfigError(f"{shown}: cannot be read: {problem.strerror}") from None
    if len(content) > bytes_max:
        raise ConfigError(f"{shown}: is larger than {bytes_max >> 20:,} MiB")
    return decode(content, shown)


def parse_yaml(text: str, shown: str, top: str = "") -> Document:
    """Parse a text of one document. ``top``: the key under which a list is put. Raises ConfigError."""
    found = list(parse_documents(text, shown, top))
    if len(found) != 1:
        raise ConfigError(f"{shown}: has {len(found)} YAML documents instead of one" if found else f"{shown}: is empty")
    return found[0]


def parse_documents(text: str, shown: str, top: str = "", line_depth: int = DEPTH_MAX) -> Iterator[Document]:
    """Each document that is not empty, with the lines of keys down to ``line_depth``. Raises ConfigError."""
    try:
        parser = _PARSER(text)
        while (event := parser.get_event()) is not None:
            if isinstance(event, yaml.DocumentStartEvent):
                builder = _Builder(parser, shown, line_depth)
                value = builder.build(parser.get_event(), (top,) if top else ())
                if value is None:
                    continue
                if not isinstance(value, list if top else dict):
                    raise ConfigError(f"{shown}: holds no {f'list of {top}' if top else 'table of keys and values'}")
                yield Document(shown, {top: value} if top else dict(value), builder.lines)
    except yaml.YAMLError as problem:
        mark = getattr(problem, "problem_mark", None)
        line = f":{mark.line + 1}" if mark is not None else ""
        raise ConfigError(f"{shown}{line}: not valid YAML: {getattr(problem, 'problem', problem)}") from None


class _Builder:
    """Builds the values of one document."""

    def __init__(self, parser: Any, shown: str, line_depth: int) -> None:
        self.lines: dict[KeyPath, int] = {}
        self._next, self._shown, self._line_depth = parser.get_event, shown, line_depth
        self._anchors: dict[str, tuple[Any, int]] = {}
        self._count = self._repeats = 0

    def build(self, event: Any, path: KeyPath) -> Any:
        """The value that begins with ``event``."""
        kind, before = type(event), self._count
        self._count += 1
        if len(path) <= self._line_depth:
            self.lines.setdefault(path, event.start_mark.line + 1)
        if kind is yaml.ScalarEvent:
            value = _plain_scalar(event.value) if event.implicit[0] else event.value
        elif len(path) > DEPTH_MAX:
            raise self._error(event, "is nested too deeply")
        elif kind is yaml.MappingStartEvent:
            value = self._mapping(path)
        elif kind is yaml.SequenceStartEvent:
            value = []
            while type(item := self._next()) is not yaml.SequenceEndEvent:
                value.append(self.build(item, (*path, len(value))))
        else:
            return self._alias(event)
        if event.anchor:
            self._anchors[event.anchor] = value, self._count - before
        return value

    def _mapping(self, path: KeyPath) -> dict[str, Any]:
        found: dict[str, Any] = {}
        while type(key := self._next()) is not yaml.MappingEndEvent:
            if type(key) is not yaml.ScalarEvent:
                raise self._error(key, "has a key that is not text")
            if key.value in found:
                raise self._error(key, f'the key "{key.value}" appears twice')
            if len(path) < self._line_depth:
                self.lines[*path, key.value] = key.start_mark.line + 1
            found[key.value] = self.build(self._next(), (*path, key.value))
        return {**found.pop("<<"), **found} if isinstance(found.get("<<"), dict) else found

    def _alias(self, event: Any) -> Any:
        if event.anchor not in self._anchors:
            raise self._error(event, f'not valid YAML: there is no anchor "{event.anchor}"')
        value, size = self._anchors[event.anchor]
        self._count += size
        self._repeats += size
        if self._repeats > REPEATS_MAX:
            raise self._error(event, "repeats itself too often")
        return value

    def _error(self, event: Any, problem: str) -> ConfigError:
        return ConfigError(f"{self._shown}:{event.start_mark.line + 1}: {problem}")


@lru_cache(maxsize=4096)
def _plain_scalar(text: str) -> Any:
    """What a scalar without quotes means. Dates and "12:30" stay text, as they do for Kubernetes."""
    tag = _SCALARS.resolve(yaml.ScalarNode, text, (True, False))
    if ":" in text or not tag.endswith((":int", ":float", ":bool", ":null")):
        return text
    try:
        return _SCALARS.yaml_constructors[tag](_SCALARS, yaml.ScalarNode(tag, text))
    except ValueError:
        return text
