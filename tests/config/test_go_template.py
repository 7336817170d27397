"""Go's templates, as far as scheduler_perf uses them."""

import pytest

from kvbench.config.go_template import GoTemplate
from kvbench.config.source import ConfigError

VALUES = {"Index": 7, "size": 2, "mode": "All", "list": [{"a": "b"}]}


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("a-{{.Index}}: x{{ .Index }}{{/* no */}}", "a-7: x7"),
        ("{{AddInt 8000 (Mod .Index (DivideInt 9 .size))}} {{DivideFloat 4 2}}", "8003 2"),
        ('{{or .cpu "100m"}} {{.cpu}}', "100m <no value>"),
        ('a \n{{- if and .mode (eq .mode "All") -}}\n b{{else}}c{{end}}', "ab"),
        ("{{with .cpu}}{{.}}{{else}}-{{end}}{{with .size}}{{.}}{{$.Index}}{{end}}", "-27"),
        ("{{$n := (or .size 1) | Int}}{{range $i := $n}}{{range 2}}{{$i}}{{.}} {{end}}{{end}}", "00 01 10 11 "),
        ("{{.list | JSON}} {{(or .cpu nil) | JSON}}", '[{"a":"b"}] null'),
    ],
)
def test_rendering(text: str, expected: str) -> None:
    assert GoTemplate(text, "t").render(VALUES) == expected


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("\n{{Divide 1 2}}", 't:2: .* did you mean "DivideInt"'),
        ("{{if .size}}", "has no {{end}}"),
        ("{{.Index", "is not closed"),
        ("{{(Mod 1 2}}", "is incomplete"),
        ("{{Mod .Index .other}}", "a parameter is missing"),
        ("{{DivideInt 1 0}}", "by zero"),
        ("{{range 999999999}}" + "x" * 1000 + "{{end}}", "expands to more than 1 MiB"),
    ],
    ids=lambda value: value[:20],
)
def test_errors_name_the_action(text: str, problem: str) -> None:
    with pytest.raises(ConfigError, match=problem):
        GoTemplate(text, "t").render(VALUES)
