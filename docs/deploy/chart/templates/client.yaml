{{- define "leasehold.kubeconfig" -}}
{{- $name := include "leasehold.name" . -}}
{{- /* The suffix keeps the entries of two releases apart when their kubeconfigs are merged. */ -}}
{{- $suffix := include "leasehold.podDomain" . | sha256sum | trunc 8 -}}
apiVersion: v1
kind: Config
current-context: cluster
contexts:
- {name: cluster, context: {cluster: cluster-{{ $suffix }}, user: user-{{ $suffix }} }}
{{- range until (int $.Values.replicas) }}
- {name: node-{{ . }}, context: {cluster: node-{{ . }}-{{ $suffix }}, user: user-{{ $suffix }} }}
{{- end }}
clusters:
- name: cluster-{{ $suffix }}
  cluster:
    {{- if ($.Values.proxy).enabled }}
    server: https://{{ include "leasehold.proxyHost" $ }}:{{ $.Values.service.port }}
    {{- /* The nodes get the certificate with the proxy's name up to a minute later. */}}
    tls-server-name: {{ include "leasehold.host" $ }}
    {{- else }}
    server: https://{{ include "leasehold.host" $ }}:{{ $.Values.service.port }}
    {{- end }}
    certificate-authority: ca.crt
{{- range until (int $.Values.replicas) }}
- name: node-{{ . }}-{{ $suffix }}
  cluster:
    server: https://{{ $name }}-{{ . }}.{{ include "leasehold.podDomain" $ }}:7443
    certificate-authority: ca.crt
{{- end }}
users:
- {name: user-{{ $suffix }}, user: {client-certificate: tls.crt, client-key: tls.key}}
{{- end }}

{{- $name := include "leasehold.name" . }}
{{- $deliveries := include "leasehold.deliveries" . | fromJson }}
{{- range $namespace := prepend (keys $deliveries | sortAlpha) .Release.Namespace }}
{{- $metadata := dict "namespace" $namespace "labels" (include "leasehold.labels" $ | fromYaml) }}
---
# A kubeconfig for any user: it belongs in one directory with the files of the user's Secret.
# With proxies, the Job adds a copy with the Service's ClusterIP to that Secret.
apiVersion: v1
kind: ConfigMap
metadata: {{- set $metadata "name" (print $name "-client") | toYaml | nindent 2 }}
data:
  kubeconfig: | {{- include "leasehold.kubeconfig" $ | nindent 4 }}
{{- with get $deliveries $namespace }}
{{- range . }}
---
# The Job fills it. It may not create Secrets here, because RBAC cannot limit that to names.
apiVersion: v1
kind: Secret
metadata: {{- set $metadata "name" . | toYaml | nindent 2 }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- set $metadata "name" (print $name "-delivery") | toYaml | nindent 2 }}
rules:
- {apiGroups: [""], resources: [secrets], verbs: [get, update], resourceNames: {{ toJson . }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- toYaml $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-delivery}
subjects:
- {kind: ServiceAccount, name: {{ $name }}-pki, namespace: {{ quote $.Release.Namespace }}}
{{- end }}
{{- end }}
