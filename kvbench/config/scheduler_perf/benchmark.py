"""``performance-config.yaml#CASE/WORKLOAD`` as a list of operations, with the workload's parameters filled in."""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from kvbench.config.file_kinds import split_name
from kvbench.config.pods_keys import FLAG, IMPORTED_PODS_MAX, TABLE, TEXT, WHOLE
from kvbench.config.scheduler_perf import opcodes as op
from kvbench.config.source import ConfigError, Document, nearest
from kvbench.config.table import Table
from kvbench.config.yaml_source import parse_yaml, read_text
from kvbench.sched.limits import NODES_MAX
from kvbench.sched.objects import Labels

DEPTH_MAX = 8
"""Levels of composite pod groups."""
POD_SETS_MAX = 10_000
_DURATION = re.compile(r"(\d+(?:\.\d+)?)(ms|s|m|h)")
_SECONDS = {"ms": 0.001, "s": 1.0, "m": 60.0, "h": 3600.0}


@dataclass(frozen=True)
class Operation:
    """One step of a benchmark."""

    opcode: str
    number: int
    """Its position, which names its namespace when nothing else does."""
    where: str
    """File and line."""
    fields: Mapping[str, Any]
    """Every field that the opcode has, checked, with defaults."""
    folder: Path
    """That template paths begin at."""
    count: int

    @property
    def namespace(self) -> str:
        """Where it puts its objects."""
        return str(self.fields.get("namespace") or f"namespace-{self.number}")

    @property
    def duration_s(self) -> float:
        """Its ``duration``, such as "1m30s"."""
        return sum(float(number) * _SECONDS[unit] for number, unit in _DURATION.findall(self.fields["duration"]))

    @property
    def interval_s(self) -> float:
        """The time between two of its actions; 0 if it is not paced."""
        if self.opcode == op.CHURN:
            return float(self.fields["intervalMilliseconds"] or 500) / 1000
        rate = self.fields.get("deletePodsPerSecond") or self.fields.get("updatePerSecond")
        return 1 / rate if rate else 0.0

    def selects(self, namespace: str, labels: Labels) -> bool:
        """Whether its namespaces and label selector cover a pod."""
        namespaces = self.fields.get("namespaces", (self.namespace,))
        wanted = self.fields.get("labelSelector", {}).items()
        return (not namespaces or namespace in namespaces) and all((key, str(value)) in labels for key, value in wanted)


@dataclass(frozen=True)
class Benchmark:
    """One workload of one test case."""

    name: str
    path: Path
    operations: tuple[Operation, ...]
    measured: range
    """Positions from the first operation that collects metrics to the last."""
    parameters: Mapping[str, Any]
    feature_gates: Mapping[str, bool]
    scheduler_config: str
    threshold: float | None
    """Pods a second, on average, that Kubernetes expects."""

    def collector(self, operation: Operation) -> Operation | None:
        """The operation that selects which pods of ``operation`` are measured; None if none are."""
        if operation.fields.get("collectMetrics"):
            return operation
        markers = [each for each in self.operations[: operation.number] if each.opcode in (op.START, op.STOP)]
        return markers[-1] if markers and markers[-1].opcode == op.START else None

    def total(self, opcode: str) -> int:
        """How many objects all operations of one kind create."""
        return sum(each.count for each in self.operations if each.opcode == opcode)


def load_benchmark(name: str, settings: Sequence[str] = ()) -> Benchmark:
    """Read ``FILE#CASE/WORKLOAD``. Raises ConfigError, which lists what a file has if nothing of it is named."""
    file, wanted = split_name(name)
    path = Path(file).expanduser()
    document = parse_yaml(read_text(path, file), file, "cases")
    found: dict[str, tuple[Table, Table]] = {}
    for case in Table(document, (), document.values).tables("cases", op.CASE):
        for workload in case.tables("workloads", op.WORKLOAD):
            found[f"{case.text('name')}/{workload.text('name')}"] = case, workload
    if not found:
        raise ConfigError(f"{file}: has no test case with workloads")
    if not wanted:
        listed = "\n  ".join(f"{file}#{each}" for each in found)
        raise ConfigError(f"{file}: choose one of its workloads:\n  {listed}")
    if wanted not in found:
        raise ConfigError(f'{file}: has no workload "{wanted}"{nearest(wanted, found)}')
    benchmark = _benchmark(path, wanted, *found[wanted], settings)
    for opcode, most in ((op.CREATE_NODES, NODES_MAX), (op.CREATE_PODS, IMPORTED_PODS_MAX)):
        if benchmark.total(opcode) > most:
            raise ConfigError(f"{name}: {opcode} adds up to {benchmark.total(opcode):,}; the limit is {most:,}")
    return benchmark


def _benchmark(path: Path, name: str, case: Table, workload: Table, settings: Sequence[str]) -> Benchmark:
    parameters = _parameters(workload, settings)
    reader = _OperationReader(path.parent, dict(parameters), case.text("defaultPodTemplatePath"))
    unrolled = (each for table in case.tables("workloadTemplate", {}) for each in reader.read(table))
    operations = tuple(replace(each, number=number) for number, each in enumerate(unrolled))
    marks = [each for each in operations if each.opcode in (op.START, op.STOP) or each.fields.get("collectMetrics")]
    if not marks:
        raise ConfigError(f"{case.document.where(case.path)}: {name} measures no pods: nothing collects metrics")
    config, threshold = case.text("schedulerConfigPath"), workload.values.get("threshold")
    if isinstance(threshold, dict):  # By topic, which is named after the folder.
        threshold = threshold.get(path.absolute().parent.name)
    selector = workload.values.get("thresholdMetricSelector") or case.values.get("defaultThresholdMetricSelector")
    is_throughput = not isinstance(selector, dict) or selector.get("name") == "SchedulingThroughput"
    return Benchmark(
        name=name,
        path=path,
        operations=operations,
        measured=range(marks[0].number, len(operations) if marks[-1].opcode == op.START else marks[-1].number + 1),
        parameters=parameters,
        feature_gates=_mapping(case, "featureGates") | _mapping(workload, "featureGates"),
        scheduler_config=str(path.parent / config) if config else "",
        threshold=float(threshold) if isinstance(threshold, int | float) and is_throughput and not settings else None,
    )


