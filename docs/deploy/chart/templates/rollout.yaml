{{- if not .Values.restore.enabled }}
{{- $name := include "leasehold.name" . }}
{{- $component := print "rollout-" $name -}}
apiVersion: v1
kind: ServiceAccount
{{ include "leasehold.metadata" (list . "-rollout") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "leasehold.metadata" (list . "-rollout") }}
{{- $pods := list }}
{{- range until 9 }}{{ $pods = append $pods (printf "%s-%d" $name .) }}{{ end }}
rules:
- {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [{{ $name }}]}
- {apiGroups: [""], resources: [pods], verbs: [list]}
- {apiGroups: [""], resources: [pods/eviction], verbs: [create], resourceNames: {{ toJson $pods }}}
# For Pods that cannot become ready. The disruption budget would keep them until they do.
- {apiGroups: [""], resources: [pods], verbs: [delete], resourceNames: {{ toJson $pods }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "leasehold.metadata" (list . "-rollout") }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-rollout}
subjects:
- {kind: ServiceAccount, name: {{ $name }}-rollout, namespace: {{ quote .Release.Namespace }}}
---
# It replaces the nodes' outdated Pods, and is ready while all are updated and ready. Helm's --wait would wait neither for a Job, nor for
# the StatefulSet.
apiVersion: apps/v1
kind: Deployment
{{ include "leasehold.metadata" (list . "-rollout") }}
spec:
  replicas: 1
  revisionHistoryLimit: 1
  progressDeadlineSeconds: 1200
  # With maxUnavailable, Helm 3 would not wait. With Recreate, a Pod on a host that is down would block its successor.
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {{- set (include "leasehold.selector" . | fromYaml) "app.kubernetes.io/component" $component | toYaml | nindent 6 }}
  template:
    metadata: {{- include "leasehold.jobPodMetadata" (list . $component) | nindent 6 }}
    spec:
      {{- include "leasehold.pod" . | nindent 6 }}
      serviceAccountName: {{ $name }}-rollout
      containers:
      - {{ include "leasehold.jobContainer" (list . "leasehold") | indent 8 | trim }}
        args:
        - chart
        - rollout
        - --namespace={{ .Release.Namespace }}
        - --name={{ $name }}
        - --checksum={{ include "leasehold.nodeSetChecksum" . }}
        ports:
        - {name: health, containerPort: 7494}
        readinessProbe:
          httpGet: {path: /readyz, port: health}
          periodSeconds: 2
          failureThreshold: 1
{{- end }}
