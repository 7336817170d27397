"""Recovers times from Kubernetes' leases. etcd itself stores none."""

from bisect import bisect_right
from collections.abc import Sequence

import pandas as pd
from google.protobuf.message import DecodeError

from kvbench.record.messages import Envelope, Lease, LeaseSpec, Timestamp

PROTOBUF, ENCRYPTED = b"k8s\0", b"k8s:enc:"
NEIGHBOURS = 9
SKEW_S = 2.0


class LeaseClock:
    """Collects the ``renewTime`` of leases by their position in the sequence of writes."""

    def __init__(self) -> None:
        self._renewals: list[tuple[float, float, int]] = []
        self.is_encrypted = False

    def observe(self, position: float, key: bytes, value: bytes) -> None:
        """Take the time from a value, if it is a lease."""
        if b"/leases/" not in key:
            return
        self.is_encrypted |= value.startswith(ENCRYPTED)
        if not value.startswith(PROTOBUF):
            return
        try:
            lease = Lease.FromString(Envelope.FromString(value[len(PROTOBUF) :]).raw)
            time = Timestamp.FromString(LeaseSpec.FromString(lease.spec).renew_time)
        except DecodeError:
            return
        if time.seconds > 0:
            self._renewals.append((position, time.seconds + time.nanos / 1e9, hash(key)))

    def ticks(self) -> tuple[list[float], list[float]]:
        """Positions and their Unix times, both ascending, without the leases of holders whose clock is wrong."""
        if len(self._renewals) < 2:
            return [], []
        renewals = pd.DataFrame(sorted(set(self._renewals)), columns=["position", "time", "lease"])
        times = renewals["time"]
        deviation = (times - times.rolling(NEIGHBOURS, center=True, min_periods=1).median()).abs()
        tolerance = max(SKEW_S, NEIGHBOURS * times.sort_values().diff().median())
        renewals = renewals[deviation.groupby(renewals["lease"]).transform("median") <= tolerance]
        renewals = renewals.iloc[_longest_ascending(renewals["time"].tolist())]
        return renewals["position"].tolist(), renewals["time"].tolist()


def _longest_ascending(values: Sequence[float]) -> list[int]:
    """The indexes of a longest non-decreasing subsequence."""
    tails: list[int] = []
    previous = []
    for index, value in enumerate(values):
        length = bisect_right(tails, value, key=values.__getitem__)
        previous.append(tails[length - 1] if length else -1)
        tails[length : length + 1] = [index]
    for length in range(len(tails) - 1, 0, -1):
        tails[length - 1] = previous[tails[length]]
    return tails
