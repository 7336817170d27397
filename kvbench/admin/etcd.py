"""Administrative calls of etcd and of what speaks its API, over grpcio."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import grpc

from kvbench.admin.channels import explain, log_in, open_channel, tls_credentials
from kvbench.admin.contract import AdminError, DeleteProgress, MemberStatus
from kvbench.admin.credentials import Credentials
from kvbench.tls.files import CredentialsError
from kvbench.wire.proto import messages, methods
from kvbench.wire.proto.methods import Method

DELETE_BATCH = 5_000
"""Keys per DeleteRange: larger ones stall the store, and one for all of millions of keys may not end in time."""
BEHIND_PAUSE_S = 0.1
"""Between two questions to members that have not applied everything yet."""
AUTH_CHANGED = "revision of auth store is old"
"""etcd's answer, as INVALID_ARGUMENT, to a token from before the last change of users or roles."""


class MemberContents(NamedTuple):
    """What a member holds."""

    revision: int
    """The latest that it has."""
    hash: int
    """Of all keys and values, as of a revision that all members have."""
    compacted: int


def prefix_end(prefix: bytes) -> bytes:
    """The first key beyond all that begin with ``prefix``; b"\\0" (no end) when there is none."""
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes([stem[-1] + 1]) if stem else b"\x00"


