"""Traces of clusters that share GPUs: two CSV files of the user's, checked row by row."""

import re
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TypeVar

import numpy as np
import numpy.typing as npt

from kvbench.config.csv_source import Row, RowError, read_csv
from kvbench.config.file_kinds import is_kubernetes_file
from kvbench.config.pods_keys import IMPORTED_PODS_MAX
from kvbench.config.source import ConfigError, Document, nearest
from kvbench.config.table import Key, KeyTable, Table
from kvbench.config.workload_files import WORKLOADS_FOLDER, find_workload
from kvbench.sched.gpus import GPUS_MAX, WHOLE, GpuNode, GpuPod, Policy
from kvbench.sched.limits import NODES_MAX
from kvbench.sched.objects import HOSTNAME, Node, Pod, Requirement
from kvbench.sched.state import MEMORY_MAX

SOURCE = "github.com/hkust-adsl/kubernetes-scheduler-simulator (data/csv)"
GPU_MODEL = "nvidia.com/gpu.product"
"""The label with which NVIDIA's GPU feature discovery names a node's GPUs."""
POLICIES = tuple(policy.name.lower().replace("_", "-") for policy in Policy)
TRACE: KeyTable = {
    "folder": Key("text", "Folder that holds the two files, like `--trace FOLDER`.", ""),
    "nodes": Key("text", "Node file, with the columns `sn`, `cpu_milli`, `memory_mib`, `gpu`, `model`.",
                 "openb_node_list_all_node.csv"),
    "pods": Key("text", "Pod file, with the columns `name`, `cpu_milli`, `memory_mib`, `num_gpu`, `gpu_milli`, and"
                " optionally `gpu_spec` and `creation_time`.", "openb_pod_list_default.csv"),
    "skip_broken_rows": Key("true or false", "Skip and count invalid rows instead of failing on the first one.", False),
    "policies": Key("list of texts", "Scoring policies to compare: any of"
                    f" {', '.join(f'`{name}`' for name in POLICIES)}.", default_said="all"),
    "offline_rounds": Key("whole number", "Number of random orders that the offline packing tries. 0: no offline"
                          " packing.", 25, "", 0, 1_000_000),
    "seed": Key("whole number", "Seed for the random orders.", 1, "", 0, 1 << 31),
}  # fmt: skip
TOP: KeyTable = {
    "question": Key("text", "", ""),
    "description": Key("text", "", ""),
    "trace": Key("table", "", {}),
}
NODE_COLUMNS = ("sn", "cpu_milli", "memory_mib", "gpu", "model")
POD_COLUMNS = ("name", "cpu_milli", "memory_mib", "num_gpu", "gpu_milli")
OPTIONAL_COLUMNS = ("gpu_spec", "creation_time")
TOTAL = re.compile(r"(grand |sub)?totals?:?|sum:?", re.IGNORECASE)
OBJECT_NAME = re.compile(r"[a-z.-]+|.*[0-9].*")
"""What looks like the name of a node or a pod rather than the caption of a row."""
MIB = 1 << 20
Item = TypeVar("Item")


@dataclass(frozen=True)
class TraceWorkload:
    """What a workload says of its trace: ``TRACE``, where each key is explained."""

    name: str
    question: str
    description: str
    folder: str
    nodes: str
    pods: str
    skip_broken_rows: bool
    policies: tuple[str, ...]
    offline_rounds: int
    seed: int


@dataclass(frozen=True)
class Trace:
    """Nodes, and pods in the order of their creation."""

    nodes: tuple[GpuNode, ...]
    specs: tuple[GpuPod, ...]
    """The pods that differ."""
    spec_of: npt.NDArray[np.int64]
    """By pod, which of them it is."""
    names: tuple[str, ...]
    """By pod."""
    skipped: tuple[str, ...] = ()
    """Rows that were left out, and why."""


