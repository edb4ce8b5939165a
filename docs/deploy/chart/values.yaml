# docs/operations/helm.md has the procedures.

image:
  # No image is published: build it, and push it to your registry.
  repository: leasehold
  # Default: the chart's appVersion. May end in @sha256:DIGEST.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Beginning of all objects' names, and of the nodes' IDs. Default: the release's name, with -leasehold unless it has that word.
fullnameOverride: ""
# Put that name into the selectors. A parent chart that has this chart twice needs it. Choose before the first install: Kubernetes does
# not let an upgrade change a selector.
selectByName: false
clusterDomain: cluster.local

# Number of nodes, 3 to 9. Before you lower it, remove the members with `leasehold cluster remove`.
replicas: 3
# Whether the first three pods form a new cluster if their volumes are empty. With false, every pod with an empty volume joins the others.
bootstrap: true

# Further flags of `leasehold serve`, as in serve.yaml. A change restarts the pods one by one.
config:
  # Time for the Service to drop a pod that stops.
  shutdown-delay: 5s

# Users and their groups. Each gets a client certificate in the Secret NAME-user-USER.
users:
  admin: [system:masters]
# Roles, ClusterRoles and bindings that hold within Leasehold (--rbac-path).
rights: []

certificates:
  # job: `leasehold pki secrets` runs at each install and upgrade, and by the schedule. cert-manager: it must be installed.
  # Choose before the first install.
  source: job
  schedule: "17 3 * * *"
  # Both sources renew a certificate when a third of this is left. Below 93, lower the thresholds of the alerts on certificates too.
  days: 365
  # Further DNS names and IP addresses at which clients reach the Service.
  dnsNames: []
  ipAddresses: []

service:
  type: ClusterIP
  port: 7443
  annotations: {}

# Kubernetes does not let an upgrade change these. Every write waits for a sync of the volume, so prefer local SSDs.
persistence:
  # The default quota is at most a fifth of this.
  size: 2Gi
  # Default: the cluster's default class.
  storageClass: ""

# Instead of starting the nodes, fill the first one's new volume from a backup.
restore:
  enabled: false
  # The volume with the backup, such as {secret: {secretName: backup}} or {persistentVolumeClaim: {claimName: backups}}.
  volume: {}
  file: leases.backup

# Needs the Prometheus Operator. Adds the user prometheus.
serviceMonitor:
  enabled: false
  interval: 30s
  # What the serviceMonitorSelector of your Prometheus asks for.
  labels: {}
  relabelings: []

# Store the Leases of the cluster that the pods run in. THE CLUSTER THEN CANNOT RECOVER BY ITSELF from the loss of a majority of
# the pods. Read "Join the cluster" in docs/operations/helm.md first.
join:
  # Step 1: the nodes trust kube-apiserver, and ask it about rights.
  enabled: false
  # Step 2: kube-apiserver forwards coordination.k8s.io to the nodes.
  apiServices: false
  leaseCandidates: true
  # Helm reads the next three from the cluster; `helm template` needs them given.
  # kube-apiserver's --requestheader-client-ca-file (PEM) and --requestheader-allowed-names:
  frontProxyCA: ""
  frontProxyNames: []
  # ca.crt of the Secret NAME-server (PEM):
  caBundle: ""

antiAffinity:
  # With false, pods may share a host, whose failure can then stop the cluster.
  required: true
  topologyKey: kubernetes.io/hostname
nodeAffinity: {}
# One without a labelSelector gets that of the nodes' pods.
topologySpreadConstraints: []
podAnnotations: {}
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# For the jobs' pods. Of the nodes' podAnnotations and podLabels they get only those with the value "false" or "disabled", which keep a
# mesh's proxy out. A job does not end while one runs in its pod.
jobs:
  podAnnotations: {}
  podLabels: {}

# The rest holds for the jobs too.
nodeSelector: {}
tolerations: []
priorityClassName: ""
# Set no CPU limit: the others replace a leader that is throttled for half a second.
resources:
  requests: {cpu: 250m, memory: 256Mi}
# Where the cluster assigns IDs, set the three numbers to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
