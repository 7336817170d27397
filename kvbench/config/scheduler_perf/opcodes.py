"""The keys of a scheduler_perf file in Kubernetes 1.36 to 1.38: of test cases, workloads and each operation."""

from collections.abc import Mapping
from typing import Any

from kvbench.config.pods_keys import FLAG, IMPORTED_PODS_MAX, LIST, TABLE, TEXT, WHOLE
from kvbench.config.table import Key, KeyTable

CREATE_NODES, CREATE_NAMESPACES = "createNodes", "createNamespaces"
CREATE_PODS, CREATE_POD_SETS, DELETE_PODS = "createPods", "createPodSets", "deletePods"
CREATE_ANY, UPDATE_ANY = "createAny", "updateAny"
CREATE_GROUPS, CREATE_COMPOSITES = "createPodGroups", "createCompositePodGroups"
CREATE_CLAIMS, ALLOCATE_CLAIMS, CREATE_DRIVER = "createResourceClaims", "allocResourceClaims", "createResourceDriver"
CHURN, BARRIER, SLEEP = "churn", "barrier", "sleep"
START, STOP = "startCollectingMetrics", "stopCollectingMetrics"
START_PROFILE, STOP_PROFILE = "startCollectingProfile", "stopCollectingProfile"
MARKERS = (START, STOP, START_PROFILE, STOP_PROFILE)
"""Operations that leave the cluster alone."""
TEXTS = "list of texts"
PARAMETERIZED = (
    "count", "countMultiplier", "duration", "steadyState", "signatureBatchSize", "maxClaimsPerNode", "rootCount",
    "childrenCompositePodGroupsPerCPG", "childrenPodGroupsPerCPG",
)  # fmt: skip
"""Fields that may also be given as ``FIELDParam: $name``."""
REQUIRED = ("prefix", "namespacePrefix", "createPodsOp", "templatePath", "templatePaths", "driverName", "depth")


def _keys(**types: str) -> KeyTable:
    defaults: Mapping[str, Any] = {TEXT: "", FLAG: False, WHOLE: 0, TEXTS: []}
    types |= {f"{name}Param": TEXT for name in types if name in PARAMETERIZED}
    return {name: Key(kind, "", defaults.get(kind, {}), "", 0, IMPORTED_PODS_MAX) for name, kind in types.items()}


CASE = _keys(
    name=TEXT, defaultPodTemplatePath=TEXT, featureGates=TABLE, schedulerConfigPath=TEXT, labels=TEXTS,
    workloadTemplate=LIST, workloads=LIST, metricsCollectorConfig=TABLE, defaultThresholdMetricSelector=TABLE,
)  # fmt: skip
WORKLOAD = _keys(
    name=TEXT, params=TABLE, labels=TEXTS, featureGates=TABLE, threshold="number", thresholdMetricSelector=TABLE
)
_COUNTED = {"opcode": TEXT, "count": WHOLE}
_TEMPLATED = {"opcode": TEXT, "namespace": TEXT, "templatePath": TEXT, "templateParams": TABLE}
OPERATIONS: Mapping[str, KeyTable] = {
    CREATE_NODES: _keys(
        **_COUNTED, nodeTemplatePath=TEXT, templateParams=TABLE, labelNodePrepareStrategy=TABLE,
        uniqueNodeLabelStrategy=TABLE, nodeAllocatableStrategy=TABLE,
    ),
    CREATE_NAMESPACES: _keys(**_COUNTED, prefix=TEXT, namespaceTemplatePath=TEXT),
    CREATE_PODS: _keys(
        **_COUNTED, countMultiplier=WHOLE, podTemplatePath=TEXT, templateParams=TABLE, namespace=TEXT,
        collectMetrics=FLAG, skipWaitToCompletion=FLAG, steadyState=FLAG, duration=TEXT, signatureBatchSize=WHOLE,
        persistentVolumeTemplatePath=TEXT, persistentVolumeClaimTemplatePath=TEXT,
    ),
    CREATE_POD_SETS: _keys(**_COUNTED, namespacePrefix=TEXT, createPodsOp=TABLE),
    DELETE_PODS: _keys(
        opcode=TEXT, namespace=TEXT, labelSelector=TABLE, deletePodsPerSecond=WHOLE, skipWaitToCompletion=FLAG
    ),
    CREATE_ANY: _keys(**_TEMPLATED, count=WHOLE),
    UPDATE_ANY: _keys(**_TEMPLATED, count=WHOLE, updatePerSecond=WHOLE, subresources=TEXTS),
    CREATE_GROUPS: _keys(**_TEMPLATED, count=WHOLE),
    CREATE_COMPOSITES: _keys(
        **_TEMPLATED, rootCount=WHOLE, depth=WHOLE, childrenCompositePodGroupsPerCPG=WHOLE,
        childrenPodGroupsPerCPG=WHOLE,
    ),
    CREATE_CLAIMS: _keys(**_TEMPLATED, count=WHOLE),
    ALLOCATE_CLAIMS: _keys(opcode=TEXT, namespace=TEXT),
    CREATE_DRIVER: _keys(opcode=TEXT, driverName=TEXT, nodes=TEXT, maxClaimsPerNode=WHOLE),
    CHURN: _keys(opcode=TEXT, mode=TEXT, number=WHOLE, intervalMilliseconds=WHOLE, namespace=TEXT, templatePaths=TEXTS),
    BARRIER: _keys(opcode=TEXT, namespaces=TEXTS, labelSelector=TABLE, stageRequirement=TEXT),
    SLEEP: _keys(opcode=TEXT, duration=TEXT),
    START: _keys(opcode=TEXT, name=TEXT, namespaces=TEXTS, labelSelector=TABLE),
    STOP: _keys(opcode=TEXT),
    START_PROFILE: _keys(opcode=TEXT, type=TEXT, filePath=TEXT),
    STOP_PROFILE: _keys(opcode=TEXT, type=TEXT),
}  # fmt: skip
CHOICES = {"mode": ("create", "recreate"), "stageRequirement": ("Scheduled", "Attempted")}