def is_trace(name: str) -> bool:
    """Whether a workload, by name or path, is about a trace. Raises ConfigError."""
    return not is_kubernetes_file(name) and "trace" in Document.read(find_workload(name), name).values


def load_trace_workload(name: str, settings: Sequence[str] = (), folder: str = "") -> TraceWorkload:
    """Read a workload and apply ``--set`` options and ``--trace FOLDER``. The trace is not read. Raises ConfigError."""
    if is_kubernetes_file(name):
        raise ConfigError(f"--trace {folder}: {name} has pods of its own; leave the option out")
    path = find_workload(name)
    shown = str(path) if path.parent != WORKLOADS_FOLDER else f"workloads/{path.name}"
    document = Document.read(path, shown)
    if "trace" not in document.values:
        raise ConfigError(f"--trace {folder}: {shown} has pods of its own; `kvbench schedule pods-openb` takes a trace")
    for setting in settings:
        document.override(setting)
    top = Table(document, (), document.values, TOP).checked()
    table = top.table("trace", TRACE)
    policies = tuple(dict.fromkeys(table.texts("policies"))) or POLICIES
    for policy in policies:
        if policy not in POLICIES:
            table.fail("policies", f'cannot have "{policy}"{nearest(policy, POLICIES)}')
    return TraceWorkload(
        name=path.stem,
        question=" ".join(top.text("question").split()),
        description=top.text("description").strip(),
        folder=folder or table.text("folder"),
        nodes=table.text("nodes"),
        pods=table.text("pods"),
        skip_broken_rows=table.flag("skip_broken_rows"),
        policies=policies,
        offline_rounds=table.integer("offline_rounds"),
        seed=table.integer("seed"),
    )


def read_trace(workload: TraceWorkload) -> Trace:
    """Read both files. Raises ConfigError: the file, the line, and what would do."""
    rows = Rows(workload.skip_broken_rows)
    nodes_file, pods_file = (trace_file(workload, key) for key in ("nodes", "pods"))
    nodes = rows.read(nodes_file, NODE_COLUMNS, NodeReader())
    if not nodes:
        raise ConfigError(f"{nodes_file}: has no node, so there is nowhere to place pods")
    if len(nodes) > NODES_MAX:
        raise ConfigError(f"{nodes_file}: has {len(nodes):,} nodes; the limit is {NODES_MAX:,}")
    models = sorted({value for node in nodes for key, value in node.node.labels if key == GPU_MODEL})
    pods = rows.read(pods_file, POD_COLUMNS, PodReader(models))
    if not pods:
        raise ConfigError(f"{pods_file}: has no pod, so there is nothing to place")
    if len(pods) > IMPORTED_PODS_MAX:
        raise ConfigError(f"{pods_file}: has {len(pods):,} pods; the limit is {IMPORTED_PODS_MAX:,}")
    pods.sort(key=lambda pod: pod[0])
    specs: dict[GpuPod, int] = {}
    spec_of = np.array([specs.setdefault(pod, len(specs)) for _, _, pod in pods], np.int64)
    return Trace(tuple(nodes), tuple(specs), spec_of, tuple(name for _, name, _ in pods), tuple(rows.skipped))


def trace_file(workload: TraceWorkload, key: str) -> Path:
    """One of the two files. Raises ConfigError that says what is in the folder instead."""
    if not workload.folder:
        raise ConfigError(
            f"{workload.name}: needs a trace: --trace FOLDER, with {workload.nodes} and {workload.pods} from {SOURCE}"
        )
    folder, name = Path(workload.folder).expanduser(), workload.nodes if key == "nodes" else workload.pods
    if folder.is_file():
        raise ConfigError(f"--trace {folder}: is a file; give the folder that it is in")
    if not folder.is_dir():
        raise ConfigError(f"--trace {folder}: there is no such folder")
    if not (folder / name).is_file():
        others = sorted(path.name for path in folder.iterdir() if path.suffix.lower() == ".csv")
        said = (
            f"{nearest(name, others)}; choose another file with --set trace.{key}=FILE"
            if others
            else f": the trace's files are at {SOURCE}"
        )
        raise ConfigError(f"{folder}: has no file {name}{said}")
    return folder / name


