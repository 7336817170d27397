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


class SectionedGroup(click.Group):
    """Lists its commands by purpose, on one screen: its two options appear only in the usage line."""

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, self.commands))
        formatter.write_paragraph()
        for title, names in SECTIONS.items():
            formatter.write_heading(title)
            with formatter.indentation():
                formatter.write_dl([(name.ljust(width), self.commands[name].get_short_help_str()) for name in names])

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        formatter.write_paragraph()
        formatter.write(f"Manual and exit codes: {MANUAL}\n")


def show_version(context: click.Context, _: click.Parameter, is_wanted: bool) -> None:
    """Print the version as pip has it, which names the commit."""
    if is_wanted:
        from kvbench.revision import revision

        click.echo(f"kvbench, version {__version__}{revision().local_version}")
        context.exit()
