"""What ``kvbench --help`` and ``kvbench --version`` print."""

from pathlib import Path

import click

from kvbench import __version__

MANUAL = Path(__file__).resolve().parent.parent / "_docs"
"""In a checkout a link to the folder beside the package, in a wheel the files themselves."""
SECTIONS = {
    "Measure": ("run", "capacity", "study", "schedule", "check", "mark"),
    "Compare": ("gate", "compare", "report", "export"),
    "Prepare and clean up": ("list", "record", "servers", "doctor", "calibrate", "clean"),
    "The built-in store": ("serve", "snapshot"),
}
EXIT_CODES = (
    "Exit codes: 0 success, 1 regressed (gate), 2 bad configuration, 3 target failed, 4 invalid run, 5 inconclusive"
    " (gate), 70 a bug in kvbench, 130 interrupted."
)


class SectionedGroup(click.Group):
    """Lists its commands by purpose."""

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, self.commands))
        for title, names in SECTIONS.items():
            with formatter.section(title):
                formatter.write_dl([(name.ljust(width), self.commands[name].get_short_help_str()) for name in names])

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        formatter.write_paragraph()
        formatter.write_text(EXIT_CODES)
        formatter.write(f"The manual's pages are in {MANUAL}\n")


def show_version(context: click.Context, _: click.Parameter, is_wanted: bool) -> None:
    """Print the version as pip has it, which names the commit."""
    if is_wanted:
        from kvbench.revision import revision

        click.echo(f"kvbench, version {__version__}{revision().local_version}")
        context.exit()
