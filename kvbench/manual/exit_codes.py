"""The meaning of every exit code."""

from kvbench.manual.markdown import table
from kvbench.run.request import ExitCode
from kvbench.store.server.process import Exit

COMMANDS = {
    ExitCode.OK: "Success. For `gate`: the candidate passed.",
    ExitCode.REGRESSED: "`gate`: the candidate is worse than allowed.",
    ExitCode.BAD_CONFIGURATION: "Bad configuration: an invalid option, file or target, or a folder that is unusable.",
    ExitCode.TARGET_FAILED: "A target failed: it is not installed, did not start, is unreachable or exited.",
    ExitCode.INVALID_RUN: "A run is invalid, for example because data was lost or a `--stop-if` limit was exceeded.",
    ExitCode.INCONCLUSIVE: "A gate or a consistency check was inconclusive.",
    ExitCode.INTERNAL: "A bug in kvbench. The message names a file with the traceback.",
    ExitCode.INTERRUPTED: "Interrupted by Ctrl-C, SIGTERM or a closed terminal.",
}
SERVE = {
    Exit.OK: "Stopped by SIGTERM.",
    Exit.BAD_CONFIGURATION: "Bad configuration.",
    Exit.FAILED: "Fatal error: the disk failed, or a member was killed or contradicts the others.",
    Exit.NO_ADDRESS: "The address is in use, or is not an address of this machine.",
    Exit.FOLDER_IN_USE: "Another process is using the data folder.",
    Exit.FOLDER_FOREIGN: "The data folder belongs to another member or cluster, or holds unrelated files.",
    Exit.FOLDER_NEWER: "The data folder was written by a later version of kvbench.",
    Exit.FOLDER_DAMAGED: "The data folder is damaged.",
    Exit.FOLDER_UNUSABLE: "The data folder cannot be read or written.",
    Exit.INTERRUPTED: "Interrupted by Ctrl-C.",
}


def exit_codes_table() -> str:
    """The exit codes of all commands except ``serve``."""
    return table(("code", "meaning"), ((str(code.value), COMMANDS[code]) for code in ExitCode))


def serve_exit_codes_table() -> str:
    """The exit codes of ``kvbench serve``."""
    return table(("code", "meaning"), ((str(code.value), SERVE[code]) for code in Exit))
