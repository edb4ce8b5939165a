{{- $name := include "leasehold.name" . }}
{{- if .Values.join.enabled -}}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: "{{ .Release.Namespace }}:{{ $name }}:auth-delegator"
  labels: {{- include "leasehold.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects:
- {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
---
# A review is part of a request that has its seat in kube-apiserver already, so it must not queue again.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: "{{ .Release.Namespace }}.{{ $name }}-reviews"
  labels: {{- include "leasehold.labels" . | nindent 4 }}
spec:
  matchingPrecedence: 90
  priorityLevelConfiguration: {name: exempt}
  rules:
  - subjects:
    - {kind: ServiceAccount, serviceAccount: {name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}}
    resourceRules:
    - {verbs: [create], apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], clusterScope: true}
{{- end }}

{{- if .Values.join.apiServices }}
{{- if or (not .Values.join.enabled) .Values.restore.enabled }}
{{- fail "join.apiServices needs nodes that run with join.enabled=true and restore.enabled=false" }}
{{- end }}
{{- $bundle := .Values.join.caBundle | default "" | b64enc }}
{{- if not $bundle }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $trusting := dig "spec" "template" "spec" dict $set | toJson | contains "--requestheader-client-ca-file" }}
{{- $ready := min (dig "status" "readyReplicas" 0 $set) (dig "status" "updatedReplicas" 0 $set) }}
{{- $target := lookup "apiregistration.k8s.io/v1" "APIService" "" "v1.coordination.k8s.io" | dig "spec" "service" dict }}
{{- $joined := and $target (eq $target.name $name) (eq $target.namespace .Release.Namespace) }}
{{- if not (or $joined (and $trusting (ge $ready (int .Values.replicas)))) }}
{{- fail "join.apiServices: all pods must first be ready with join.enabled=true, since the cluster cannot start pods without its Leases (helm template cannot check this, and needs join.caBundle)" }}
{{- end }}
{{- $bundle = lookup "v1" "Secret" .Release.Namespace (print $name "-server") | dig "data" "ca.crt" "" | required (printf "set join.caBundle: the Secret %s-server has no ca.crt" $name) }}
{{- end }}
{{- range $version, $priority := dict "v1" 15 "v1beta1" 13 "v1alpha2" 12 }}
{{- if or (eq $version "v1") $.Values.join.leaseCandidates }}
---
apiVersion: apiregistration.k8s.io/v1
kind: APIService
metadata:
  name: {{ $version }}.coordination.k8s.io
  labels: {{- include "leasehold.labels" $ | nindent 4 }}
    # With its own value here, the next kube-apiserver that starts would take the group back.
    kube-aggregator.kubernetes.io/automanaged: "false"
  annotations:
    # Deleting it would leave the group unserved. `leasehold kubernetes manifests --undo` gives it back.
    {{- include "leasehold.keep" $ | nindent 4 }}
spec:
  group: coordination.k8s.io
  groupPriorityMinimum: 16500
  version: {{ $version }}
  versionPriority: {{ $priority }}
  service: {name: {{ $name }}, namespace: {{ quote $.Release.Namespace }}, port: {{ $.Values.service.port }}}
  caBundle: {{ $bundle }}
{{- end }}
{{- end }}
{{- end }}
