"""The parts of a pod's manifest that say where it may run, with Kubernetes' own names. All raise ConfigError."""

from collections.abc import Sequence

from kvbench.config import pods_keys as keys
from kvbench.config.source import nearest
from kvbench.config.table import Table
from kvbench.sched.matching import all_hold
from kvbench.sched.objects import (
    NAME_FIELD,
    HostPort,
    Labels,
    PodTerm,
    Requirement,
    Requirements,
    Spread,
    Taint,
    Toleration,
)

EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
LABEL_OPERATORS = ("In", "NotIn", "Exists", "DoesNotExist")
NODE_OPERATORS = (*LABEL_OPERATORS, "Gt", "Lt")


def one_of(table: Table, key: str, names: Sequence[str]) -> str:
    """One of some names, in any letter case."""
    value = table.text(key)
    found = next((name for name in names if name.lower() == value.strip().lower()), None)
    if found is None:
        table.fail(key, f'cannot be "{value}"{nearest(value, names)}')
    return found


def texts(table: Table, key: str) -> tuple[str, ...]:
    """A list of texts; one alone is a list of one, and numbers count as text."""
    value = table.values.get(key, [])
    items = value if isinstance(value, list) else [value]
    if not all(isinstance(item, str | int) and not isinstance(item, bool) for item in items):
        table.fail(key, "has to be a list of strings")
    return tuple(map(str, items))


def labels(table: Table, key: str) -> Labels:
    """A table of labels and their values."""
    inner = table.table(key, {})
    for name, value in inner.values.items():
        if not isinstance(value, str | int) or isinstance(value, bool):
            inner.fail(name, f'has to be text, such as "{name}" = "a"')
    return tuple(sorted((name, str(value)) for name, value in inner.values.items()))


def taint(table: Table) -> Taint:
    """A node's taint."""
    return Taint(table.text("key"), table.text("value"), one_of(table, "effect", EFFECTS))


def toleration(table: Table) -> Toleration:
    """A pod's toleration."""
    operator = one_of(table, "operator", ("Equal", "Exists"))
    if not table.text("key") and operator != "Exists":
        table.fail("operator", 'has to be "Exists" where no key is named')
    if operator == "Exists" and table.text("value"):
        table.fail("value", 'does not apply to the operator "Exists"')
    return Toleration(table.text("key"), operator, table.text("value"), one_of(table, "effect", ("", *EFFECTS)))


def host_port(table: Table) -> HostPort:
    """A port of the node."""
    protocol = one_of(table, "protocol", ("TCP", "UDP", "SCTP"))
    return HostPort(table.integer("hostPort"), protocol, table.text("hostIP") or "0.0.0.0")


def expressions(table: Table, key: str, operators: Sequence[str], field: str = "") -> Requirements:
    """matchExpressions, or with ``field`` matchFields, of which Kubernetes knows one."""
    found = []
    for each in table.tables(key, keys.EXPRESSION):
        operator, values = one_of(each, "operator", operators), texts(each, "values")
        if operator in ("Exists", "DoesNotExist") and values:
            each.fail("values", f'do not apply to the operator "{operator}"')
        if operator in ("In", "NotIn") and not values:
            each.fail("values", f'are missing: the operator "{operator}" compares with them')
        if operator in ("Gt", "Lt") and not (len(values) == 1 and values[0].lstrip("-").isdigit()):
            each.fail("values", f'have to be one whole number with the operator "{operator}"')
        if field and each.text("key") != "metadata.name":
            each.fail("key", f'cannot be "{each.text("key")}": the only field is "metadata.name"')
        found.append(Requirement(field or each.text("key"), operator, values))
    return tuple(found)


def check_possible(table: Table, key: str, requirements: Requirements) -> None:
    """Refuse requirements of which no label can meet all."""
    for name in {each.key for each in requirements}:
        same = [each for each in requirements if each.key == name]
        allowed = [set(each.values) for each in same if each.operator == "In"]
        never = {value for each in same if each.operator == "NotIn" for value in each.values}
        absent = any(each.operator == "DoesNotExist" for each in same)
        present = any(each.operator in ("In", "Exists", "Gt", "Lt") for each in same)
        if (allowed and not set.intersection(*allowed) - never) or (absent and present):
            shown = "the node's name" if name == NAME_FIELD else f'the label "{name}"'
            table.fail(key, f"contradicts itself: {shown} cannot meet all its requirements")


