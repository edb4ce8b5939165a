# See docs/operations/helm.md for how to install and operate the chart.

image:
  # No image is published: build it, and push it to your registry.
  repository: leasehold
  # Default: the chart's appVersion. May end in @sha256:DIGEST.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Prefix of all object names and node IDs. Default: the release's name, followed by -leasehold unless it contains that word.
fullnameOverride: ""
# Include that name in the selectors. Needed if a parent chart includes this chart twice. Choose before the first install: Kubernetes does
# not let an upgrade change a selector.
selectByName: false
clusterDomain: cluster.local

# Number of nodes: 3 to 9, or 1 for development.
replicas: 3
# Whether the Pods form a new, empty cluster if all their volumes are empty. With false, they wait for a restore.
bootstrap: true
# A hook that stops a helm upgrade or helm rollback that has invalid values, or follows a failed restore. If replicas is lowered, it removes
# the surplus members first, unless that would cost the quorum.
quorumCheck: true

# `leasehold proxy` on each Kubernetes node. Unmodified Kubernetes clients need it to keep their Leases when a host fails.
proxy:
  enabled: true
  # These must cover every Kubernetes node that runs such a client.
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: [{operator: Exists}]
  resources:
    requests: {cpu: 50m, memory: 48Mi}

# Additional flags of `leasehold serve`, as in serve.yaml. A change restarts the pods one by one.
config:
  # Gives the Service time to remove a terminating pod from its endpoints.
  shutdown-delay: 5s

# Users and their groups. Each gets a client certificate in the Secret NAME-user-USER. Removing a user, or one of its groups, revokes that
# user's certificates.
users:
  admin: [system:masters]
# Existing namespaces that get a user's Secret and the ConfigMap NAME-client, such as {app: [team-a]}. The chart renews the copies.
userNamespaces: {}
# RBAC manifests (Roles, ClusterRoles and their bindings) that apply to Leasehold's API (--rbac-path).
rights: []
# Certificates to revoke: a SHA-256 fingerprint, "user NAME TIME" or "user NAME". They stay revoked when they leave this list.
revoked: []

certificates:
  # job: `leasehold pki secrets` runs at each install and upgrade, and on the schedule below. cert-manager: install it first.
  # Choose before the first install.
  source: job
  schedule: "17 3 * * *"
  # Both sources renew a certificate when a third of this is left. Below 12, schedule the job more often than daily.
  days: 365
  # Additional DNS names and IP addresses at which clients reach the Service.
  dnsNames: []
  ipAddresses: []

# The Service NAME, which leads directly to the nodes.
service:
  type: ClusterIP
  port: 7443
  annotations: {}

# Kubernetes does not let an upgrade change these. In a cloud, use network SSDs, which outlive their host.
persistence:
  # The default quota is at most a fifth of this.
  size: 2Gi
  # Default: the cluster's default class.
  storageClass: ""

# A CronJob that saves backups.
backups:
  enabled: false
  # An existing volume, such as {persistentVolumeClaim: {claimName: backups}}.
  volume: {}
  schedule: "7 * * * *"
  # Backups of a cluster that was lost or replaced are never deleted.
  retain: 24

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
  # Labels that match the serviceMonitorSelector of your Prometheus.
  labels: {}
  relabelings: []
# The alert rules. They need serviceMonitor, and cover all releases that one Prometheus scrapes.
prometheusRule:
  enabled: false
  # Labels that match the ruleSelector of your Prometheus.
  labels: {}

# Store the Leases of the cluster that the pods run in. THE CLUSTER THEN CANNOT RECOVER BY ITSELF from the loss of a majority of
# the pods. Read "Join the cluster" in docs/operations/helm.md first.
join:
  # Step 1: the nodes trust kube-apiserver, and delegate authorization to it.
  enabled: false
  # Step 2: kube-apiserver forwards coordination.k8s.io to the nodes.
  apiServices: false
  leaseCandidates: true
  # Helm reads the next three from the cluster; set them yourself for `helm template`.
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
# A constraint without a labelSelector selects the nodes' pods.
topologySpreadConstraints: []
podAnnotations: {}
podLabels: {}
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# For the pods of the jobs and of the rollout. Of the nodes' podAnnotations and podLabels they get only those with the value "false" or
# "disabled", which disable a service mesh's sidecar. A job never completes while such a sidecar runs in its pod.
jobs:
  podAnnotations: {}
  podLabels: {}
  # Limits and other requests default to the nodes'. The job of a restore uses the nodes' resources instead.
  resources:
    requests: {cpu: 10m, memory: 64Mi}

# For the nodes, and up to 1,000 clients. Set no CPU limit: the others replace a leader that is throttled for half a second.
resources:
  requests: {cpu: 500m, memory: 512Mi}

# The remaining values apply to the jobs too, and priorityClassName and podSecurityContext to the proxies.
nodeSelector: {}
tolerations: []
# An existing class with a higher priority than any application's, so that the scheduler preempts no node or proxy. With
# system-cluster-critical, the kubelet does not evict them under pressure either. On GKE, that class needs a ResourceQuota.
priorityClassName: ""
# Without priorityClassName, create such classes, with which only the proxies preempt applications. That needs a cluster-wide permission.
createPriorityClass: true
# If the cluster assigns user and group IDs, set the three numbers to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
