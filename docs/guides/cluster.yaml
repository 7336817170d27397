# A small made-up cluster in the shape of `kubectl get nodes,pods -A -o yaml`, for place-pods.md.
apiVersion: v1
kind: List
items:
- &node
  kind: Node
  metadata: {name: node-1, labels: {rack: r1}}
  status: {allocatable: {cpu: "8", memory: 32Gi, pods: "110"}}
- {<<: *node, metadata: {name: node-2, labels: {rack: r1}}}
- {<<: *node, metadata: {name: node-3, labels: {rack: r2}}}
- {<<: *node, metadata: {name: node-4, labels: {rack: r2}}}
- {<<: *node, metadata: {name: node-5, labels: {rack: r3}}}
- {<<: *node, metadata: {name: node-6, labels: {rack: r3}}}
- kind: Pod
  metadata: &web
    name: web-1
    namespace: shop
    ownerReferences: [{kind: ReplicaSet, name: web, controller: true}]
  spec:
    nodeName: node-1
    containers: &web-containers [{name: web, resources: {requests: {cpu: "2", memory: 4Gi}}}]
- {kind: Pod, metadata: {<<: *web, name: web-2}, spec: {nodeName: node-2, containers: *web-containers}}
- {kind: Pod, metadata: {<<: *web, name: web-3}, spec: {nodeName: node-3, containers: *web-containers}}
- {kind: Pod, metadata: {<<: *web, name: web-4}, spec: {nodeName: node-4, containers: *web-containers}}
- {kind: Pod, metadata: {<<: *web, name: web-5}, spec: {nodeName: node-5, containers: *web-containers}}
- {kind: Pod, metadata: {<<: *web, name: web-6}, spec: {nodeName: node-6, containers: *web-containers}}
- kind: Pod
  metadata: &index
    name: index-1
    namespace: shop
    ownerReferences: [{kind: Job, name: index, controller: true}]
  spec:
    nodeName: node-1
    containers: &index-containers [{name: index, resources: {requests: {cpu: "5", memory: 16Gi}}}]
- {kind: Pod, metadata: {<<: *index, name: index-2}, spec: {nodeName: node-3, containers: *index-containers}}
- {kind: Pod, metadata: {<<: *index, name: index-3}, spec: {nodeName: node-5, containers: *index-containers}}
