{{- define "leasehold.proxyTemplate" -}}
{{- $name := include "leasehold.name" . }}
{{- $selector := include "leasehold.proxySelector" . | fromYaml }}
{{- /* A release's stored values may lack these defaults: `helm upgrade --reuse-values` keeps those of the chart that installed it. */}}
{{- $values := omit .Values "nodeSelector" "tolerations" "resources" }}
{{- range $key, $default := dict "nodeSelector" (dict "kubernetes.io/os" "linux") "tolerations" (list (dict "operator" "Exists")) "resources" dict }}
{{- $_ := set $values $key (dig $key $default $.Values.proxy) }}
{{- end }}
{{- /* While a node has a lower priority, the proxies take the class that preempts nothing. */}}
{{- $preempts := true }}
{{- range include "leasehold.nodePods" . | fromJsonArray }}{{ $preempts = and $preempts (ge (int .priority) 1000000000) }}{{ end }}
{{- $proxy := dict "Values" $values "Chart" .Chart "Release" .Release "OfProxies" $preempts -}}
metadata:
  labels: {{- merge (dict) $selector (include "leasehold.optOuts" .Values.podLabels | fromJson) | toYaml | nindent 4 }}
  annotations: {{ include "leasehold.optOuts" .Values.podAnnotations }}
spec:
  {{- include "leasehold.pod" $proxy | nindent 2 }}
  automountServiceAccountToken: false
  containers:
  - {{ include "leasehold.container" $proxy | indent 4 | trim }}
    args:
    - proxy
    - --listen=:7443
    - --metrics-listen=:7494
    - --kubeconfig=/etc/leasehold/kubeconfig
    - --idle-checks=false
    {{- with get (.Values.config | default dict) "election-timeout" }}
    - {{ print "--election-timeout=" . | quote }}
    {{- end }}
    ports:
    - {name: https, containerPort: 7443}
    - {name: health, containerPort: 7494}
    # Only at the start: /readyz wakes an idle proxy, and its clients have no other one.
    startupProbe:
      httpGet: {path: /readyz, port: health}
      periodSeconds: 2
      timeoutSeconds: 2
      failureThreshold: 1800
    livenessProbe:
      httpGet: {path: /livez, port: health}
      timeoutSeconds: 5
    {{- if semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version }}
    # Gives kube-proxy time to send new connections to the next Pod.
    lifecycle: {preStop: {sleep: {seconds: 5}}}
    {{- end }}
    volumeMounts:
    - {name: files, mountPath: /etc/leasehold, readOnly: true}
  volumes:
  - name: files
    projected:
      defaultMode: 292 # 0444
      sources:
      - configMap: {name: {{ $name }}-client}
      # Every kubelet can read this Secret, so its user has no permissions.
      - secret: {name: {{ $name }}-user-leasehold-proxy, items: [{key: ca.crt, path: ca.crt}]}
{{- end }}

{{- /* Without nodes, no proxy becomes ready. */}}
{{- if and (.Values.proxy).enabled (not .Values.restore.enabled) }}
{{- $template := include "leasehold.proxyTemplate" . | fromYaml }}
{{- /* It tells the hook which proxies are outdated. */}}
{{- $_ := set $template.metadata.annotations "checksum/template" (toJson $template | sha256sum) -}}
apiVersion: apps/v1
kind: DaemonSet
{{ include "leasehold.metadata" (list . "-proxy") }}
spec:
  selector:
    matchLabels: {{- include "leasehold.proxySelector" . | nindent 6 }}
  # A host's new proxy is ready before its old one stops. A host that cannot start it must leave room for the others to go on.
  updateStrategy:
    rollingUpdate: {maxSurge: 50%, maxUnavailable: 0}
  template: {{- toYaml $template | nindent 4 }}
{{- end }}
