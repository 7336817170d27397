"""Records, arrays and codes of the consensus core.

Ongaro, Ousterhout: "In Search of an Understandable Consensus Algorithm" (2014, "the paper"); Ongaro: "Consensus:
Bridging Theory and Practice" (2014, "the thesis"). Members are positions 0 .. members - 1. Indexes count from 1;
index 0 with term 0 stands before every log.
"""

from enum import IntEnum
from typing import Annotated, NamedTuple, TypedDict

import numpy as np

from kvbench.jit import bundle
from kvbench.jit.records import Int64, Numbers, Table, dtype_of

MEMBERS_MAX = 5
NONE = -1
"""No member."""
RUNS_IN_MESSAGE = 8
"""Most runs of equal terms among the entries of one APPEND."""
INFLIGHT_MAX = 256
"""Most APPEND messages on their way to one peer."""
QUIET = 1
"""``context`` of an APPEND that only carries a commit index: it is answered only when it is rejected."""
FORCED = 1
"""``context`` of a VOTE that a leader asked for (leadership transfer): a live leader is no reason to ignore it."""


class Role(IntEnum):
    """What a member is (paper, section 5.1; PRE_CANDIDATE: thesis, section 9.6)."""

    FOLLOWER = 0
    PRE_CANDIDATE = 1
    CANDIDATE = 2
    LEADER = 3


FOLLOWER, PRE_CANDIDATE, CANDIDATE, LEADER = (int(role) for role in Role)


class Kind(IntEnum):
    """What a message is."""

    APPEND = 1
    APPEND_ANSWER = 2
    HEARTBEAT = 3
    HEARTBEAT_ANSWER = 4
    VOTE = 5
    VOTE_ANSWER = 6
    PRE_VOTE = 7
    PRE_VOTE_ANSWER = 8
    SNAPSHOT = 9
    SNAPSHOT_ANSWER = 10
    READ_INDEX = 11
    READ_INDEX_ANSWER = 12
    TIMEOUT_NOW = 13


APPEND, APPEND_ANSWER, HEARTBEAT, HEARTBEAT_ANSWER, VOTE, VOTE_ANSWER, PRE_VOTE = (int(kind) for kind in list(Kind)[:7])
PRE_VOTE_ANSWER, SNAPSHOT, SNAPSHOT_ANSWER, READ_INDEX, READ_INDEX_ANSWER, TIMEOUT_NOW = (
    int(kind) for kind in list(Kind)[7:]
)


class Progress(IntEnum):
    """How a leader sends to a peer."""

    PROBE = 0
    """Where the logs agree is not known: one APPEND, then wait for its answer (or a heartbeat's)."""
    REPLICATE = 1
    """APPENDs follow one another without waiting, as far as the windows allow."""
    SNAPSHOT = 2
    """What the peer needs is compacted: nothing is sent until the snapshot's fate is known."""


PROBING, REPLICATING, SNAPSHOTTING = (int(progress) for progress in Progress)


class Stepped(IntEnum):
    """What ``core.step`` made of a message."""

    DONE = 0
    """Nothing for the caller to do but to take the messages in ``outbox``."""
    ENTRIES = 1
    """An APPEND has entries to be stored: see ``accept_from``."""
    SNAPSHOT_WANTED = 2
    """A SNAPSHOT was announced that this member needs: receive it, then call ``core.install``."""
    IGNORED = 3
    """Old, late, or not for this role."""


DONE, ENTRIES, SNAPSHOT_WANTED, IGNORED = (int(stepped) for stepped in Stepped)


class RaftError(IntEnum):
    """Why the core refused."""

    NOT_LEADER = -2000
    """Only a leader can do this."""
    NO_LEADER = -2001
    """There is no leader to ask."""
    TRANSFERRING = -2002
    """Leadership is being handed over: no proposals meanwhile."""
    TOO_MUCH_UNCOMMITTED = -2003
    """The tail of entries that are not committed has reached its limit."""
    TOO_MANY_READS = -2004
    """As many reads wait as there are places for."""
    TOO_MANY_TERMS = -2005
    """The uncommitted log has more changes of term than there are places for."""
    COMPACTED = -2006
    """The index lies before what the log still knows."""
    UNAVAILABLE = -2007
    """The index lies behind the log's end."""
    NO_SUCH_MEMBER = -2008
    """Not the position of another member."""
    BAD_INDEX = -2009
    """The caller named an index that cannot be."""
    BAD_MESSAGE = -2010
    """Fields that no member would write. Nothing changed."""
    DIVERGED = -2011
    """A leader's log contradicts what is committed here: some disk has lost what was acknowledged. Stop this member."""
    TWO_LEADERS = -2012
    """Another member leads in this leader's own term: some disk has lost a vote. Stop this member."""


(
    NOT_LEADER,
    NO_LEADER,
    TRANSFERRING,
    TOO_MUCH_UNCOMMITTED,
    TOO_MANY_READS,
    TOO_MANY_TERMS,
    COMPACTED,
    UNAVAILABLE,
    NO_SUCH_MEMBER,
    BAD_INDEX,
    BAD_MESSAGE,
    DIVERGED,
    TWO_LEADERS,
) = (int(code) for code in RaftError)


class TermRun(TypedDict):
    """A run of entries of one term: the index of its first entry, and the term. It ends where the next run begins."""

    index: Int64
    term: Int64


TERM_RUN = dtype_of(TermRun)


