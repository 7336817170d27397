"""The command line: parse, call, print. Each command imports what it needs inside itself.

``main`` turns whatever went wrong into one message and an exit code; no traceback reaches a user.
"""

import os
import signal
import sys
from collections.abc import Sequence

OUTPUT_LOST = 2
INTERRUPTED = 130
PRINTING_COMMANDS = (
    ["list"], ["compare"], ["schedule"], ["calibrate"], ["doctor"], ["servers", "list"], ["snapshot", "status"],
)  # fmt: skip
"""Commands whose only result is what they print."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run one command line (sys.argv by default). Returns the exit code."""
    if not sys.platform.startswith("linux"):
        print(f"kvbench runs on Linux only (this is {sys.platform}): it needs epoll and /proc", file=sys.stderr)
        return 2
    if sys.maxsize < 1 << 32 or sys.byteorder != "little":
        print(
            "kvbench runs on 64-bit x86 and ARM only: Linux's data structures have a different layout on this"
            " processor",
            file=sys.stderr,
        )
        return 2
    from kvbench.cli.plain_text import accept_any_text
    from kvbench.streams import output_error, protect_streams

    if arguments is None:
        # Importing numpy starts a thread per core that spins for a while. kvbench does no linear algebra to use them.
        os.environ.setdefault("OPENBLAS_NUM_THREADS", "1")
    protect_streams()
    accept_any_text()
    if arguments is None and signal.getsignal(signal.SIGHUP) is signal.SIG_DFL:
        signal.signal(signal.SIGHUP, _hang_up)
    given = sys.argv[1:] if arguments is None else list(arguments)
    if any("password" in argument.lower() for argument in given):
        from kvbench.cli.process_title import mask_passwords

        mask_passwords()
    code = _dispatch(given)
    error = output_error()
    if error is None:
        return code
    print(f"kvbench: cannot write to standard output: {error.strerror}", file=sys.stderr)
    return code or (OUTPUT_LOST if _only_prints(given) else 0)


def _hang_up(_number: int, _frame: object) -> None:
    """Treat a closed terminal as one Ctrl-C, although both the shell and Linux signal it."""
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    raise KeyboardInterrupt


def _only_prints(given: list[str]) -> bool:
    return "-" in given or "--out=-" in given or any(given[: len(name)] == name for name in PRINTING_COMMANDS)


def _dispatch(given: list[str]) -> int:
    try:
        from kvbench.cli.commands import kvbench

        # What was typed goes along for the manifest.
        code = kvbench.main(args=given, obj=tuple(given), standalone_mode=False)
        return int(code or 0)
    except KeyboardInterrupt:
        print("interrupted", file=sys.stderr)
        return INTERRUPTED
    except SystemExit as ending:
        if not isinstance(ending.__context__, BrokenPipeError):
            raise
        # click takes every broken pipe for standard output and exits with 1, which for a gate means "regressed".
        from kvbench.cli.failures import explain

        return explain(ending.__context__, ["kvbench", *given])
    except Exception as error:
        from kvbench.cli.failures import explain

        return explain(error, ["kvbench", *given])
