"""``kvbench mark``: tell a measurement that goes on that something happened."""

from pathlib import Path

from kvbench.cli import consoles
from kvbench.config.source import ConfigError
from kvbench.faults import marks
from kvbench.run.request import ExitCode, RunFailure


def mark_command(words: tuple[str, ...], run: Path | None, as_json: bool) -> None:
    """Leave a mark. Raises ConfigError when there is no run to mark, or several."""
    what = marks.clean(" ".join(words))
    if not what:
        raise ConfigError('say what happened: kvbench mark "rack 2 off"')
    folder = find(run)
    try:
        event = marks.leave(folder, what)
    except OSError as error:
        raise ConfigError(f"the run in {folder} cannot be marked: {error.strerror}") from None
    if event is None:
        raise RunFailure(
            ExitCode.INVALID_RUN, f"the run in {folder} did not accept the mark: it is not sending load right now",
            "mark it while a phase is running",
        )  # fmt: skip
    if as_json:
        consoles.print_json(event)
    else:
        consoles.stdout().print(
            f"marked: {event['what']} (phase {event['phase']} in {folder})", highlight=False, markup=False,
            soft_wrap=True,
        )  # fmt: skip


def find(run: Path | None) -> Path:
    """The folder of the run that is meant: the only one under way, or the one in ``run``."""
    if run is not None:
        found = marks.folder_of(run)
        if found is None:
            raise ConfigError(f"--run {run}: no run is in progress in that folder")
        return found
    under_way = marks.running()
    if not under_way:
        raise ConfigError(
            "you have no run in progress on this machine; for a run of another user or container, give its folder:"
            " --run results/..."
        )
    if len(under_way) > 1:
        listed = "; ".join(f"--run {each.folder} ({each.workload} on {each.target})" for each in under_way)
        raise ConfigError(f"{len(under_way)} runs are in progress; choose one: {listed}")
    return Path(under_way[0].folder)
