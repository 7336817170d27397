"""The Parquet file that ``kvbench record`` writes and a replay reads (docs/record.md)."""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq

from kvbench.load.plan import Operation
from kvbench.load.replay import CURRENT, STALE, UNCONDITIONAL
from kvbench.ops.kinds import Kind

FORMAT_KEY, FORMAT = b"kvbench.recording", b"1"
DURATION_KEY = b"kvbench.duration_s"
ROWS_MAX = 10_000_000
DURATION_S_MAX = 1_000_000
VALUE_BYTES_MAX = 16 << 20
KEY_BYTES_MAX = 4096
KEY = re.compile(r"(?:[a-z0-9][a-z0-9.-]*(?:/|$))*")

REQUESTS = {
    "create": (Kind.CAS, CURRENT),
    "update": (Kind.CAS, CURRENT),
    "conflict": (Kind.CAS, STALE),
    "delete": (Kind.DELETE, CURRENT),
    "put": (Kind.PUT, UNCONDITIONAL),
    "remove": (Kind.DELETE, UNCONDITIONAL),
    "get": (Kind.GET, UNCONDITIONAL),
    "list": (Kind.RANGE, UNCONDITIONAL),
}
"""The verbs that the load loop sends, with their operation and condition."""
VERBS = (*REQUESTS, "exists", "watch", "compact")

_TEXT = pa.dictionary(pa.int32(), pa.string())
SCHEMA = pa.schema(
    {"time_s": pa.float64(), "verb": _TEXT, "resource": _TEXT, "key": _TEXT, "value_bytes": pa.int32(),
     "limit": pa.int32()}
)  # fmt: skip


@dataclass(frozen=True)
class Recording:
    """Anonymised traffic: rows of SCHEMA, sorted by time."""

    rows: pd.DataFrame
    duration_s: float

    def select(self, *verbs: str) -> pd.DataFrame:
        """The rows with these verbs."""
        return self.rows[self.rows["verb"].isin(verbs)]

    @property
    def requests(self) -> pd.DataFrame:
        """The rows that the load loop sends."""
        return self.select(*REQUESTS)

    @property
    def keys(self) -> list[str]:
        """Every key and prefix."""
        return list(self.rows["key"].unique())

    def operations(self) -> tuple[Operation, ...]:
        """The mix, with request counts as weights."""
        counts = self.requests["verb"].value_counts()
        weights = counts[counts > 0].groupby(lambda verb: REQUESTS[verb][0] if verb in REQUESTS else 0).sum()
        return tuple(Operation(kind, float(weights[kind])) for kind in Kind if weights.get(kind))

    def write(self, path: Path) -> None:
        """Raises OSError."""
        table = pa.Table.from_pandas(self.rows, SCHEMA, preserve_index=False)
        metadata = {FORMAT_KEY: FORMAT, DURATION_KEY: str(self.duration_s)}
        with path.open("wb") as file:
            pq.write_table(table.replace_schema_metadata(metadata), file, compression="zstd", write_page_checksum=True)


def read_recording(path: Path) -> Recording:
    """Read and validate a recording. Raises ValueError with the reason."""
    try:
        with path.open("rb") as file:
            parquet = pq.ParquetFile(file, page_checksum_verification=True)
            metadata = parquet.schema_arrow.metadata or {}
            if metadata.get(FORMAT_KEY, FORMAT) != FORMAT:
                raise ValueError("was written by a newer kvbench: upgrade kvbench")
            if parquet.metadata.num_rows > ROWS_MAX:
                raise ValueError(f"has more than {ROWS_MAX:,} rows")
            rows = parquet.read(use_threads=False).select(SCHEMA.names).cast(SCHEMA).to_pandas()
            recording = Recording(rows, float(metadata[DURATION_KEY]))
    except (OSError, KeyError, pa.ArrowException) as error:
        if isinstance(error, OSError) and error.strerror:
            raise ValueError(f"cannot be read ({error.strerror}): keep it next to the workload file") from None
        raise ValueError("is damaged, or was not written by `kvbench record`") from None
    if not _is_valid(recording):
        raise ValueError("has rows that `kvbench record` does not write: record again")
    return recording


def _is_valid(recording: Recording) -> bool:
    rows = recording.rows
    return bool(
        0 < recording.duration_s <= DURATION_S_MAX
        and not rows.isna().any(axis=None)
        and not recording.requests.empty
        and rows["verb"].isin(VERBS).all()
        and rows["time_s"].is_monotonic_increasing
        and rows["time_s"].between(0, recording.duration_s).all()
        and rows["value_bytes"].between(0, VALUE_BYTES_MAX).all()
        and (rows["limit"] >= 0).all()
        and all(len(key) <= KEY_BYTES_MAX and KEY.fullmatch(key) for key in recording.keys)
    )


def directories(keys: Iterable[str]) -> list[str]:
    """All ancestors of the keys, each before its children."""
    found: set[str] = set()
    for key in keys:
        while (key := key.rpartition("/")[0]) and key not in found:
            found.add(key)
    return sorted(found)
