{{- define "leasehold.pkiJob" -}}
{{- $name := include "leasehold.name" . -}}
{{- $deliveries := include "leasehold.deliveries" . | fromJson -}}
{{- $issues := eq .Values.certificates.source "job" -}}
activeDeadlineSeconds: 3600
template:
  metadata: {{- include "leasehold.jobPodMetadata" (list . "pki") | nindent 4 }}
  spec:
    {{- include "leasehold.pod" . | nindent 4 }}
    serviceAccountName: {{ $name }}-pki
    restartPolicy: Never
    {{- /* The steps run in order, so all but the last are init containers. */}}
    {{ if or $issues $deliveries }}initContainers{{ else }}containers{{ end }}:
    - {{ set (include "leasehold.container" . | fromYaml) "name" "revoke" | toYaml | indent 6 | trim }}
      args: {{ concat (list "chart" "revoke" .Release.Namespace (print $name "-revoked")) (include "leasehold.revoked" . | fromJsonArray) | toJson }}
    {{- if $issues }}
    {{- if not $deliveries }}
    containers:
    {{- end }}
    - {{ include "leasehold.container" . | indent 6 | trim }}
      args:
      - pki
      - secrets
      - --namespace={{ .Release.Namespace }}
      - --prefix={{ $name }}
      - --revocation-secret={{ $name }}-revoked
      - --days={{ .Values.certificates.days }}
      {{- range until 9 }}
      - --id={{ $name }}-{{ . }}
      {{- end }}
      {{- range concat (include "leasehold.dnsNames" . | fromJsonArray) (.Values.certificates.ipAddresses | default list) }}
      - {{ print "--name=" . | quote }}
      {{- end }}
      {{- range $user, $groups := include "leasehold.users" . | fromJson }}
      - {{ printf "--user=%s=%s" $user (join "," $groups) | quote }}
      {{- end }}
    {{- end }}
    {{- if $deliveries }}
    containers:
    - {{ set (include "leasehold.container" . | fromYaml) "name" "deliver" | toYaml | indent 6 | trim }}
      args:
      - chart
      - deliver
      - {{ quote .Release.Namespace }}
      {{- range $namespace, $secrets := $deliveries }}
      {{- range $secrets }}
      - {{ $namespace }}/{{ . }}
      {{- end }}
      {{- end }}
    {{- end }}
{{- end }}

{{- $deliveries := include "leasehold.deliveries" . | fromJson }}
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
# Helm does not own the revocation list, so neither a rollback nor an uninstall shortens it.
- {apiGroups: [""], resources: [secrets], verbs: [get, update], resourceNames: [{{ $name }}-revoked]}
{{- if ne .Values.certificates.source "job" }}
{{- range $deliveries }}
- {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: {{ toJson . }}}
{{- end }}
{{- else }}
- {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [{{ $name }}-ca, {{ $name }}-peer-ca]}
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, update]
  resourceNames:
  - {{ $name }}-server
  {{- range until 9 }}
  - {{ $name }}-{{ . }}-peer
  {{- end }}
  {{- range $user, $_ := include "leasehold.users" . | fromJson }}
  - {{ $name }}-user-{{ $user }}
  {{- end }}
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
