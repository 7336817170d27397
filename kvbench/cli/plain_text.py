"""What becomes of characters that a terminal or pipe cannot take: its encoding is the user's affair, not an error."""

import codecs
import sys

SPELLED = {
    "µ": "u", "…": "...", "━": "-", "─": "-", "→": "->", "±": "+-", "≤": "<=", "≥": ">=", "≈": "~", "·": "-",
    "\N{MINUS SIGN}": "-", "\N{EN DASH}": "-", "\N{EM DASH}": "-", "\N{MULTIPLICATION SIGN}": "x",
    "\N{NO-BREAK SPACE}": " ",
}  # fmt: skip
"""Characters of kvbench's own tables in ASCII. Others are written as JSON escapes them: \\u00e9."""


def accept_any_text() -> None:
    """Have standard output and error take whatever is printed, in any locale."""
    codecs.register_error("kvbench.plain", spell_plainly)
    for stream in (sys.stdout, sys.stderr):
        reconfigure = getattr(stream, "reconfigure", None)
        if reconfigure is not None:
            reconfigure(errors="kvbench.plain")


def spell_plainly(error: UnicodeError) -> tuple[str, int]:
    """An error handler as codecs.register_error wants it."""
    if not isinstance(error, UnicodeEncodeError):
        raise error
    lacking = error.object[error.start : error.end]
    return "".join(SPELLED.get(letter) or _escaped(letter) for letter in lacking), error.end


def _escaped(letter: str) -> str:
    units = letter.encode("utf-16-be", "surrogatepass")
    return "".join(f"\\u{units[at : at + 2].hex()}" for at in range(0, len(units), 2))
