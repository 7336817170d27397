"""Typed access to the tables of a TOML file, with errors that say where a wrong name, type or value stands."""

import math
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, NoReturn

from kvbench.config.source import ConfigError, Document, KeyPath, nearest

_NUMBER_WITH_UNIT = re.compile(r"\s*([+-]?\d[\d_,]*(?:\.\d+)?(?:e\d+)?)\s*([A-Za-z%]*)\s*", re.IGNORECASE)


@dataclass(frozen=True)
class Key:
    """What one key of a table takes. Readers, the manual's tables and the files to start from are made of it."""

    type: str
    """In the manual's words: "whole number", "number", "text", "true or false", ..."""
    meaning: str
    default: Any = None
    """None: the key is required, or ``default_said`` tells what its default depends on."""
    unit: str = ""
    least: float = 0.0
    most: float | None = None
    choices: tuple[str, ...] = ()
    default_said: str = ""
    example: Any = None
    """For a key without a default."""


KeyTable = Mapping[str, Key]
"""The keys of one table by name."""


@dataclass(frozen=True)
class Table:
    """Typed access to one table, whose keys ``keys`` describes. Readers return a checked value or raise ConfigError."""

    document: Document
    path: KeyPath
    values: Mapping[str, Any]
    keys: KeyTable = field(default_factory=dict)

    @property
    def title(self) -> str:
        """The table's name as a user would write it in ``--set``."""
        parts: list[str] = []
        place: Any = self.document.values
        for part in self.path:
            place = place[part]
            named = place.get("name") if isinstance(part, int) and isinstance(place, dict) else None
            parts.append(str(named if named is not None else part))
        return ".".join(parts)

    def key_title(self, key: str) -> str:
        """The key's name as a user would write it in ``--set``."""
        return f"{self.title}.{key}" if self.path else key

    def fail(self, key: str, problem: str) -> NoReturn:
        """Raise ConfigError about one key of this table."""
        raise ConfigError(f"{self.document.where((*self.path, key))}: {self.key_title(key)} {problem}")

    def fail_unknown(self, key: str, names: Iterable[str]) -> NoReturn:
        """Raise ConfigError about a key or name that means nothing here."""
        where = self.document.where((*self.path, key))
        raise ConfigError(f'{where}: unknown key "{self.key_title(key)}"{nearest(key, names)}')

    def is_typed(self, key: str) -> bool:
        """Whether a value of this table came from the command line."""
        return (*self.path, key) in self.document.options

    def last_typed(self, *keys: str) -> list[str]:
        """Those of ``keys`` that are there; of several that exclude each other, the one given by ``--set`` alone."""
        given = [key for key in keys if key in self.values]
        typed = [key for key in given if self.is_typed(key)]
        return typed if len(given) > 1 and len(typed) == 1 else given

    def at_most(self, key: str, value: int, most: int, other: KeyPath, problem: str) -> int:
        """``value`` if it is at most ``most``, which the key ``other`` gives.

        Else what stands in the file gives way to what was typed: ``most``, when ``other`` came from ``--set`` and this
        key did not. Raises ConfigError with ``problem`` when neither or both did.
        """
        if value <= most:
            return value
        option = self.document.options.get(other)
        if option is None or self.is_typed(key):
            self.fail(key, problem)
        self.document.notes.append(f"{self.key_title(key)} is {most:,}, not {value:,}, to fit {option}")
        return most

    def table(self, key: str, keys: KeyTable) -> "Table":
        """A table within this one; empty when it is not there. Raises ConfigError for a key that is not in ``keys``."""
        value = self.values.get(key, {})
        if not isinstance(value, dict):
            self.fail(key, f"has to be a table, not {_shown(value)}")
        return Table(self.document, (*self.path, key), value, keys).checked()

    def tables(self, key: str, keys: KeyTable) -> list["Table"]:
        """An array of tables; empty when it is not there."""
        value = self.values.get(key, [])
        if not isinstance(value, list) or not all(isinstance(item, dict) for item in value):
            self.fail(key, f"has to be an array of tables ([[{key}]]), not {_shown(value)}")
        path = (*self.path, key)
        return [Table(self.document, (*path, place), item, keys).checked() for place, item in enumerate(value)]

    def checked(self) -> "Table":
        """This table. Raises ConfigError for a key that it does not take."""
        for key in self.values if self.keys else ():
            if key not in self.keys:
                self.fail_unknown(key, self.keys)
        return self

    def text(self, key: str, default: str | None = None) -> str:
        """A string; of a key with choices one of these, in any letter case. Required when nothing gives a default."""
        choices = self.keys[key].choices
        default = self.keys[key].default if default is None else default
        if key not in self.values and default is None:
            raise ConfigError(f'{self.document.where(self.path)}: the key "{self.key_title(key)}" is missing')
        value = self.values.get(key, default)
        if not isinstance(value, str):
            self.fail(key, f"has to be text, not {_shown(value)}")
        if not choices:
            return value
        chosen = value.strip().lower()
        if chosen not in choices:
            self.fail(key, f'cannot be "{value}"{nearest(value, choices)}')
        return chosen

    def flag(self, key: str) -> bool:
        """true or false."""
        value = self.values.get(key, self.keys[key].default)
        if not isinstance(value, bool):
            self.fail(key, f"has to be true or false, not {_shown(value)}")
        return value

    def integer(self, key: str, default: int | None = None) -> int:
        """A whole number within the key's bounds; 1e6 counts as one. ``default``: where it depends on other keys."""
        return self.as_integer(key, self.values.get(key, self.keys[key].default if default is None else default))

    def as_integer(self, key: str, value: Any) -> int:
        """``value`` as a whole number within the key's bounds, reported under ``key`` when it is none."""
        number = self.as_number(key, value)
        if number != int(number):
            self.fail(key, f"has to be a whole number, not {_shown(value)}")
        return int(number)

    def number(self, key: str) -> float:
        """A number within the key's bounds."""
        return self.as_number(key, self.values.get(key, self.keys[key].default))

    def as_number(self, key: str, value: Any) -> float:
        """``value`` as a number within the key's bounds, reported under ``key`` when it is none."""
        least, most = self.keys[key].least, self.keys[key].most
        if isinstance(value, bool) or not isinstance(value, int | float) or not math.isfinite(value):
            self.fail(key, f"has to be a number, not {_shown(value)}{self._without_unit(key, value)}")
        if value < least:
            self.fail(key, f"has to be at least {_bound(least)}, not {_shown(value)}")
        if most is not None and value > most:
            self.fail(key, f"can be at most {_bound(most)}, not {_shown(value)}")
        return float(value)

    def _without_unit(self, key: str, value: Any) -> str:
        """How to write a number that came as text, such as "30s" or 1,000."""
        found = _NUMBER_WITH_UNIT.fullmatch(value) if isinstance(value, str) else None
        if found is None:
            return ""
        if not found.group(2):
            return f": write {found.group(1).replace(',', '')}"
        unit = self.keys[key].unit
        return f": write the number alone, in {unit}" if unit else ": write the number alone"

    def numbers(self, key: str) -> tuple[float, ...]:
        """An array of numbers (or a single one) within the key's bounds; empty when it is not there."""
        value = self.values.get(key, [])
        items = value if isinstance(value, list) else [value]
        return tuple(self.as_number(key, item) for item in items)

    def texts(self, key: str) -> tuple[str, ...]:
        """An array of strings (or a single one); empty when it is not there."""
        value = self.values.get(key, [])
        items = value if isinstance(value, list) else [value]
        for item in items:
            if not isinstance(item, str):
                self.fail(key, f"has to be a list of strings, but contains {_shown(item)}")
        return tuple(items)


def _bound(value: float) -> str:
    return f"{int(value):,}" if value == int(value) else f"{value:g}"


SHOWN_CHARACTERS_MAX = 80
"""Of a value quoted in an error; the value may be a whole file."""


def _shown(value: Any) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    text = str(value)
    if len(text) > SHOWN_CHARACTERS_MAX:
        text = f"{text[:SHOWN_CHARACTERS_MAX]}..."
    return f'"{text}"' if isinstance(value, str) else text