def _mapping(table: Table, key: str) -> dict[str, Any]:
    return {} if table.values.get(key) is None else dict(table.table(key, {}).values)


def _parameters(workload: Table, settings: Sequence[str]) -> dict[str, Any]:
    """The workload's params after ``--set params.NAME=VALUE``."""
    parameters = _mapping(workload, "params")
    known = [f"params.{name}" for name in parameters]
    for setting in settings:
        key = setting.partition("=")[0].strip()
        if key not in known:
            raise ConfigError(f"--set {setting}: only this workload's params can be set{nearest(key, known)}")
        Document("", {"params": parameters}).override(setting)
    return parameters


@dataclass(frozen=True)
class _OperationReader:
    """Reads operations in their order: one may define parameters for later ones."""

    folder: Path
    parameters: dict[str, Any]
    default_pod: str

    def read(self, table: Table) -> Iterator[Operation]:
        """The operation of a table; for createPodSets, one createPods for each namespace."""
        where, opcode = table.document.where(table.path), str(table.values.get("opcode", ""))
        if opcode not in op.OPERATIONS:
            raise ConfigError(f'{where}: kvbench does not support "{opcode}"{nearest(opcode, op.OPERATIONS)}')
        table = self._resolved(replace(table, keys=op.OPERATIONS[opcode]).checked())
        fields = _checked_fields(table)
        count = table.values.get("count", 1) * table.values.get("countMultiplier", 1)
        if opcode == op.CREATE_POD_SETS:
            inner = table.table("createPodsOp", {})
            (pods,) = self.read(replace(inner, values={**inner.values, "opcode": op.CREATE_PODS}))
            if count > POD_SETS_MAX:
                table.fail("count", f"is {count:,}; the limit is {POD_SETS_MAX:,}")
            for number in range(int(count)):
                yield replace(pods, fields={**pods.fields, "namespace": f"{fields['namespacePrefix']}-{number}"})
            return
        if opcode == op.CREATE_PODS:
            fields["podTemplatePath"] = fields["podTemplatePath"] or self.default_pod
        if opcode == op.CREATE_COMPOSITES:
            if not 2 <= fields["depth"] <= DEPTH_MAX or (count := sum(level_sizes(fields))) > IMPORTED_PODS_MAX:
                table.fail("depth", f"has to be 2 to {DEPTH_MAX}, with at most {IMPORTED_PODS_MAX:,} groups in all")
            self.parameters["podGroupsCount"] = level_sizes(fields)[-1] * fields["childrenPodGroupsPerCPG"]
            self.parameters["parentLevel"] = fields["depth"] - 1
        yield Operation(opcode, 0, where, fields, self.folder, int(count))

    def _resolved(self, table: Table) -> Table:
        values = {key: value for key, value in table.values.items() if value is not None}
        for key in list(values):
            if key.endswith("Param"):
                values[key.removesuffix("Param")] = self._value(table, key, "$" + table.text(key).removeprefix("$"))
            elif key == "stageRequirement":
                values[key] = self._value(table, key, values[key])
            elif key == "templateParams":
                values[key] = {name: self._value(table, key, each) for name, each in _mapping(table, key).items()}
        return replace(table, values=values)

    def _value(self, table: Table, key: str, value: Any) -> Any:
        """``value``, or what ``$name`` or ``$name|default`` stands for."""
        if not isinstance(value, str) or not value.startswith("$"):
            return value
        name, has_default, default = value[1:].partition("|")
        if name in self.parameters:
            return self.parameters[name]
        if not has_default:
            table.fail(key, f'names "{name}", which the workload\'s params lack')
        return parse_yaml(f"default: {default}", table.document.where((*table.path, key))).values["default"]


def _checked_fields(table: Table) -> dict[str, Any]:
    readers: Mapping[str, Callable[[str], Any]] = {
        TEXT: table.text, WHOLE: table.integer, FLAG: table.flag, op.TEXTS: table.texts,
        TABLE: lambda key: _mapping(table, key),
    }  # fmt: skip
    fields = {name: readers[key.type](name) for name, key in table.keys.items()}
    for name, value in fields.items():
        if name in op.REQUIRED and not value:
            table.fail(name, "is missing")
        if name in op.CHOICES and value and value not in op.CHOICES[name]:
            table.fail(name, f'cannot be "{value}"{nearest(value, op.CHOICES[name])}')
    duration = fields.get("duration", "")
    if _DURATION.sub("", duration) or (fields.get("steadyState") and not re.search("[1-9]", duration)):
        table.fail("duration", 'has to be a time such as "10s" or "1m30s"')
    return fields


def level_sizes(fields: Mapping[str, Any]) -> list[int]:
    """How many composite pod groups each level has, from the roots down."""
    children = fields["childrenCompositePodGroupsPerCPG"]
    return [fields["rootCount"] * children**level for level in range(fields["depth"] - 1)]
