{{- define "leasehold.pkiJob" -}}
{{- $name := include "leasehold.name" . -}}
{{- $deliveries := include "leasehold.deliveries" . | fromJson -}}
{{- $own := include "leasehold.userSecrets" . | fromJsonArray -}}
{{- $issues := eq .Values.certificates.source "job" -}}
activeDeadlineSeconds: 3600
template:
  metadata: {{- include "leasehold.jobPodMetadata" (list . "pki") | nindent 4 }}
  spec:
    {{- include "leasehold.pod" . | nindent 4 }}
    serviceAccountName: {{ $name }}-pki
    restartPolicy: Never
    {{- /* The steps run in order, so all but the last are init containers. */}}
    {{ if or $issues $own }}initContainers{{ else }}containers{{ end }}:
    - {{ include "leasehold.jobContainer" (list . "revoke") | indent 6 | trim }}
      args:
      - chart
      - revoke
      - {{ quote .Release.Namespace }}
      - {{ $name }}-revoked
      {{- range include "leasehold.revoked" . | fromJsonArray }}
      - {{ quote . }}
      {{- end }}
      - --name={{ $name }}
      - --reissue={{ not $issues }}
      {{- range include "leasehold.leftOverUsers" . | fromJsonArray }}
      - {{ print "--left-over=" . | quote }}
      {{- end }}
    {{- if $issues }}
    {{- if not $own }}
    containers:
    {{- end }}
    - {{ include "leasehold.jobContainer" (list . "leasehold") | indent 6 | trim }}
      args:
      - pki
      - secrets
      - --namespace={{ .Release.Namespace }}
      - --prefix={{ $name }}
      - --revocation-secret={{ $name }}-revoked
      - --days={{ .Values.certificates.days }}
      {{- if (.Values.proxy).enabled }}
      - --service={{ $name }}-proxy
      {{- end }}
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
    {{- if $own }}
    containers:
    - {{ include "leasehold.jobContainer" (list . "deliver") | indent 6 | trim }}
      args:
      - chart
      - deliver
      - {{ quote .Release.Namespace }}
      {{- range $namespace, $secrets := set $deliveries .Release.Namespace $own }}
      {{- range $secrets }}
      - {{ $namespace }}/{{ . }}
      {{- end }}
      {{- end }}
      {{- if (.Values.proxy).enabled }}
      - --service={{ $name }}-proxy
      - {{ include "leasehold.kubeconfig" . | printf "--kubeconfig-text=%s\n" | quote }}
      {{- end }}
    {{- end }}
{{- end }}

{{/* A Job cannot be changed, so each has a new name. */}}
{{- define "leasehold.pkiJobSuffix" -}}
-pki-{{ print .Release.Revision (include "leasehold.users" .) (include "leasehold.pkiJob" .) | sha256sum | trunc 8 }}
{{- end }}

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
- {apiGroups: [""], resources: [configmaps], verbs: [get], resourceNames: [{{ $name }}]}
{{- range include "leasehold.leftOverUsers" . | fromJsonArray }}
- {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [{{ $name }}-user-{{ . }}]}
{{- end }}
- {apiGroups: [""], resources: [services], verbs: [get], resourceNames: [{{ $name }}-proxy]}
{{- if eq .Values.certificates.source "job" }}
- {apiGroups: [""], resources: [secrets], verbs: [get], resourceNames: [{{ $name }}-ca, {{ $name }}-peer-ca]}
{{- end }}
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, update]
  resourceNames:
  # Helm does not own the revocation list, so neither a rollback nor an uninstall shortens it.
  - {{ $name }}-revoked
  {{- $users := include "leasehold.users" . | fromJson }}
  {{- if eq .Values.certificates.source "job" }}
  - {{ $name }}-server
  {{- range until 9 }}
  - {{ $name }}-{{ . }}-peer
  {{- end }}
  {{- else }}
  {{- $users = omit $users "leasehold-chart" "leasehold-proxy" }}
  {{- end }}
  {{- range $user, $_ := $users }}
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
# It need not be a hook: the nodes' pods wait for their Secrets.
apiVersion: batch/v1
kind: Job
{{ include "leasehold.metadata" (list . (include "leasehold.pkiJobSuffix" .)) }}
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
