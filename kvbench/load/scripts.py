"""Turns a recording into the arrays that the replay kernels read."""

import numpy as np
import pandas as pd

from kvbench.jit.records import Numbers, Table, new_table
from kvbench.load.plan import Operation
from kvbench.load.recording import REQUESTS, Recording, directories
from kvbench.load.replay import Row, Script
from kvbench.ops.kinds import GET, INSERT, MAKE_PARENT, RANGE


class Scripts:
    """The scripts of a replay's phases. They share the keys and their revisions."""

    def __init__(self, recording: Recording, prefix: str) -> None:
        self._recording = recording
        self._directories = directories(recording.keys)
        self._keys = pd.Index([*recording.select("watch")["key"], *recording.keys, *self._directories]).unique()
        encoded = [(prefix + key).encode() for key in self._keys]
        self.idle = Script(
            new_table(Row, 0),
            np.frombuffer(b"".join(encoded), np.uint8).copy(),
            np.cumsum([0, *map(len, encoded)]),
            np.zeros(len(encoded), np.int64),
        )
        """For opening and closing connections."""

    def parents(self) -> Script:
        """Creates the directories, one after the other."""
        rows = new_table(Row, len(self._directories))
        rows["kind"], rows["key"] = MAKE_PARENT, self._keys.get_indexer(pd.Index(self._directories))
        return self._chained(rows, np.zeros(len(rows), np.int64))

    def preload(self) -> Script:
        """Writes the keys that existed when the recording began."""
        rows = self._rows(self._recording.select("exists"))
        rows["kind"] = INSERT
        return self._chained(rows, np.arange(len(rows)))

    def requests(self, operations: tuple[Operation, ...]) -> Script:
        """Sends the recorded requests, which are counted under ``operations``."""
        requests = self._recording.requests
        rows = self._rows(requests)
        for verb, (kind, condition) in REQUESTS.items():
            matches = (requests["verb"] == verb).to_numpy()
            rows["kind"][matches], rows["condition"][matches] = kind, condition
        for position, operation in enumerate(operations):
            rows["operation"][rows["kind"] == operation.kind] = position
        is_read = np.isin(rows["kind"], (GET, RANGE))
        return self._chained(rows, np.where(is_read, ~np.arange(len(rows)), rows["key"]))

    def _rows(self, recorded: pd.DataFrame) -> Table[Row]:
        rows, keys = new_table(Row, len(recorded)), recorded["key"].cat
        rows["key"] = self._keys.get_indexer(keys.categories)[keys.codes.to_numpy()]
        rows["value_bytes"], rows["limit"] = recorded["value_bytes"].to_numpy(), recorded["limit"].to_numpy()
        return rows

    def _chained(self, rows: Table[Row], chains: Numbers) -> Script:
        """Make each row wait for the previous one that has the same number in ``chains``."""
        order = np.argsort(chains, kind="stable")
        linked = np.diff(chains[order]) == 0
        earlier, later = order[:-1][linked], order[1:][linked]
        rows["previous"] = rows["next"] = -1
        rows["previous"][later], rows["next"][earlier] = earlier, later
        return self.idle._replace(rows=rows)


def due_offsets_ns(recording: Recording, speed: float, pace_ns: int) -> Numbers:
    """When each request is due, at least ``pace_ns`` after the previous one."""
    offsets = (recording.requests["time_s"].to_numpy() * 1e9 / speed).astype(np.int64)
    paced = np.arange(len(offsets)) * pace_ns
    return np.asarray(np.maximum.accumulate(offsets - paced) + paced, np.int64)
