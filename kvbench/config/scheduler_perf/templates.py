"""The API objects that an operation creates, rendered from its templates. All raise ConfigError."""

from collections.abc import Iterator
from typing import Any

from kvbench.config.api_objects import Content, nested, reading, requests_of
from kvbench.config.go_template import GoTemplate
from kvbench.config.scheduler_perf import opcodes as op
from kvbench.config.scheduler_perf.benchmark import Benchmark, Operation, level_sizes
from kvbench.config.source import ConfigError
from kvbench.config.yaml_source import parse_yaml, read_text
from kvbench.sched.objects import HOSTNAME

CONTAINER = {"name": "pause", "image": "kvbench.invalid/pause"}
DEFAULT_POD = {"spec": {"containers": [{**CONTAINER, "resources": {"requests": {"cpu": "100m", "memory": "500Mi"}}}]}}
DEFAULT_ROOM = {"cpu": "4", "memory": "32Gi", "pods": "110"}
DECLARED_FEATURES = "numNodeDeclaredFeatures"
"""A parameter that no operation names: Kubernetes' test reads it in Go."""
TEXT_MAPS = ("labels", "annotations", "matchLabels", "nodeSelector")
QUANTITY_MAPS = ("requests", "limits", "capacity", "allocatable", "overhead")


class Template:
    """One manifest of an operation; without a path, an empty one. What it returns is shared and must not be changed."""

    def __init__(self, operation: Operation, path: str) -> None:
        file = operation.folder / path
        if path and not file.exists():
            raise ConfigError(f"{operation.where}: there is no template {file}")
        self._shown = str(file)
        self._template = GoTemplate(read_text(file, self._shown) if path else "{}", self._shown)
        self._values = {**operation.fields.get("templateParams", {}), "Count": operation.count}
        self._last: tuple[str | None, Content] = (None, {})

    def render(self, index: int = 0, **more: int) -> Content:
        """The object with the number ``index``."""
        text = self._template.render({**self._values, "Index": index, **more})
        if text != self._last[0]:
            content = parse_yaml(text, self._shown).values
            self._last = text, _as_api_spells(content) if content.get("kind") in ("Pod", "Node", None) else content
        return self._last[1]


def _as_api_spells(value: Any, key: str = "") -> Any:
    """Kubernetes' reader of templates accepts capitalized fields, and numbers for text; its API server does not."""
    if isinstance(value, list):
        return [str(each) if key == "values" else _as_api_spells(each) for each in value]
    if not isinstance(value, dict) or key in QUANTITY_MAPS:
        return value
    if key in TEXT_MAPS:
        return {name: str(each).lower() if isinstance(each, bool) else str(each) for name, each in value.items()}
    fields = {name[:1].lower() + name[1:]: inner for name, inner in value.items()}
    return {name: _as_api_spells(inner, name) for name, inner in fields.items()}


def with_fields(content: Content, part: str, **fields: Any) -> Content:
    """A copy with ``fields`` set in ``part``, such as "metadata"."""
    return {**content, part: nested(content, part) | fields}


def _named(content: Content, kind: str, default: str) -> Content:
    name = nested(content, "metadata", "name") or default
    return {"apiVersion": "v1", "kind": kind, **with_fields(content, "metadata", name=name)}


def nodes(operation: Operation, benchmark: Benchmark) -> Iterator[Content]:
    """The nodes of createNodes."""
    fields = operation.fields
    template = Template(operation, fields["nodeTemplatePath"])
    dealt, unique = fields["labelNodePrepareStrategy"], fields["uniqueNodeLabelStrategy"]
    values = dealt.get("labelValues") or [dealt.get("labelValue", "")]
    features = sorted(f"Feature{number + 1}" for number in range(benchmark.parameters.get(DECLARED_FEATURES, 0)))
    for number in range(operation.count):
        content = template.render(number)
        prefix = nested(content, "metadata", "generateName") or "node-"
        content = _named(content, "Node", f"{prefix}{operation.number}-{number}")
        labels = nested(content, "metadata", "labels") | {HOSTNAME: content["metadata"]["name"]}
        if dealt:
            labels[dealt["labelKey"]] = str(values[number % len(values)])
        if unique:
            labels[unique["labelKey"]] = str(number)
        status: Content = {"conditions": [{"type": "Ready", "status": "True"}], **nested(content, "status")}
        room = (status.get("capacity") or DEFAULT_ROOM) | nested(status, "allocatable")
        room |= nested(fields, "nodeAllocatableStrategy", "nodeAllocatable")
        status |= {"capacity": room, "allocatable": room, **({"declaredFeatures": features} if features else {})}
        yield with_fields(content, "metadata", labels=labels) | {"status": status}


def namespaces(operation: Operation) -> Iterator[Content]:
    """The namespaces of createNamespaces."""
    template = Template(operation, operation.fields["namespaceTemplatePath"])
    for number in range(operation.count):
        name = f"{operation.fields['prefix']}-{number}"
        yield with_fields(_named(template.render(number), "Namespace", name), "metadata", name=name)


def pods(operation: Operation) -> Iterator[Content]:
    """The pods of createPods, each with a name."""
    template = Template(operation, operation.fields["podTemplatePath"])
    for number in range(operation.count):
        yield _named(template.render(number) or DEFAULT_POD, "Pod", f"pod-{operation.number}-{number}")


def objects(operation: Operation) -> Iterator[Content]:
    """The objects of churn, or of an operation with a ``templatePath``."""
    fields = operation.fields
    if operation.opcode == op.CHURN:
        yield from (Template(operation, path).render() for path in fields["templatePaths"])
        return
    template = Template(operation, fields["templatePath"])
    if operation.opcode != op.CREATE_COMPOSITES:
        yield from map(template.render, range(operation.count))
        return
    sizes, fan_out = level_sizes(fields), fields["childrenCompositePodGroupsPerCPG"]
    for level, size in enumerate(sizes, 1):
        children = fields["childrenPodGroupsPerCPG"] if level == len(sizes) else fan_out
        for index in range(size):
            parent = {"ParentLevel": level - 1, "ParentIndex": index // fan_out} if level > 1 else {}
            yield template.render(index, Level=level, ChildrenCount=children, **parent)


def check_templates(benchmark: Benchmark) -> None:
    """Render the first object of every template, so that a broken one is reported before any server starts."""
    for operation in (each for each in benchmark.operations if each.count):
        with reading(operation.where):
            for key, path in operation.fields.items():
                if key.endswith("TemplatePath"):
                    Template(operation, path).render()
            if operation.opcode == op.CREATE_NODES:
                next(nodes(operation, benchmark))
            elif operation.opcode == op.CREATE_PODS:
                requests_of(next(pods(operation))["spec"])
            elif operation.opcode == op.CHURN or "templatePath" in operation.fields:
                found = objects(operation) if operation.opcode == op.CHURN else [next(objects(operation))]
                if not all("kind" in content for content in found):
                    raise ConfigError(f'{operation.where}: its template has no "kind"')
