"""The only words that a recorded key may contain: Kubernetes' key prefixes and built-in resource types."""

ROOTS = frozenset({"registry", "kubernetes.io"})
COMPACTION_KEY = b"compact_rev_key"
"""kube-apiserver writes it before each compaction."""

RESOURCE_TYPES = frozenset({
    "apiextensions.k8s.io/customresourcedefinitions", "apiregistration.k8s.io/apiservices",
    "certificatesigningrequests", "clusterrolebindings", "clusterroles", "clustertrustbundles", "configmaps",
    "controllerrevisions", "controllers", "cronjobs", "csidrivers", "csinodes", "csistoragecapacities", "daemonsets",
    "deployments", "deviceclasses", "endpointslices", "events", "flowschemas", "horizontalpodautoscalers", "ingress",
    "ingressclasses", "ipaddresses", "jobs", "leasecandidates", "leases", "limitranges", "masterleases", "minions",
    "mutatingadmissionpolicies", "mutatingadmissionpolicybindings", "mutatingwebhookconfigurations", "namespaces",
    "networkpolicies", "peerserverleases", "persistentvolumeclaims", "persistentvolumes", "poddisruptionbudgets",
    "pods", "podtemplates", "priorityclasses", "prioritylevelconfigurations", "ranges", "replicasets",
    "resourceclaims", "resourceclaimtemplates", "resourcequotas", "resourceslices", "rolebindings", "roles",
    "runtimeclasses", "secrets", "serviceaccounts", "servicecidrs", "services/endpoints", "services/specs",
    "statefulsets", "storageclasses", "validatingadmissionpolicies", "validatingadmissionpolicybindings",
    "validatingwebhookconfigurations", "volumeattachments", "volumeattributesclasses",
})  # fmt: skip
"""As they appear in etcd's keys."""

STORED_AS = {
    "nodes": "minions", "services": "services/specs", "endpoints": "services/endpoints", "ingresses": "ingress",
    "replicationcontrollers": "controllers",
}  # fmt: skip
"""Resources whose name in the API differs from that in the keys."""