def namespaces(table: Table) -> dict[str, dict[str, str]]:
    """The labels of all namespaces of a workload: those that it describes, and those that its pods are in."""
    values = table.document.values
    names = {str(pods.get("namespace", "default")) for pods in values.get("pods", ())}
    found: dict[str, dict[str, str]] = {name: {} for name in names}
    for each in values.get("namespaces", ()):
        found[str(each.get("name"))] = {name: str(value) for name, value in each.get("labels", {}).items()}
    return {name: {**labels, "kubernetes.io/metadata.name": name} for name, labels in found.items()}


def requirements(table: Table, key: str) -> Requirements:
    """matchLabels and matchExpressions of a selector."""
    inner = table.table(key, keys.SELECTOR)
    named = [Requirement(name, "In", (value,)) for name, value in labels(inner, "matchLabels")]
    return (*named, *expressions(inner, "matchExpressions", LABEL_OPERATORS))


def selector(table: Table, own: Labels) -> Requirements | None:
    """labelSelector with the values that matchLabelKeys take from the pod's ``own`` labels; None when there is none."""
    if "labelSelector" not in table.values:
        return None
    taken = [
        Requirement(name, "In", (dict(own)[name],)) for name in texts(table, "matchLabelKeys") if name in dict(own)
    ]
    found = (*requirements(table, "labelSelector"), *taken)
    check_possible(table, "labelSelector", found)
    return found


def spread(table: Table, own: Labels) -> Spread:
    """A topology spread constraint of a pod with ``own`` labels."""
    required = one_of(table, "whenUnsatisfiable", ("DoNotSchedule", "ScheduleAnyway")) == "DoNotSchedule"
    if "minDomains" in table.values and not required:
        table.fail("minDomains", 'requires whenUnsatisfiable = "DoNotSchedule"')
    return Spread(
        table.text("topologyKey"),
        selector(table, own),
        table.integer("maxSkew"),
        required,
        table.integer("minDomains"),
        honors_affinity=one_of(table, "nodeAffinityPolicy", ("Honor", "Ignore")) == "Honor",
        honors_taints=one_of(table, "nodeTaintsPolicy", ("Honor", "Ignore")) == "Honor",
    )


def node_term(table: Table, key: str) -> Requirements:
    """One term of node affinity."""
    fields = expressions(table, "matchFields", ("In", "NotIn"), NAME_FIELD)
    found = (*fields, *expressions(table, "matchExpressions", NODE_OPERATORS))
    check_possible(table, key, found)
    return found


def node_affinity(table: Table) -> tuple[tuple[Requirements, ...] | None, tuple[tuple[int, Requirements], ...]]:
    """Required terms, None where there are none, and preferred ones with their weights."""
    required = None
    if keys.REQUIRED in table.values:
        terms = table.table(keys.REQUIRED, keys.NODE_TERMS)
        required = tuple(
            node_term(term, "matchExpressions") for term in terms.tables("nodeSelectorTerms", keys.NODE_TERM)
        )
        if not required:
            terms.fail("nodeSelectorTerms", "are missing, so no node could ever match")
    preferred = tuple(
        (each.integer("weight"), node_term(each.table("preference", keys.NODE_TERM), "matchExpressions"))
        for each in table.tables(keys.PREFERRED, keys.PREFERRED_NODE)
    )
    return required, preferred


def pod_affinity(table: Table, own: Labels, sign: int) -> tuple[tuple[PodTerm, ...], tuple[PodTerm, ...]]:
    """Required and preferred terms of podAffinity (``sign`` 1) or podAntiAffinity (-1)."""
    required = tuple(pod_term(each, own, 0) for each in table.tables(keys.REQUIRED, keys.POD_TERM))
    preferred = tuple(
        pod_term(each.table("podAffinityTerm", keys.POD_TERM), own, sign * each.integer("weight"))
        for each in table.tables(keys.PREFERRED, keys.PREFERRED_POD)
    )
    return required, preferred


def pod_term(table: Table, own: Labels, weight: int) -> PodTerm:
    """One term of a pod with ``own`` labels. A namespaceSelector becomes the names of those that it selects."""
    named, selected = texts(table, "namespaces"), selector(table, own)
    if "namespaceSelector" in table.values:
        wanted = requirements(table, "namespaceSelector")
        chosen = {name for name, known in namespaces(table).items() if all_hold(wanted, known)}
        named = tuple(sorted({*named, *chosen}))
        if not named:
            # No name at all would mean the pod's own namespace.
            selected = None
    return PodTerm(table.text("topologyKey"), selected, named, weight)
