{{- define "leasehold.pkiJob" -}}
{{- $name := include "leasehold.name" . -}}
activeDeadlineSeconds: 3600
template:
  metadata: {{- include "leasehold.jobPodMetadata" (list . "pki") | nindent 4 }}
  spec:
    {{- include "leasehold.pod" . | nindent 4 }}
    serviceAccountName: {{ $name }}-pki
    restartPolicy: Never
    containers:
    - {{ include "leasehold.container" . | indent 6 | trim }}
      args:
      - pki
      - secrets
      - --namespace={{ .Release.Namespace }}
      - --prefix={{ $name }}
      - --days={{ .Values.certificates.days }}
      {{- range until (int .Values.replicas) }}
      - --id={{ $name }}-{{ . }}
      {{- end }}
      {{- range concat (include "leasehold.dnsNames" . | fromJsonArray) (.Values.certificates.ipAddresses | default list) }}
      - {{ print "--name=" . | quote }}
      {{- end }}
      {{- range $user, $groups := include "leasehold.users" . | fromJson }}
      - {{ printf "--user=%s=%s" $user (join "," $groups) | quote }}
      {{- end }}
{{- end }}

{{- if eq .Values.certificates.source "job" }}
{{- $name := include "leasehold.name" . }}
{{- $job := include "leasehold.pkiJob" . -}}
apiVersion: v1
kind: ServiceAccount
{{ include "leasehold.metadata" (list . "-pki") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "leasehold.metadata" (list . "-pki") }}
rules:
# RBAC cannot limit a create to names.
- {apiGroups: [""], resources: [secrets], verbs: [create]}
- {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [{{ $name }}-ca, {{ $name }}-peer-ca]}
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, update]
  resourceNames:
  - {{ $name }}-server
  {{- range until (int .Values.replicas) }}
  - {{ $name }}-{{ . }}-peer
  {{- end }}
  {{- range $user, $_ := include "leasehold.users" . | fromJson }}
  - {{ $name }}-user-{{ $user }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "leasehold.metadata" (list . "-pki") }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-pki}
subjects:
- {kind: ServiceAccount, name: {{ $name }}-pki, namespace: {{ quote .Release.Namespace }}}
---
# A Job cannot be changed, so each has a new name. It need not be a hook: the nodes' pods wait for their Secrets.
apiVersion: batch/v1
kind: Job
{{ include "leasehold.metadata" (list . (print "-pki-" (print .Release.Revision $job | sha256sum | trunc 8))) }}
spec: {{- $job | nindent 2 }}
---
apiVersion: batch/v1
kind: CronJob
{{ include "leasehold.metadata" (list . "-pki") }}
spec:
  schedule: {{ quote .Values.certificates.schedule }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      labels: {{- include "leasehold.labels" . | nindent 8 }}
    spec: {{- $job | nindent 6 }}
{{- end }}
