{{- if (.Values.prometheusRule).enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "leasehold.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- merge (dict) (.Values.prometheusRule.labels | default dict) (include "leasehold.labels" . | fromYaml) | toYaml | nindent 4 }}
{{- /* A copy of docs/deploy/monitoring/rules.yaml, because a chart cannot read outside its directory. */}}
spec: {{- .Files.Get "rules.yaml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
