{{- if .Values.restore.enabled }}
{{- $name := include "leasehold.name" . }}
{{- if not .Values.restore.volume }}
{{- fail "restore.enabled needs restore.volume, the volume that holds the backup" }}
{{- end }}
{{- if not .Values.bootstrap }}
{{- fail "restore.enabled needs bootstrap=true: a restore forms a new cluster" }}
{{- end }}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 }}
{{- fail "restore.enabled would stop the running nodes: uninstall the release and delete its volumes first" }}
{{- end }}
{{- if and .Release.IsInstall (lookup "batch/v1" "Job" .Release.Namespace (print $name "-restore")) }}
{{- fail (printf "delete the Job %s-restore of an earlier restore: it would not run again" $name) }}
{{- end -}}
# The StatefulSet takes this claim over by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "leasehold.selector" . | nindent 4 }}
  annotations: {{- include "leasehold.keep" . | nindent 4 }}
spec: {{- include "leasehold.claim" . | nindent 2 }}
---
# It requests a node's resources, because the volume may bind to its host.
apiVersion: batch/v1
kind: Job
{{ include "leasehold.metadata" (list . "-restore") }}
spec:
  backoffLimit: 0
  template:
    metadata: {{- include "leasehold.jobPodMetadata" (list . "restore") | nindent 6 }}
    spec:
      {{- include "leasehold.pod" . | nindent 6 }}
      {{- with .Values.nodeAffinity }}
      affinity:
        nodeAffinity: {{- toYaml . | nindent 10 }}
      {{- end }}
      automountServiceAccountToken: false
      restartPolicy: Never
      containers:
      - {{ include "leasehold.container" . | indent 8 | trim }}
        args:
        - chart
        - restore
        - {{ print "/backup/" .Values.restore.file | quote }}
        - /var/lib/leasehold
        - {{ $name }}-0
        - {{ include "leasehold.initialCluster" . }}
        volumeMounts:
        - {name: data, mountPath: /var/lib/leasehold}
        - {name: backup, mountPath: /backup, readOnly: true}
      volumes:
      - name: data
        persistentVolumeClaim: {claimName: data-{{ $name }}-0}
      - name: backup
        {{- toYaml .Values.restore.volume | nindent 8 }}
{{- end }}