@dataclass
class Rows:
    """Reads rows, and does with broken ones as told."""

    skip: bool
    skipped: list[str] = field(default_factory=list)

    def read(self, path: Path, columns: Sequence[str], one: Callable[[Row], Item]) -> list[Item]:
        """What ``one`` makes of each row. Raises ConfigError for the first broken one, unless they are skipped."""
        found = []
        for row in read_csv(path, str(path), columns, OPTIONAL_COLUMNS):
            try:
                found.append(one(row))
            except RowError as problem:
                said = f"{path}:{row.line}: {problem}"
                if not self.skip:
                    raise ConfigError(f"{said}; --set trace.skip_broken_rows=true leaves such rows out") from None
                self.skipped.append(said)
        return found


class Names:
    """Names that may be there once."""

    def __init__(self) -> None:
        self.lines: dict[str, int] = {}
        self.sums = (0, 0)
        """CPU and memory of the rows so far."""

    def new(self, row: Row, column: str, cpu: int, memory: int) -> str:
        """The row's name. Raises RowError where it is missing or another row's, and for a row of totals."""
        name = row.text(column)
        if not name:
            raise RowError(f"{column} is empty")
        if name in self.lines:
            raise RowError(f'"{name}" also appears in line {self.lines[name]}')
        adds_up = len(self.lines) > 1 and (cpu, memory) == self.sums
        if TOTAL.fullmatch(name) or (adds_up and not OBJECT_NAME.fullmatch(name)):
            raise RowError(f'"{name}" is a row of totals: delete it')
        self.sums = (self.sums[0] + cpu, self.sums[1] + memory)
        self.lines[name] = row.line
        return name


class NodeReader:
    """Makes nodes of rows."""

    def __init__(self) -> None:
        self.names = Names()

    def __call__(self, row: Row) -> GpuNode:
        """The node that a row means. Raises RowError."""
        cpu = row.whole("cpu_milli", 1, MEMORY_MAX)
        memory = row.whole("memory_mib", 1, MEMORY_MAX // MIB) * MIB
        gpus, model = row.whole("gpu", 0, GPUS_MAX), row.text("model")
        name = self.names.new(row, "sn", cpu, memory)
        labels = {HOSTNAME: name} | ({GPU_MODEL: model} if gpus and model else {})
        return GpuNode(Node(name, (("cpu", cpu), ("memory", memory)), labels=tuple(sorted(labels.items()))), gpus)


class PodReader:
    """Makes pods of rows: when they were created, their names, and what they want."""

    def __init__(self, models: Iterable[str]) -> None:
        self.names = Names()
        self.models = tuple(models)

    def __call__(self, row: Row) -> tuple[int, str, GpuPod]:
        """The pod that a row means. Raises RowError."""
        cpu = row.whole("cpu_milli", 0, MEMORY_MAX)
        memory = row.whole("memory_mib", 0, MEMORY_MAX // MIB) * MIB
        gpus = row.whole("num_gpu", 0, GPUS_MAX)
        share = row.whole("gpu_milli", 1 if gpus else 0, WHOLE)
        created = row.whole("creation_time", 0, 1 << 62) if "creation_time" in row.values else 0
        wanted = tuple(sorted({model.strip() for model in row.values.get("gpu_spec", "").split("|")} - {""}))
        for model in wanted:
            if model not in self.models:
                raise RowError(f'gpu_spec names "{model}", which no node has{nearest(model, self.models)}')
        affinity = ((Requirement(GPU_MODEL, "In", wanted),),) if gpus and wanted else None
        pod = Pod((("cpu", cpu), ("memory", memory)), affinity=affinity)
        return created, self.names.new(row, "name", cpu, memory), GpuPod(pod, gpus, share if gpus else 0)
