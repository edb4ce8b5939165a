{{/* What the pods of nodes and jobs share. The variables of a Service named leasehold-* would look like flags. */}}
{{- define "leasehold.pod" -}}
enableServiceLinks: false
securityContext: {{- toYaml (.Values.podSecurityContext | default dict) | nindent 2 }}
{{- range $field, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- with .Values.priorityClassName | default (include "leasehold.ownPriorityClass" .) }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* The name of a class that the chart creates, if it does. OfProxies in the context selects that of the proxies. */}}
{{- define "leasehold.ownPriorityClass" -}}
{{- if and .Values.createPriorityClass (not .Values.priorityClassName) -}}
leasehold.{{ .Release.Namespace }}.{{ include "leasehold.name" . }}{{ if .OfProxies }}.proxy{{ end }}
{{- end -}}
{{- end }}

{{/* What other templates need to know about the running Pods of the nodes, in JSON. */}}
{{- define "leasehold.nodePods" -}}
{{- $found := list -}}
{{- range until 9 -}}
{{- with lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" (include "leasehold.name" $) .) -}}
{{- $found = append $found (dict "ownsConfig" (dig "metadata" "annotations" "leasehold/config" "" . | empty | not) "priority" (dig "spec" "priority" 0 .)) -}}
{{- end -}}
{{- end -}}
{{- toJson $found -}}
{{- end }}

{{/* The part of a Job's spec that makes it a hook: it fails at once, unless a drain has stopped its Pod. */}}
{{- define "leasehold.hookJob" -}}
backoffLimit: 0
podFailurePolicy:
  rules:
  - {action: Ignore, onPodConditions: [{type: DisruptionTarget, status: "True"}]}
ttlSecondsAfterFinished: 3600
{{- end }}

{{/*
Takes labels or annotations of the nodes' pods, and keeps those that turn something off. Any other could give a job a proxy that never
ends, or put it behind a Service or under a NetworkPolicy that is meant for the nodes.
*/}}
{{- define "leasehold.optOuts" -}}
{{- $kept := dict -}}
{{- range $key, $value := . | default dict }}
{{- if has $value (list "false" "disabled") }}{{ $_ := set $kept $key $value }}{{ end }}
{{- end }}
{{- toJson $kept -}}
{{- end }}

{{/* Takes the context and the component. The chart's labels win, so that no selector of the nodes matches. */}}
{{- define "leasehold.jobPodMetadata" -}}
{{- $values := (first .).Values -}}
{{- $jobs := $values.jobs | default dict -}}
{{- $own := set (include "leasehold.labels" (first .) | fromYaml) "app.kubernetes.io/component" (last .) -}}
labels: {{- mergeOverwrite (include "leasehold.optOuts" $values.podLabels | fromJson) ($jobs.podLabels | default dict) $own | toYaml | nindent 2 }}
{{- with mergeOverwrite (include "leasehold.optOuts" $values.podAnnotations | fromJson) ($jobs.podAnnotations | default dict) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "leasehold.container" -}}
name: leasehold
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
resources: {{- toYaml (.Values.resources | default dict) | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Takes the context and the container's name. The nodes' limits and other requests apply by default, because a quota may require them. */}}
{{- define "leasehold.jobContainer" -}}
{{- $values := (first .).Values -}}
{{- $resources := merge (deepCopy (($values.jobs).resources | default dict)) (dict "requests" (dict "cpu" "10m" "memory" "64Mi")) ($values.resources | default dict) -}}
{{ set (set (include "leasehold.container" (first .) | fromYaml) "resources" $resources) "name" (last .) | toYaml }}
{{- end }}

{{- define "leasehold.claim" -}}
accessModes: [ReadWriteOnce]
resources:
  requests: {storage: {{ .Values.persistence.size }}}
{{- with .Values.persistence.storageClass }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* The kubeconfig of the chart's own administrator. */}}
{{- define "leasehold.adminVolume" -}}
{{- $name := include "leasehold.name" . -}}
{name: leasehold-admin, projected: {defaultMode: 288, sources: [{configMap: {name: {{ $name }}-client}}, {secret: {name: {{ $name }}-user-leasehold-chart}}]}}
{{- end }}

{{- define "leasehold.adminMount" -}}
{name: leasehold-admin, mountPath: /etc/leasehold-admin, readOnly: true}
{{- end }}

{{- define "leasehold.adminEnv" -}}
{name: KUBECONFIG, value: /etc/leasehold-admin/kubeconfig}
{{- end }}