class EtcdAdmin:
    """See ``kvbench.admin.contract.Admin``. Calls go to the first address that answers."""

    def __init__(self, addresses: Sequence[str], credentials: Credentials, timeout_s: float) -> None:
        self._addresses = list(addresses)
        self._credentials = credentials
        self._timeout_s = timeout_s
        try:
            self._tls = tls_credentials(credentials)
        except CredentialsError as error:
            raise AdminError(error.what, error.remedy) from error
        self._channels: dict[str, grpc.Channel] = {}
        self._token = ""

    def _channel(self, address: str) -> grpc.Channel:
        if address not in self._channels:
            self._channels[address] = open_channel(address, self._tls)
        return self._channels[address]

    def _invoke(self, address: str, method: Method, request: Any) -> Any:
        call = self._channel(address).unary_unary(
            method.path,
            request_serializer=method.request.SerializeToString,
            response_deserializer=method.response.FromString,
        )
        metadata = (("token", self._token),) if self._token else None
        return call(request, timeout=self._timeout_s, metadata=metadata)

    def _authenticate(self, address: str) -> None:
        """Get a token; a server without authentication needs none."""
        if not self._token:
            self._token = dict(log_in(self._channel(address), self._credentials, self._timeout_s)).get("token", "")

    def _call_at(self, address: str, method: Method, request: Any) -> Any:
        """Call one member; a token that has expired, or is from before a change of users, is got anew, once."""
        self._authenticate(address)
        try:
            return self._invoke(address, method, request)
        except grpc.RpcError as error:
            stale = error.code() is grpc.StatusCode.UNAUTHENTICATED or AUTH_CHANGED in str(error.details())
            if not stale or not self._token:
                raise
        self._token = ""
        self._authenticate(address)
        return self._invoke(address, method, request)

    def log_in(self) -> str:
        """A new token for the user; "" if the server has authentication off."""
        self._token = ""
        self._at_any_member(self._authenticate, f"logging in as {self._credentials.user!r}")
        return self._token

    def _call(self, method: Method, request: Any, doing: str) -> Any:
        return self._at_any_member(lambda address: self._call_at(address, method, request), doing)

    def _at_any_member(self, call: Callable[[str], Any], doing: str) -> Any:
        last: Any = None
        for address in self._addresses:
            try:
                return call(address)
            except grpc.RpcError as error:
                last = error
                if error.code() not in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.DEADLINE_EXCEEDED):
                    break
        raise AdminError(*explain(last, self._addresses, doing, self._credentials.uses_tls)) from last

    def count_keys(self, prefix: str) -> int:
        """How many keys begin with ``prefix``."""
        key = prefix.encode()
        request = messages.RangeRequest(key=key or b"\x00", range_end=prefix_end(key), count_only=True)
        return int(self._call(methods.RANGE, request, f"counting the keys under {prefix!r}").count)

    def names_below(self, prefix: str) -> Iterator[str]:
        """Every key under ``prefix``, without the prefix, read page by page."""
        start = prefix.encode()
        request = messages.RangeRequest(key=start, range_end=prefix_end(start), limit=DELETE_BATCH, keys_only=True)
        while True:
            page = self._call(methods.RANGE, request, f"listing the keys under {prefix!r}")
            yield from (each.key.removeprefix(start).decode(errors="replace") for each in page.kvs)
            if not page.more:
                return
            request.key = page.kvs[-1].key + b"\x00"

    def prepare_prefix(self, prefix: str) -> tuple[str, ...]:
        """etcd's keys need no parents. Raises AdminError if the user may not write under the prefix."""
        if self._credentials.user or self._credentials.cert:
            # No version is below 0, so nothing is written; etcd checks the rights for both branches all the same.
            request = messages.TxnRequest()
            request.compare.add(key=prefix.encode() + b"0", result="LESS", target="VERSION", version=0)
            request.success.add().request_put.key = request.compare[0].key
            try:
                self._call(methods.TXN, request, f"writing under {prefix!r}")
            except AdminError as error:
                if "permission denied" in str(error.__cause__):
                    raise
        return ()

    def delete_prefix(self, prefix: str, progress: DeleteProgress | None = None, created: Sequence[str] = ()) -> int:
        """Delete all keys that begin with ``prefix``, DELETE_BATCH at a time. Raises ValueError for an empty prefix."""
        if not prefix:
            raise ValueError("an empty prefix would delete everything; give the prefix of kvbench's keys")
        key = prefix.encode()
        end = prefix_end(key)
        total = self.count_keys(prefix)
        deleted = 0
        doing = f"deleting the keys under {prefix!r}"
        while True:
            request = messages.RangeRequest(key=key, range_end=end, limit=DELETE_BATCH, keys_only=True)
            found = self._call(methods.RANGE, request, doing)
            if not found.kvs:
                return deleted
            first, last = found.kvs[0].key, found.kvs[-1].key
            batch = messages.DeleteRangeRequest(key=first, range_end=last + b"\x00")
            deleted += int(self._call(methods.DELETE_RANGE, batch, doing).deleted)
            if progress is not None:
                progress(deleted, max(total, deleted))

    def _statuses(self) -> tuple[dict[str, Any], Any]:
        """The status of each address that answers, and the last failure."""
        found: dict[str, Any] = {}
        failure: Any = None
        for address in self._addresses:
            try:
                found[address] = self._call_at(address, methods.STATUS, messages.StatusRequest())
            except grpc.RpcError as error:
                failure = error
        if not found:
            doing = "asking for the status"
            raise AdminError(*explain(failure, self._addresses, doing, self._credentials.uses_tls)) from failure
        return found, failure

    def _member_list(self) -> list[Any]:
        return list(self._call(methods.MEMBER_LIST, messages.MemberListRequest(), "asking for the members").members)

    def status(self) -> list[MemberStatus]:
        """Every member that answers, in the order of the addresses."""
        answers, _ = self._statuses()
        names: dict[int, str] = {}
        with suppress(AdminError):  # A learner answers nothing but its status.
            names = {member.ID: member.name for member in self._member_list()}
        return [
            MemberStatus(
                address=address,
                name=names.get(answer.header.member_id, ""),
                version=answer.version,
                is_leader=answer.header.member_id == answer.leader,
                revision=answer.header.revision,
                data_bytes=answer.dbSize,
                has_leader=bool(answer.leader),
                is_learner=answer.isLearner,
            )
            for address, answer in answers.items()
        ]

    def leader_address(self) -> str:
        """host:port of the leader: one of the addresses given if it is among them, else as it announces itself."""
        found, _ = self._statuses()
        for address, answer in found.items():
            if answer.leader and answer.header.member_id == answer.leader:
                return address
        leaders = {answer.leader for answer in found.values()} - {0}
        for member in self._member_list():
            if member.ID in leaders and member.clientURLs:
                return str(urlsplit(member.clientURLs[0]).netloc)
        raise AdminError(
            f"the members at {', '.join(self._addresses)} have no leader",
            "check that a majority of the members is up",
        )

    def raft_position(self) -> tuple[int, int]:
        """The latest term, and the highest index that any member knows to be committed."""
        answers = self._statuses()[0].values()
        return max(int(answer.raftTerm) for answer in answers), max(int(answer.raftIndex) for answer in answers)

    def move_leader(self, to: str) -> None:
        """Have the leader hand over to the member at an address, one of those given."""
        found, _ = self._statuses()
        leader = next((at for at, answer in found.items() if answer.header.member_id == answer.leader), None)
        if leader is None or to not in found:
            missing = "there is no leader to ask" if leader is None else f"{to} does not answer"
            raise AdminError(f"leadership cannot be handed over: {missing}", "check that all members are up")
        request = messages.MoveLeaderRequest(targetID=found[to].header.member_id)
        try:
            self._call_at(leader, methods.MOVE_LEADER, request)
        except grpc.RpcError as error:
            raise AdminError(*explain(error, [leader], "handing over", self._credentials.uses_tls)) from error

    def revision(self) -> int:
        """The highest revision that any member has applied."""
        return max(int(answer.header.revision) for answer in self._statuses()[0].values())

    def leases(self) -> list[int]:
        """All leases that stand."""
        answer = self._call(methods.LEASE_LEASES, messages.LeaseLeasesRequest(), "asking for the leases")
        return [int(lease.ID) for lease in answer.leases]

    def contents(self) -> dict[str, MemberContents]:
        """What each address holds, while nobody writes.

        Raises AdminError when a member does not answer, or is still behind when the time-out is over.
        """
        revisions = self._final_revisions()
        request = messages.HashKVRequest(revision=min(revisions.values()))
        doing = f"comparing the members' contents at revision {request.revision:,}"
        found: dict[str, MemberContents] = {}
        for address, revision in revisions.items():
            try:
                answer = self._call_at(address, methods.HASH_KV, request)
            except grpc.RpcError as error:
                raise AdminError(*explain(error, [address], doing, self._credentials.uses_tls)) from error
            found[address] = MemberContents(revision, int(answer.hash), int(answer.compact_revision))
        return found

    def _final_revisions(self) -> dict[str, int]:
        """The revision of each address once it has applied all that the others have.

        These can differ: a member that lost a write in a crash applies all later ones, and stays a revision behind.
        """
        deadline = time.monotonic() + self._timeout_s
        while True:
            found, failure = self._statuses()
            revisions = {address: int(answer.header.revision) for address, answer in found.items()}
            applied = {int(answer.raftAppliedIndex) for answer in found.values()}
            if len(found) == len(self._addresses) and (
                len(set(revisions.values())) == 1 or (len(applied) == 1 and 0 not in applied)
            ):
                return revisions
            if time.monotonic() > deadline:
                missing = [address for address in self._addresses if address not in found]
                doing = "comparing the members' contents"
                if missing:
                    raise AdminError(*explain(failure, missing, doing, self._credentials.uses_tls)) from failure
                said = ", ".join(f"{address} at {revision:,}" for address, revision in revisions.items())
                raise AdminError(f"{doing}: some are still behind after {self._timeout_s:g} s (revisions: {said})")
            time.sleep(BEHIND_PAUSE_S)

    def alarms(self) -> list[str]:
        """Alarms raised, as "NOSPACE at m1"."""
        answer = self._call(methods.ALARM, messages.AlarmRequest(), "asking for alarms")
        raised = [alarm for alarm in answer.alarms if alarm.alarm != messages.NONE]
        names = {member.ID: member.name for member in self._member_list()} if raised else {}
        return [
            f"{messages.AlarmType.Name(alarm.alarm)} at {names.get(alarm.memberID) or format(alarm.memberID, 'x')}"
            for alarm in raised
        ]

    def members(self) -> list[str]:
        """host:port of every member, as it announces itself."""
        return [urlsplit(url).netloc for member in self._member_list() for url in member.clientURLs[:1]]

    def close(self) -> None:
        """Close the channels."""
        for channel in self._channels.values():
            channel.close()
        self._channels.clear()
