# The values that the defaults leave empty, except those of restore and join.
image: {repository: registry.example.org/leasehold, tag: "1"}
imagePullSecrets: [{name: registry}]
fullnameOverride: a-name-as-long-as-the-chart-lets-it-be-x
replicas: 9
bootstrap: false
users: {"123": [], admin: null}
certificates: {dnsNames: ["*.example.org"], ipAddresses: ["2001:db8::1"]}
service: {type: LoadBalancer, port: 443, annotations: {internal: "true"}}
persistence: {storageClass: fast}
serviceMonitor: {enabled: true, labels: {release: prometheus}, relabelings: [{targetLabel: cluster, replacement: east}]}
antiAffinity: {required: false}
nodeAffinity:
  requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: ssd, operator: Exists}]}]}
topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway}]
podAnnotations: {owner: "7"}
podLabels: {team: sre, app.kubernetes.io/name: other}
extraEnv: [{name: GOMEMLIMIT, value: 1GiB}]
extraVolumes: [{name: backups, persistentVolumeClaim: {claimName: backups}}]
extraVolumeMounts: [{name: backups, mountPath: /backups}]
nodeSelector: {kubernetes.io/os: linux}
tolerations: [{key: dedicated, operator: Exists}]
priorityClassName: system-cluster-critical
podSecurityContext: {runAsUser: null, runAsGroup: null, fsGroup: null}
userNamespaces: {"123": ["456", team]}
backups: {enabled: true, volume: {persistentVolumeClaim: {claimName: backups}}}
prometheusRule: {enabled: true, labels: {release: prometheus}}
revoked: [user ann, 'user "Ann Lee" 2026-01-31T12:00:00+01:00']
