"""The built-in store's machine code, made by starting a member in an empty folder."""

import os
import time
from pathlib import Path

from kvbench.jit import compile_for
from kvbench.store.log import record_format, recovery, tail
from kvbench.store.member.member_records import CommandKind
from kvbench.store.member.state import MemberState
from kvbench.store.raft import terms
from kvbench.store.server.identity import Identity, make_identity
from kvbench.store.server.loop import run
from kvbench.store.server.process import READY_POLL_S, Member, open_folder, open_listener
from kvbench.store.server.settings import MemberSettings


def rehearse(folder: Path) -> None:
    """Start a member twice: what is compiled on the way is kept for the next start.

    The second time there is a log to recover, and a snapshot.
    """
    settings = MemberSettings(str(folder / "data"), (("127.0.0.1", 0),), connections=16)
    identity = make_identity(settings.token, list(settings.addresses), 0)
    for _ in range(2):
        rehearse_start(settings, identity)


def compile_repairs(member: MemberState) -> None:
    """Compile what recovery calls only for a torn or damaged log."""
    log, buf = member.log, member.scratch
    compile_for(recovery.recover_records, (log, buf, 0, 0))
    compile_for(record_format.read_record, (log, 0, 0, 0, buf, 0, 0))
    compile_for(tail.judge, (log, 0, 0, buf, 0, 0, 0, 0))
    compile_for(tail.claims_durable, (log, 0, 0, buf, 0, 0, 0, 0))
    compile_for(terms.truncate, (member.raft, 0))


def rehearse_start(settings: MemberSettings, identity: Identity) -> None:
    """Start a member, have it write a snapshot, and end it."""
    listener, _ = open_listener(settings)
    folder = open_folder(settings, identity)
    try:
        member = Member(settings, folder, identity, listener)
        compile_for(run, member.kernels)
        compile_repairs(member.core)
        member.recover()
        member.start()
        while not member.is_ready and not member.has_ended:
            time.sleep(READY_POLL_S)
        done: list[int] = []
        is_asked = member.calls.command(CommandKind.SNAPSHOT, lambda code, values: done.append(code))
        while is_asked and not done and not member.has_ended:
            member.calls.serve()
            time.sleep(READY_POLL_S)
        member.close()
    finally:
        folder.close()
        os.close(listener)
