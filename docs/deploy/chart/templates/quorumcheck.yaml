{{/* Takes the context, the suffix of the name, and the weight. Argo CD runs a pre-upgrade hook before each sync. */}}
{{- define "leasehold.checkMetadata" -}}
{{ include "leasehold.metadata" (initial .) }}
    app.kubernetes.io/component: check
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-weight: {{ last . | quote }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end }}

{{/* The nodes' files after the change. The first node's configuration also has its flags, and the value config. */}}
{{- define "leasehold.checkFiles" -}}
{{- $file := include "leasehold.nodeFile" (list . 0) -}}
{{- $flags := include "leasehold.flags" . | replace "$(LEASEHOLD_ID)" (print (include "leasehold.name" .) "-0") | fromYaml -}}
{{- range concat (fromYaml $file | keys) (list "config" "pod-config") }}{{ $_ := unset $flags . }}{{ end -}}
check.yaml: | {{- print $file "\n" (toYaml $flags) | nindent 2 }}
{{- with .Values.config }}
{{- toYaml . | nindent 2 }}
{{- end }}
{{- include "leasehold.files" . }}
{{- end }}

{{/* The Jobs that earlier changes have left, in JSON. Helm deletes none of a change that has failed. */}}
{{- define "leasehold.abandonedJobs" -}}
{{- $pattern := printf "^%s-(check|wait|pki)-[0-9a-f]{8}$" (include "leasehold.name" .) -}}
{{- $found := list -}}
{{- range (lookup "batch/v1" "Job" .Release.Namespace "").items -}}
{{- if and (regexMatch $pattern .metadata.name) (not .metadata.ownerReferences) }}{{ $found = append $found .metadata.name }}{{ end -}}
{{- end -}}
{{- toJson $found -}}
{{- end }}

{{- define "leasehold.checkJob" -}}
{{- $name := include "leasehold.name" . -}}
{{ include "leasehold.hookJob" . }}
activeDeadlineSeconds: 280
template:
  metadata: {{- include "leasehold.jobPodMetadata" (list . "check") | nindent 4 }}
  spec:
    {{- /* The chart's own priority class may not exist before the change. */}}
    {{- include "leasehold.pod" (dict "Values" (omit .Values "createPriorityClass")) | nindent 4 }}
    serviceAccountName: {{ $name }}-check
    restartPolicy: Never
    containers:
    - {{ include "leasehold.jobContainer" (list . "leasehold") | indent 6 | trim }}
      args:
      - chart
      - check
      - --namespace={{ .Release.Namespace }}
      - --name={{ $name }}
      - --selector=app.kubernetes.io/name=leasehold,app.kubernetes.io/instance={{ .Release.Name }},app.kubernetes.io/component={{ include "leasehold.component" . }}
      - --domain={{ include "leasehold.podDomain" . }}
      - --ca-dir=/etc/leasehold-ca
      - --replicas={{ if .Values.restore.enabled }}0{{ else }}{{ .Values.replicas }}{{ end }}
      {{- range include "leasehold.revoked" . | fromJsonArray }}
      - {{ print "--revoke=" . | quote }}
      {{- end }}
      - --pod=$(HOOK_POD)
      - --rerun={{ $name }}{{ include "leasehold.pkiJobSuffix" . }}
      {{- /* Even a completed Job keeps its volume from being deleted. Helm prunes it, but tools without lookup may not. */}}
      {{- if or .Values.restore.enabled (not (lookup "batch/v1" "Job" .Release.Namespace (print $name "-restore"))) }}
      - --rerun={{ $name }}-restore
      {{- end }}
      {{- range include "leasehold.abandonedJobs" . | fromJsonArray }}
      - --abandoned={{ . }}
      {{- end }}
      - --running-dir=/etc/leasehold-running
      - --node-config=/etc/leasehold/check.yaml
      - --writable-mount=/var/lib/leasehold
      - --mount=/var/run/secrets
      {{- range list (print $name "-0") "../leasehold-admin/kubeconfig" "tls.crt" "tls.key" "ca.crt" "revoked.txt" }}
      - --mount=/etc/leasehold/{{ . }}
      {{- end }}
      {{- range .Values.extraVolumeMounts }}
      - {{ print (.readOnly | empty | ternary "--writable-mount=" "--mount=") .mountPath | quote }}
      {{- end }}
      env:
      - {name: HOOK_POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
      - {name: LEASEHOLD_ID, value: {{ $name }}-0}
      - {name: LEASEHOLD_POD_UID, value: uid}
      - {name: LEASEHOLD_DATA_DIR, value: /var/lib/leasehold}
      {{- /* The change may create a variable's source. An HTTP proxy would get the hook's own requests. */}}
      {{- range .Values.extraEnv | default list | deepCopy }}
      {{- range pick (.valueFrom | default dict) "secretKeyRef" "configMapKeyRef" }}{{ $_ := set . "optional" true }}{{ end }}
      {{- if not (regexMatch "^(?i)https?_proxy$" .name) }}
      - {{ toJson . }}
      {{- end }}
      {{- end }}
      volumeMounts:
      - {name: in-use, mountPath: /etc/leasehold-in-use, readOnly: true}
      - {name: ca, mountPath: /etc/leasehold-ca, readOnly: true}
      - {name: files, mountPath: /etc/leasehold, readOnly: true}
      - {name: running, mountPath: /etc/leasehold-running, readOnly: true}
    volumes:
    - {name: files, configMap: {name: {{ $name }}-check}}
    - {name: running, configMap: {name: {{ $name }}, optional: true}}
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

{{- $name := include "leasehold.name" . }}
{{- /* Only the hook lets a server-side apply change the update strategy to OnDelete. */}}
{{- $rolling := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "updateStrategy" "rollingUpdate" dict }}
{{- if or (ne (toJson .Values.quorumCheck) "false") $rolling }}
{{- $files := include "leasehold.checkFiles" . }}
{{- $job := include "leasehold.checkJob" . -}}
apiVersion: v1
kind: ConfigMap
{{ include "leasehold.checkMetadata" (list . "-check" -1) }}
data: {{- $files | nindent 2 }}
---
apiVersion: v1
kind: ServiceAccount
{{ include "leasehold.checkMetadata" (list . "-check" -1) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
{{ include "leasehold.checkMetadata" (list . "-check" -1) }}
rules:
- {apiGroups: [""], resources: [pods], verbs: [get, list]}
- {apiGroups: [batch], resources: [jobs], verbs: [get, delete], resourceNames: [{{ $name }}-restore, {{ $name }}{{ include "leasehold.pkiJobSuffix" . }}]}
{{- with include "leasehold.abandonedJobs" . | fromJsonArray }}
- {apiGroups: [batch], resources: [jobs], verbs: [delete], resourceNames: {{ toJson . }}}
{{- end }}
- {apiGroups: [apps], resources: [statefulsets], verbs: [get, patch], resourceNames: [{{ $name }}]}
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
{{ include "leasehold.checkMetadata" (list . (print "-check-" (print $job $files | sha256sum | trunc 8)) 0) }}
    helm.sh/hook-output-log-policy: hook-failed,hook-succeeded
spec: {{- $job | nindent 2 }}
{{- end }}
