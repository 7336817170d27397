"""`kvbench --help` and `--version`."""

from kvbench.cli import main
from kvbench.cli.commands import kvbench
from kvbench.revision import revision


def test_help_lists_every_command(capsys):
    assert main(["--help"]) == 0
    listed = {line.split()[0] for line in capsys.readouterr().out.splitlines() if line.startswith("  ")}
    assert kvbench.commands.keys() <= listed


def test_the_version_names_the_commit(capsys):
    assert main(["--version"]) == 0
    assert revision().commit[:7] in capsys.readouterr().out
