{{/* 40 characters leave room for the longest suffix. A name that was cut short could be that of another release. */}}
{{- define "leasehold.name" -}}
{{- $name := .Values.fullnameOverride | default (contains "leasehold" .Release.Name | ternary .Release.Name (print .Release.Name "-leasehold")) -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$" $name) -}}
{{- fail (printf "%q cannot name the objects: set fullnameOverride to at most 40 lower-case letters, digits and dashes, a letter first" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/* The labels of the nodes' pods. The jobs' pods must not match. */}}
{{- define "leasehold.selector" -}}
app.kubernetes.io/name: leasehold
app.kubernetes.io/instance: {{ quote .Release.Name }}
app.kubernetes.io/component: {{ include "leasehold.component" . }}
{{- end }}

{{- define "leasehold.proxySelector" -}}
{{ set (include "leasehold.selector" . | fromYaml) "app.kubernetes.io/component" (print "proxy-" (include "leasehold.name" .)) | toYaml }}
{{- end }}

{{/* A further label would not do: the selectors of a chart without it would match these pods too. */}}
{{- define "leasehold.component" -}}
node{{ if .Values.selectByName }}-{{ include "leasehold.name" . }}{{ end }}
{{- end }}

{{/* The annotations of an object that stays when it leaves the manifests. Argo CD prunes in spite of Helm's annotation. */}}
{{- define "leasehold.keep" -}}
helm.sh/resource-policy: keep
argocd.argoproj.io/sync-options: Prune=false
argocd.argoproj.io/compare-options: IgnoreExtraneous
{{- end }}

{{- define "leasehold.labels" -}}
app.kubernetes.io/name: leasehold
app.kubernetes.io/instance: {{ quote .Release.Name }}
app.kubernetes.io/version: {{ quote .Chart.AppVersion }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* Takes the context and the suffix of the name. The labels come last, so that more can follow. */}}
{{- define "leasehold.metadata" -}}
{{- $top := first . -}}
metadata:
  name: {{ include "leasehold.name" $top }}{{ last . }}
  namespace: {{ quote $top.Release.Namespace }}
  labels: {{- include "leasehold.labels" $top | nindent 4 }}
{{- end }}

{{- define "leasehold.host" -}}
{{ include "leasehold.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "leasehold.proxyHost" -}}
{{ include "leasehold.name" . }}-proxy.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "leasehold.podDomain" -}}
{{ include "leasehold.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* Always the first three pods, so that it does not change with the size. */}}
{{- define "leasehold.initialCluster" -}}
{{- range $i := until 3 -}}
{{- $id := printf "%s-%d" (include "leasehold.name" $) $i -}}
{{ if $i }},{{ end }}{{ $id }}={{ $id }}.{{ include "leasehold.podDomain" $ }}:7543
{{- end -}}
{{- end }}

{{/* The DNS names of the serving certificate, in JSON. */}}
{{- define "leasehold.dnsNames" -}}
{{- $host := include "leasehold.host" . -}}
{{- $service := list (include "leasehold.name" .) (trimSuffix ".svc" $host) $host (print $host "." .Values.clusterDomain) -}}
{{- if (.Values.proxy).enabled -}}
{{- $proxy := include "leasehold.proxyHost" . -}}
{{- $service = concat $service (list $proxy (print $proxy "." .Values.clusterDomain)) -}}
{{- end -}}
{{- concat $service (list (print "*." (include "leasehold.podDomain" .)) "localhost") (.Values.certificates.dnsNames | default list) | toJson -}}
{{- end }}

{{/* The groups of each user with a certificate, in JSON. */}}
{{- define "leasehold.users" -}}
{{- $users := deepCopy (.Values.users | default dict) -}}
{{- if .Values.serviceMonitor.enabled -}}
{{- $_ := set $users "prometheus" (append ($users.prometheus | default list) "system:monitoring" | uniq) -}}
{{- end -}}
{{- $own := dict "leasehold-chart" (list "system:masters") -}}
{{- if (.Values.proxy).enabled -}}
{{- $_ := set $own "leasehold-proxy" list -}}
{{- end -}}
{{- range $user, $groups := $own -}}
{{- if hasKey $users $user -}}
{{- fail (printf "users.%s: the chart uses this name itself" $user) -}}
{{- end -}}
{{- $_ := set $users $user $groups -}}
{{- end -}}
{{- toJson $users -}}
{{- end }}

{{/* The Secrets of the value users, in JSON. */}}
{{- define "leasehold.userSecrets" -}}
{{- $all := list -}}
{{- range $user, $_ := .Values.users }}{{ $all = append $all (printf "%s-user-%s" (include "leasehold.name" $) $user) }}{{ end -}}
{{- toJson $all -}}
{{- end }}

{{/* The Secrets that each other namespace gets, in JSON. */}}
{{- define "leasehold.deliveries" -}}
{{- $all := dict -}}
{{- range $user, $namespaces := .Values.userNamespaces -}}
{{- if not (hasKey ($.Values.users | default dict) $user) -}}
{{- fail (printf "userNamespaces: %q is not in users" $user) -}}
{{- end -}}
{{- range without (uniq $namespaces) $.Release.Namespace -}}
{{- $_ := set $all . (append (get $all . | default list) (printf "%s-user-%s" (include "leasehold.name" $) $user)) -}}
{{- end -}}
{{- end -}}
{{- toJson $all -}}
{{- end }}
