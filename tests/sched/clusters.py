"""Small clusters and pods of every kind, for hypothesis: few labels and values, so that most rules matter."""

from hypothesis import strategies as st

from kvbench.sched.objects import (
    HOSTNAME,
    NAME_FIELD,
    ZONE,
    Budget,
    HostPort,
    Node,
    Pod,
    PodTerm,
    Requirement,
    Requirements,
    Spread,
    Taint,
    Toleration,
)

GIB = 1 << 30
KEYS = ("app", "tier")
VALUES = ("a", "b")
EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
TOPOLOGIES = (ZONE, HOSTNAME, "rack")

few = st.sampled_from


def maybe(strategy: st.SearchStrategy[object], chance: int = 4) -> st.SearchStrategy[tuple[object, ...]]:
    """Empty most of the time, else one or two."""
    return st.integers(0, chance).flatmap(
        lambda drawn: st.tuples() if drawn else st.lists(strategy, min_size=1, max_size=2).map(tuple)
    )


label_sets = st.dictionaries(few(KEYS), few(VALUES)).map(lambda labels: tuple(sorted(labels.items())))
node_requirements = st.one_of(
    st.builds(Requirement, st.just(NAME_FIELD), few(("In", "NotIn")), st.tuples(few(("n0", "n2")))),
    st.builds(Requirement, few((ZONE, "disk")), few(("In", "NotIn")), st.tuples(few(("a", "b", "ssd")))),
    st.builds(Requirement, few((ZONE, "disk")), few(("Exists", "DoesNotExist"))),
    st.builds(Requirement, st.just("cores"), few(("Gt", "Lt")), st.tuples(few(("4", "8")))),
)
pod_requirements = st.one_of(
    st.builds(Requirement, few(KEYS), few(("In", "NotIn")), st.tuples(few(VALUES))),
    st.builds(Requirement, few(KEYS), few(("Exists", "DoesNotExist"))),
)
selectors: st.SearchStrategy[Requirements | None] = st.one_of(
    st.none(), st.lists(pod_requirements, max_size=2).map(tuple)
)
budgets = st.builds(
    Budget, few(("default", "other")), st.lists(pod_requirements, min_size=1, max_size=1).map(tuple), st.integers(0, 8)
)
namespaces = maybe(few(("default", "other")), 3)
terms = st.builds(PodTerm, few(TOPOLOGIES), selectors, namespaces)
weighted = st.builds(PodTerm, few(TOPOLOGIES), selectors, namespaces, few((-100, -3, 1, 50)))
spreads = st.builds(
    Spread, few(TOPOLOGIES), selectors, st.integers(1, 2), st.booleans(), st.just(1), st.booleans(), st.booleans()
)
sized_spreads = st.builds(Spread, few(TOPOLOGIES), selectors, st.integers(1, 2), st.just(True), st.integers(1, 4))
tolerations = st.one_of(
    st.builds(Toleration, few(("gpu", "old")), st.just("Equal"), few(("", "yes")), few(("", *EFFECTS))),
    st.builds(Toleration, few(("", "gpu", "node.kubernetes.io/unschedulable")), st.just("Exists")),
)
ports = st.builds(HostPort, few((80, 443)), few(("TCP", "UDP")), few(("0.0.0.0", "10.0.0.1", "10.0.0.2")))


@st.composite
def nodes(draw: st.DrawFn, most: int = 8) -> list[Node]:
    found = []
    for number in range(draw(st.integers(1, most))):
        labels = {
            ZONE: draw(few(("a", "b", "c", None))),
            HOSTNAME: draw(few((f"n{number}", f"n{number}", f"n{number}", None))),
            "rack": draw(few(("r1", "r2", None))),
            "disk": draw(few(("ssd", None))),
            "cores": draw(few(("4", "6", "16", None))),
        }
        resources = {
            "cpu": draw(few((1000, 3920, 4000, 16000))),
            "memory": draw(few((4 * GIB, 31 * GIB + 12345, 64 * GIB))),
            "nvidia.com/gpu": draw(few((0, 2))),
        }
        found.append(
            Node(
                f"n{number}",
                tuple(resources.items()),
                pods_max=draw(few((2, 110))),
                labels=tuple((key, value) for key, value in labels.items() if value is not None),
                taints=draw(maybe(st.builds(Taint, few(("gpu", "old")), few(("", "yes")), few(EFFECTS)), 3)),  # type: ignore[arg-type]
                images=tuple(sorted(draw(st.dictionaries(few(("web:1", "db:latest")), few((GIB, 700 << 20)))).items())),
                unschedulable=draw(st.integers(0, 9)) == 9,
            )
        )
    return found


requests = st.fixed_dictionaries(
    {},
    optional={
        "cpu": few((0, 100, 137, 500, 999)),
        "memory": few((0, 200 << 20, 500 << 20, 3 * GIB + 1)),
        "nvidia.com/gpu": few((0, 1)),
    },
).map(lambda found: tuple(sorted(found.items())))

pods = st.builds(
    Pod,
    requests=requests,
    namespace=few(("default", "default", "other")),
    labels=label_sets,
    priority=few((0, 0, 5, 10)),
    preempts=few((True, True, False)),
    containers=st.integers(1, 2),
    node_name=few(("", "", "", "", "", "", "", "n1", "gone")),
    node_selector=maybe(st.just(("disk", "ssd")), 9),
    affinity=st.one_of(
        st.none(),
        st.none(),
        st.lists(st.lists(node_requirements, max_size=2).map(tuple), min_size=1, max_size=2).map(tuple),
    ),
    preferences=maybe(st.tuples(st.integers(1, 100), st.lists(node_requirements, max_size=2).map(tuple))),
    tolerations=maybe(tolerations, 2),
    ports=maybe(ports, 5),
    images=maybe(few(("web:1", "db:latest")), 2),
    spreads=maybe(st.one_of(spreads, sized_spreads), 2),
    near=maybe(terms, 6),
    away=maybe(terms, 5),
    preferred=maybe(weighted, 3),
)
