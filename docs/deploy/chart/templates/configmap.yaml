{{/* Takes the context and the ordinal. */}}
{{- define "leasehold.nodeFile" -}}
{{- $top := first . -}}
{{- $i := last . -}}
{{- $name := include "leasehold.name" $top -}}
id: {{ $name }}-{{ $i }}
{{- /* For `leasehold recover --config`. */}}
{{- pick (include "leasehold.flags" $top | replace "$(LEASEHOLD_ID)" (printf "%s-%d" $name $i) | fromYaml) "peer-cert-file" "peer-key-file" "peer-ca-file" "initial-cluster" | toYaml | nindent 0 }}
{{- if or $i (not $top.Values.bootstrap) }}
join:
{{- range without (until (int (max 3 $top.Values.replicas))) $i }}
- {{ $name }}-{{ . }}.{{ include "leasehold.podDomain" $top }}:7543
{{- end }}
{{- end }}
{{- end }}

{{/* The files that the flags name. The hook gets them too. */}}
{{- define "leasehold.files" -}}
{{- /* Also without rights, because outdated Pods may still read it. */}}
rights.yaml: | {{- dict "apiVersion" "v1" "kind" "List" "items" (.Values.rights | default list) | toYaml | nindent 4 }}
{{- if .Values.join.enabled }}
front-proxy-ca.crt: {{ (include "leasehold.frontProxy" . | fromJson).ca | quote }}
cluster.kubeconfig: |
  apiVersion: v1
  kind: Config
  current-context: cluster
  contexts:
  - {name: cluster, context: {cluster: cluster, user: pod}}
  clusters:
  - name: cluster
    cluster:
      server: https://kubernetes.default.svc
      certificate-authority: /var/run/secrets/kubernetes.io/serviceaccount/ca.crt
  users:
  - {name: pod, user: {tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token}}
{{- end }}
{{- end }}

{{- $name := include "leasehold.name" . }}
{{- $config := .Values.config | default dict }}
{{- range concat (include "leasehold.flags" . | fromYaml | keys) (list "id" "data-dir" "join" "pod-uid") }}
{{- if hasKey $config . }}
{{- fail (printf "config.%s: the chart sets this flag itself" .) }}
{{- end }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
{{ include "leasehold.metadata" (list . "") }}
  annotations:
    {{- /* The certificates Job revokes those who leave. */}}
    leasehold/users: {{ omit (include "leasehold.users" . | fromJson) "leasehold-chart" "leasehold-proxy" | toJson | quote }}
{{- /* A Pod from before the annotation leasehold/config finds its settings only in its file. Other Pods override all of these. */}}
{{- $kept := dict }}
{{- range include "leasehold.nodePods" . | fromJsonArray }}
{{- if not .ownsConfig }}
{{- range $key, $value := lookup "v1" "ConfigMap" $.Release.Namespace $name | dig "data" (print $name "-0.yaml") "" | fromYaml }}
{{- if hasKey $config $key }}{{ $_ := set $kept $key $value }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
data:
  {{- /* All pods have the same arguments, so a file for each tells whether it forms the cluster or joins it. */}}
  {{- range until (int .Values.replicas) }}
  {{ $name }}-{{ . }}.yaml: | {{- include "leasehold.nodeFile" (list $ .) | nindent 4 }}
    {{- with $kept }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- end }}
  {{- if .Values.restore.enabled }}
  restoring: The hook lets the nodes start only after the restore has succeeded.
  {{- end }}
  {{- include "leasehold.files" . | nindent 2 }}