class Message(TypedDict):
    """One message without its entries' bytes. Fields that a kind does not use are 0."""

    kind: Int64  # Kind
    sender: Int64
    to: Int64
    term: Int64  # the sender's; PRE_VOTE and its grant: the term that the sender would campaign in
    boot: Int64  # which start of the sender this is
    hard_state: Int64  # see ``core``: may leave when this (term, vote) is durable; 0: at once
    index: Int64  # APPEND: the entry before the first; VOTE: last entry; SNAPSHOT, answers: see handlers
    log_term: Int64  # the term of the entry at ``index``
    commit: Int64
    reject: Int64  # 1: an answer that says no
    hint_index: Int64  # rejected APPEND: the highest index at which the logs may agree
    hint_term: Int64  # its term in the log of the one that rejects
    context: Int64  # HEARTBEAT: round; READ_INDEX: the asker's; APPEND: QUIET; VOTE: FORCED
    first: Int64  # APPEND: entries first .. last come with it; none: last = first - 1
    last: Int64
    bytes: Int64  # APPEND: of its entries as far as the sender knows them
    run_count: Int64
    runs: Annotated[Table[TermRun], dtype_of(TermRun), RUNS_IN_MESSAGE]  # of first .. last; runs[0].index = first


MESSAGE = dtype_of(Message)


class Read(TypedDict):
    context: Int64  # the asker's own number
    index: Int64  # confirmed: the read may be answered when this is applied
    asker: Int64  # waiting: the member that asked
    boot: Int64  # waiting: the start in which it asked
    round: Int64  # waiting: the round of heartbeats that confirms it


READ = dtype_of(Read)


class Peer(TypedDict):
    """A member as the others see it. A leader's own place: match is what is durable here."""

    match: Int64  # highest index known to be durable there and equal to the leader's log
    next: Int64  # the next entry to send; match < next <= last_index + 1
    progress: Int64  # Progress
    active: Int64  # 1: heard of since the last check of the quorum
    paused: Int64  # PROBE: 1 when an APPEND is out; SNAPSHOT: 1 when it is all sent
    ping: Int64  # 1: send an APPEND even if there is nothing new: earlier ones may be lost
    snapshot_index: Int64  # SNAPSHOT: the index that was announced
    sent_commit: Int64  # the commit index that it will know from APPENDs sent
    round: Int64  # the highest round of heartbeats that it answered
    vote: Int64  # this campaign: 0 no answer, 1 granted, -1 refused
    boot: Int64  # its latest start that a message came from
    inflight_first: Int64  # ring ``inflight``: place of the oldest
    inflight_count: Int64
    inflight: Annotated[Numbers, np.int64, INFLIGHT_MAX]  # REPLICATE: last index of each APPEND that is not answered


PEER = dtype_of(Peer)


class RaftState(TypedDict):
    # Who I am; limits.
    member: Int64
    members: Int64
    quorum: Int64
    boot: Int64
    election_ticks: Int64
    heartbeat_ticks: Int64
    window_messages: Int64
    window_bytes: Int64
    message_bytes_max: Int64
    uncommitted_bytes_max: Int64
    # What is durable or must become so (see ``core``).
    term: Int64
    vote: Int64  # NONE, or the member voted for in ``term``
    hard_state: Int64  # counts changes of (term, vote), from 1
    behind_until: Int64  # no vote and no campaign while last_index < behind_until
    term_floor: Int64  # no vote in a term <= term_floor
    # Role.
    role: Int64
    leader: Int64  # NONE, or the leader of ``term``
    forced: Int64  # candidate: FORCED when a leader asked for this campaign
    transferee: Int64  # NONE, or the member that leadership is being handed to
    transfer_elapsed: Int64
    timeout_now_sent: Int64
    # Log: base_index <= applied <= commit <= last_index; durable_index <= last_index.
    base_index: Int64  # entries up to here are compacted
    base_term: Int64
    last_index: Int64
    durable_index: Int64
    commit: Int64
    applied: Int64
    run_count: Int64
    sized_from: Int64  # sizes of entries sized_from + 1 .. sized_to are known
    sized_to: Int64
    verified_index: Int64  # follower: the log up to here is that of the leader of ``term``
    answered_index: Int64  # follower: the highest index acknowledged in ``term``
    receiving: Int64  # index of the snapshot that is being received; 0: none
    # What the last ``step`` found in an APPEND.
    accept_from: Int64  # entries of the message to be stored: accept_from .. accept_to
    accept_to: Int64
    truncated: Int64  # 1: own entries from accept_from on are replaced
    # What waits for the caller.
    messages: Int64  # outbox[:messages]; the caller sets it to 0 when it has taken them
    read_count: Int64  # reads[:read_count] are confirmed; likewise
    wants_noop: Int64  # 1: a new leader needs a first entry of its term: call ``core.noop``
    dropped: Int64  # messages that the outbox had no room for
    # Clocks, in ticks.
    timeout_ticks: Int64  # drawn from election_ticks .. 2 * election_ticks
    election_elapsed: Int64
    gone_ticks: Int64  # not 0: the leader hung up, and so many ticks from now this member campaigns
    heartbeat_elapsed: Int64
    heartbeat_due: Int64
    rng_key: Int64
    rng_counter: Int64
    # Reads.
    pending_count: Int64  # pending[:pending_count] wait
    round_sent: Int64
    round_confirmed: Int64
    round_index: Int64  # the commit index when the latest round began


RAFT = dtype_of(RaftState)


@bundle
class Raft(NamedTuple):
    """A member's consensus state. Made by ``setup.new_raft``."""

    state: Table[RaftState]
    """One row"""
    peers: Table[Peer]
    """MEMBERS_MAX rows"""
    outbox: Table[Message]
    """n + 1 rows: what to send; the last place takes what finds no room, and is never sent"""
    runs: Table[TermRun]
    """The terms of entries base_index + 1 .. last_index"""
    sizes: Numbers
    """int64[n], n a power of two: bytes of all entries up to an index, at index modulo n"""
    reads: Table[Read]
    """Confirmed"""
    pending: Table[Read]
    """Waiting (leader)"""
