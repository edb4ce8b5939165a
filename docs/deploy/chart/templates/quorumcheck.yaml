{{/* Takes the context, the suffix of the name, and the weight. Argo CD runs a pre-upgrade hook before each sync. */}}
{{- define "leasehold.checkMetadata" -}}
{{ include "leasehold.metadata" (initial .) }}
    app.kubernetes.io/component: check
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: {{ last . | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{- define "leasehold.checkJob" -}}
{{- $name := include "leasehold.name" . -}}
backoffLimit: 0
activeDeadlineSeconds: 280
ttlSecondsAfterFinished: 3600
template:
  metadata: {{- include "leasehold.jobPodMetadata" (list . "check") | nindent 4 }}
  spec:
    {{- include "leasehold.pod" . | nindent 4 }}
    serviceAccountName: {{ $name }}-check
    restartPolicy: Never
    containers:
    - {{ include "leasehold.container" . | indent 6 | trim }}
      args:
      - chart
      - check
      - --namespace={{ .Release.Namespace }}
      - --name={{ $name }}
      - --selector=app.kubernetes.io/name=leasehold,app.kubernetes.io/instance={{ .Release.Name }},app.kubernetes.io/component={{ include "leasehold.component" . }}
      - --domain={{ include "leasehold.podDomain" . }}
      - --ca-dir=/etc/leasehold
      - --replicas={{ if .Values.restore.enabled }}0{{ else }}{{ .Values.replicas }}{{ end }}
      - --template={{ include "leasehold.nodeChecksum" . }}
      {{- range include "leasehold.revoked" . | fromJsonArray }}
      - {{ print "--revoke=" . | quote }}
      {{- end }}
      volumeMounts:
      - {name: in-use, mountPath: /etc/leasehold-in-use, readOnly: true}
      - {name: ca, mountPath: /etc/leasehold, readOnly: true}
    volumes:
    - {name: ca, secret: {secretName: {{ $name }}-ca, optional: true}}
    - name: in-use
      projected:
        defaultMode: 292 # 0444
        sources:
        {{- $secrets := list "ca" "peer-ca" "user-leasehold-chart" }}
        {{- range until 9 }}{{ $secrets = append $secrets (printf "%d-peer" .) }}{{ end }}
        {{- range $secrets }}
        - secret: {name: {{ $name }}-{{ . }}, optional: true, items: [{key: tls.crt, path: {{ $name }}-{{ . }}.pem}]}
        {{- end }}
{{- end }}

{{- if ne (toJson .Values.quorumCheck) "false" }}
{{- $name := include "leasehold.name" . }}
{{- $job := include "leasehold.checkJob" . -}}
apiVersion: v1
kind: ServiceAccount
{{ include "leasehold.checkMetadata" (list . "-check" -1) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "leasehold.checkMetadata" (list . "-check" -1) }}
rules:
- {apiGroups: [""], resources: [pods], verbs: [list]}
- {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [{{ $name }}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
{{ include "leasehold.checkMetadata" (list . "-check" -1) }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-check}
subjects:
- {kind: ServiceAccount, name: {{ $name }}-check, namespace: {{ quote .Release.Namespace }}}
---
# `kubectl apply` cannot change a Job, so each has a new name.
apiVersion: batch/v1
kind: Job
{{ include "leasehold.checkMetadata" (list . (print "-check-" (sha256sum $job | trunc 8)) 0) }}
    helm.sh/hook-output-log-policy: hook-failed
spec: {{- $job | nindent 2 }}
{{- end }}
