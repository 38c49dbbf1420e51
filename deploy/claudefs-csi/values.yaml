# Required: the metadata servers, each as HOST or HOST:PORT.
servers: []
# The driver's directory in ClaudeFS. Each Kubernetes cluster needs its own. Never change it.
root: /kubernetes
# Each ClaudeFS cluster needs its own release, with another name here.
driverName: claudefs

image: localhost/claudefs-csi:0.6
imagePullPolicy: IfNotPresent
imagePullSecrets: []

tls:
  enabled: true
  # ca.key, ca.crt and ca.crl. Only the controller mounts it.
  caSecret: claudefs-ca
  # Read-only client credentials that are confined to ROOT/index.
  nodeSecret: claudefs-node
  certificateSeconds: 7776000
# Between passes that renew certificates and remove emptied volumes.
periodSeconds: 300
# Which ReadWriteOnce and ReadWriteOncePod volumes the servers limit to one writing node. "new":
# those that are created at format level 5. "all": older and static ones too. "off": none.
fencing: new

# Existing directories, as NAME: PATH or NAME: PATH:ro. The volumeHandle is static-NAME.
# NAME has lower-case letters, digits and hyphens.
staticVolumes: {}

# An empty name omits a class.
# To change reclaimPolicy or parameters, delete the StorageClass before the upgrade. Existing volumes
# keep their settings.
storageClass:
  name: claudefs
  default: false
  reclaimPolicy: Delete
  # See claudefs-csi(8). Quote the mode, which YAML would convert from octal.
  parameters: {}
  mountOptions: []
# auto: if the cluster has the snapshot CRDs. `helm template` cannot see them, and needs true.
snapshots: auto
snapshotClass:
  name: claudefs
  deletionPolicy: Delete

# An empty image omits a sidecar.
sidecars:
  provisioner: registry.k8s.io/sig-storage/csi-provisioner:v6.4.1
  resizer: registry.k8s.io/sig-storage/csi-resizer:v2.3.1
  snapshotter: registry.k8s.io/sig-storage/csi-snapshotter:v8.7.0
# Further arguments, which override the chart's. Example: {provisioner: [--worker-threads=20]}
sidecarArgs: {}

# Liveness probes, and a readiness probe for the mounter. They need an image as new as this chart.
probes: true
metrics:
  # A headless Service for each sidecar, with the port "metrics" and prometheus.io annotations.
  enabled: false
  # The sidecars' probes use these ports too.
  ports: {provisioner: 9810, resizer: 9811, snapshotter: 9812}

controller:
  replicas: 1
  hostNetwork: false
  # The CA's key reaches the nodes that match.
  nodeSelector: {}
  # Empty: the replicas prefer different nodes.
  affinity: {}
  tolerations: []
  resources: {requests: {cpu: 10m, memory: 64Mi}}
node:
  kubeletDir: /var/lib/kubelet
  cacheDir: /var/cache/claudefs-csi
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{operator: Exists}]
  resources: {requests: {cpu: 10m, memory: 32Mi}}
mounter:
  # Set no memory limit: an OOM kill ends every mount of the node. The CPU request is the share of all
  # clients on a busy node.
  resources: {requests: {cpu: 500m, memory: 256Mi}}
