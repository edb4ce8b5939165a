{{/* Nothing here may depend on the number of replicas, or scaling would restart the Pods. */}}
{{- define "leasehold.nodeTemplate" -}}
{{- $name := include "leasehold.name" . }}
{{- $selector := include "leasehold.selector" . | fromYaml -}}
metadata:
  labels: {{- merge (dict) $selector (.Values.podLabels | default dict) | toYaml | nindent 4 }}
  {{- /* Not in the ConfigMap: an outdated Pod whose container restarts must not get settings that are meant for the next one. */}}
  annotations: {{- merge (dict "leasehold/config" (toYaml (.Values.config | default dict))) (.Values.podAnnotations | default dict) | toYaml | nindent 4 }}
spec:
  {{- include "leasehold.pod" . | nindent 2 }}
  serviceAccountName: {{ $name }}
  automountServiceAccountToken: {{ .Values.join.enabled | default false }}
  # A graceful shutdown can take longer than the default of 30 s.
  terminationGracePeriodSeconds: 60
  affinity:
    {{- with .Values.nodeAffinity }}
    nodeAffinity: {{- toYaml . | nindent 6 }}
    {{- end }}
    podAntiAffinity:
      {{- $term := dict "topologyKey" .Values.antiAffinity.topologyKey "labelSelector" (dict "matchLabels" $selector) }}
      {{- if .Values.antiAffinity.required }}
      requiredDuringSchedulingIgnoredDuringExecution: {{- list $term | toYaml | nindent 6 }}
      {{- else }}
      preferredDuringSchedulingIgnoredDuringExecution:
      - weight: 100
        podAffinityTerm: {{- toYaml $term | nindent 10 }}
      {{- end }}
  {{- with .Values.topologySpreadConstraints }}
  topologySpreadConstraints:
  {{- range . }}
  - {{ set (deepCopy .) "labelSelector" (.labelSelector | default (dict "matchLabels" $selector)) | toJson }}
  {{- end }}
  {{- end }}
  containers:
  - {{ include "leasehold.container" . | indent 4 | trim }}
    args:
    - serve
    {{- range $flag, $value := include "leasehold.flags" . | fromYaml }}
    - {{ printf "--%s=%v" $flag $value | quote }}
    {{- end }}
    env:
    - name: LEASEHOLD_ID
      valueFrom: {fieldRef: {fieldPath: metadata.name}}
    # As variables, so that commands find them under kubectl exec.
    - name: LEASEHOLD_POD_UID
      valueFrom: {fieldRef: {fieldPath: metadata.uid}}
    - {{ include "leasehold.adminEnv" . }}
    - name: LEASEHOLD_DATA_DIR
      value: /var/lib/leasehold
    - name: LEASEHOLD_REVOCATION_FILE
      value: /etc/leasehold/revoked.txt
    {{- with .Values.extraEnv }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    ports:
    - {name: https, containerPort: 7443}
    - {name: peer, containerPort: 7543}
    # Each probe needs a TLS handshake, which can wait 8 s while many clients connect.
    startupProbe:
      httpGet: {path: /livez, port: https, scheme: HTTPS}
      periodSeconds: 2
      timeoutSeconds: 10
      failureThreshold: 150
    # Not /readyz: a restart does not bring back a majority.
    livenessProbe:
      httpGet: {path: /livez, port: https, scheme: HTTPS}
      timeoutSeconds: 10
      failureThreshold: 6
    # A replaced Pod also waits until DNS caches have its new address, which paces rollouts and drains.
    readinessProbe:
      httpGet: {path: "/readyz?settled", port: https, scheme: HTTPS}
      periodSeconds: 2
      timeoutSeconds: 10
      failureThreshold: 2
    volumeMounts:
    - {name: data, mountPath: /var/lib/leasehold}
    - {name: files, mountPath: /etc/leasehold, readOnly: true}
    - {{ include "leasehold.adminMount" . }}
    {{- with .Values.extraVolumeMounts }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  volumes:
  - {{ include "leasehold.adminVolume" . }}
  - name: files
    projected:
      defaultMode: 288 # 0440
      sources:
      - configMap: {name: {{ $name }}}
      - downwardAPI:
          items:
          - {path: pod.yaml, fieldRef: {fieldPath: "metadata.annotations['leasehold/config']"}}
      - secret: {name: {{ $name }}-server}
      - secret: {name: {{ $name }}-revoked}
      # A StatefulSet cannot give each pod its own Secret, and a subPath would miss renewals.
      {{- range $i := until 9 }}
      - secret:
          name: {{ $name }}-{{ $i }}-peer
          items:
          {{- range list "tls.crt" "tls.key" "ca.crt" }}
          - {key: {{ . }}, path: {{ $name }}-{{ $i }}/{{ . }}}
          {{- end }}
      {{- end }}
  {{- with .Values.extraVolumes }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- define "leasehold.nodeSetSpec" -}}
replicas: {{ .Values.replicas }}
serviceName: {{ include "leasehold.name" . }}-peers
# No pod is ready before the others run.
podManagementPolicy: Parallel
# Kubernetes' own rollout would ignore the disruption budget. The Deployment in rollout.yaml evicts the outdated Pods instead.
# The null lets a client-side apply remove what kube-apiserver has filled in for the default strategy.
updateStrategy: {type: OnDelete, rollingUpdate: null}
selector:
  matchLabels: {{- include "leasehold.selector" . | nindent 4 }}
template: {{- include "leasehold.nodeTemplate" . | fromYaml | toYaml | nindent 2 }}
volumeClaimTemplates:
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: data}
  spec: {{- include "leasehold.claim" . | nindent 4 }}
{{- end }}

{{- define "leasehold.nodeSetChecksum" -}}
{{ include "leasehold.nodeSetSpec" . | sha256sum }}
{{- end -}}

apiVersion: v1
kind: ServiceAccount
{{ include "leasehold.metadata" (list . "") }}
{{- /* A restore omits the StatefulSet instead of scaling it to zero, so that `kubectl apply` leaves a running one alone. */}}
{{- if not .Values.restore.enabled }}
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "leasehold.metadata" (list . "") }}
  annotations:
    checksum/spec: {{ include "leasehold.nodeSetChecksum" . | quote }}
spec: {{- include "leasehold.nodeSetSpec" . | nindent 2 }}
{{- end }}
