"""The part of Go's text/template that scheduler_perf's manifests use, with scheduler_perf's own functions.

Supported: fields, variables, pipelines, parentheses, comments, ``if``, ``with``, ``range``, ``else`` and trim markers.
"""

import json
import math
import operator
import re
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import reduce
from typing import Any

from kvbench.config.source import FILE_BYTES_MAX, ConfigError, nearest

DEPTH_MAX = 50
BLOCKS = ("if", "with", "range")
FUNCTIONS: Mapping[str, Callable[..., Any]] = {
    "and": lambda *values: next((each for each in values if not each), values[-1]),
    "or": lambda *values: next((each for each in values if each), values[-1]),
    "not": operator.not_,
    "len": len,
    "eq": lambda first, *others: first in others,
    **{name: getattr(operator, name) for name in ("ne", "lt", "le", "gt", "ge")},
    "AddFloat": lambda *values: sum(map(float, values)),
    "AddInt": lambda *values: int(sum(map(float, values))),
    "SubtractFloat": lambda left, right: float(left) - float(right),
    "SubtractInt": lambda left, right: int(float(left) - float(right)),
    "MultiplyFloat": lambda *values: math.prod(map(float, values)),
    "MultiplyInt": lambda *values: int(math.prod(map(float, values))),
    "DivideFloat": lambda left, right: float(left) / float(right),
    "DivideInt": lambda left, right: int(float(left) / float(right)),
    "Mod": lambda left, right: int(math.fmod(int(float(left)), int(float(right)))),
    "Int": int,
    "JSON": lambda value: json.dumps(value, separators=(",", ":"), sort_keys=True),
}
_ACTION = re.compile(r"\{\{(-\s)?(.*?)(\s-)?(\}\}|\Z)", re.DOTALL)
_TOKEN = re.compile(r'"(?:\\.|[^"\\])*"|:=|[^\s()|:"]+|\S')

Scope = dict[str, Any]
"""Variables by name; "." is the current value."""
Expression = Callable[[Scope], Any]


@dataclass
class _Action:
    """One ``{{...}}``, and for a block what it encloses."""

    line: int
    source: str
    keyword: str
    variable: str
    value: Expression
    body: list["_Action | str"] = field(default_factory=list)
    otherwise: list["_Action | str"] = field(default_factory=list)


class GoTemplate:
    """A parsed template. Parsing and rendering raise ConfigError with the file and line."""

    def __init__(self, text: str, shown: str) -> None:
        self._shown = shown
        self._parts: list[_Action | str] = []
        blocks: list[_Action] = []
        bodies = [self._parts]
        end, line, trims = 0, 1, False
        for found in _ACTION.finditer(text):
            literal = text[end : found.start()]
            line += literal.count("\n")
            literal = literal.lstrip() if trims else literal
            bodies[-1].append(literal.rstrip() if found[1] else literal)
            end, trims, source = found.end(), bool(found[3]), found[2].strip()
            if not found[4] or len(blocks) > DEPTH_MAX:
                raise self._error(line, source, "is not closed" if not found[4] else "is nested too deeply")
            if source == "end" and blocks:
                del blocks[-1], bodies[-1]
            elif source == "else" and blocks:
                bodies[-1] = blocks[-1].otherwise
            elif not source.startswith("/*"):
                action = self._parse(line, source)
                bodies[-1].append(action)
                if action.keyword:
                    blocks.append(action)
                    bodies.append(action.body)
            line += found[0].count("\n")
        if blocks:
            raise self._error(blocks[-1].line, blocks[-1].source, "has no {{end}}")
        self._parts.append(text[end:].lstrip() if trims else text[end:])

    def render(self, values: Mapping[str, Any]) -> str:
        """The text with ``values`` as the template's data."""
        pieces, size = [], 0
        for piece in self._render(self._parts, {".": values, "$": values}):
            pieces.append(piece)
            size += len(piece) or 1
            if size > FILE_BYTES_MAX:
                raise ConfigError(f"{self._shown}: expands to more than {FILE_BYTES_MAX >> 20} MiB")
        return "".join(pieces)

    def _parse(self, line: int, source: str) -> _Action:
        tokens = deque(_TOKEN.findall(source))
        keyword = tokens.popleft() if tokens and tokens[0] in BLOCKS else ""
        variable = ""
        if len(tokens) > 1 and tokens[1] == ":=":
            variable, _ = tokens.popleft(), tokens.popleft()
        try:
            value = _pipeline(tokens)
        except (IndexError, RecursionError):
            raise self._error(line, source, "is incomplete") from None
        except ValueError as problem:
            raise self._error(line, source, str(problem)) from None
        if tokens:
            raise self._error(line, source, f'has an unexpected "{tokens[0]}"')
        return _Action(line, source, keyword, variable, value)

    def _render(self, parts: list[_Action | str], scope: Scope) -> Iterator[str]:
        for part in parts:
            if isinstance(part, str):
                yield part
                continue
            try:
                yield from self._run(part, scope)
            except (ArithmeticError, AttributeError, LookupError, TypeError, ValueError) as problem:
                reason = "a parameter is missing" if "NoneType" in str(problem) else problem
                raise self._error(part.line, part.source, f"failed: {reason}; check templateParams") from None

    def _run(self, action: _Action, scope: Scope) -> Iterator[str]:
        value = action.value(scope)
        if not action.keyword:
            if action.variable:
                scope[action.variable] = value
            else:
                yield _printed(value)
        elif not value:
            yield from self._render(action.otherwise, dict(scope))
        else:
            items = [value] if action.keyword != "range" else range(value) if isinstance(value, int) else value
            for item in items:
                dot = scope["."] if action.keyword == "if" else item
                yield from self._render(action.body, {**scope, ".": dot, action.variable: item})

    def _error(self, line: int, source: str, problem: str) -> ConfigError:
        return ConfigError(f"{self._shown}:{line}: {{{{{' '.join(source.split())[:60]}}}}} {problem}")


def _pipeline(tokens: deque[str]) -> Expression:
    """Commands joined by "|": each result is the last argument of the next."""
    value = _call(tokens, []) if tokens[0] in FUNCTIONS else _operand(tokens)
    while tokens and tokens[0] == "|":
        tokens.popleft()
        value = _call(tokens, [value])
    return value


def _call(tokens: deque[str], piped: list[Expression]) -> Expression:
    name, arguments = tokens.popleft(), []
    if name not in FUNCTIONS:
        raise _unsupported(name)
    while tokens and tokens[0] not in ("|", ")"):
        arguments.append(_operand(tokens))
    return lambda scope: FUNCTIONS[name](*(each(scope) for each in (*arguments, *piped)))


def _operand(tokens: deque[str]) -> Expression:
    token = tokens.popleft()
    if token == "(":
        inner = _pipeline(tokens)
        if (closing := tokens.popleft()) != ")":
            raise ValueError(f'has an unexpected "{closing}"')
        return inner
    if token[0] in ".$":
        root, *names = token.rstrip(".").split(".")
        return lambda scope: reduce(lambda value, name: value.get(name), names, scope[root or "."])
    try:
        constant = None if token == "nil" else json.loads(token)
    except ValueError:
        raise _unsupported(token) from None
    return lambda scope: constant


def _unsupported(name: str) -> ValueError:
    return ValueError(f'uses "{name}", which kvbench does not support there{nearest(name, FUNCTIONS)}')


def _printed(value: Any) -> str:
    if value is None:
        return "<no value>"
    if isinstance(value, bool):
        return str(value).lower()
    return str(value).removesuffix(".0") if isinstance(value, float) else str(value)
