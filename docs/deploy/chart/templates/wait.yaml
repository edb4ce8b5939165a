{{- define "leasehold.waitJob" -}}
{{- $name := include "leasehold.name" . -}}
{{ include "leasehold.hookJob" . }}
activeDeadlineSeconds: 3600
template:
  metadata: {{- include "leasehold.jobPodMetadata" (list . "wait") | nindent 4 }}
  spec:
    {{- include "leasehold.pod" . | nindent 4 }}
    serviceAccountName: {{ $name }}-wait
    restartPolicy: Never
    containers:
    - {{ include "leasehold.jobContainer" (list . "leasehold") | indent 6 | trim }}
      args:
      - chart
      - wait
      - --namespace={{ .Release.Namespace }}
      - --name={{ $name }}
      - --job={{ $name }}{{ include "leasehold.pkiJobSuffix" . }}
      {{- if .Values.restore.enabled }}
      - --job={{ $name }}-restore
      {{- else }}
      - --nodes
      {{- if (.Values.proxy).enabled }}
      - --proxies
      {{- end }}
      {{- end }}
{{- end }}

{{- $name := include "leasehold.name" . }}
{{- $job := include "leasehold.waitJob" . -}}
apiVersion: v1
kind: ServiceAccount
{{ include "leasehold.metadata" (list . "-wait") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "leasehold.metadata" (list . "-wait") }}
rules:
- {apiGroups: [apps], resources: [statefulsets, daemonsets], verbs: [get], resourceNames: [{{ $name }}, {{ $name }}-proxy]}
- {apiGroups: [batch], resources: [jobs], verbs: [get]}
- {apiGroups: [""], resources: [pods], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "leasehold.metadata" (list . "-wait") }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-wait}
subjects:
- {kind: ServiceAccount, name: {{ $name }}-wait, namespace: {{ quote .Release.Namespace }}}
---
# It makes Helm report success only when a change has taken effect. `kubectl apply` cannot change a Job, so each has a new name.
apiVersion: batch/v1
kind: Job
{{ include "leasehold.metadata" (list . (print "-wait-" (sha256sum $job | trunc 8))) }}
    app.kubernetes.io/component: wait
  annotations:
    helm.sh/hook: post-install,post-upgrade,post-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed,hook-succeeded
spec: {{- $job | nindent 2 }}
