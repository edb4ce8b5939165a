{{- $name := include "leasehold.name" . }}
{{- $job := lookup "batch/v1" "Job" .Release.Namespace (print $name "-restore") }}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 }}
{{- $others := list }}
{{- if not $running }}
{{- range untilStep 1 9 1 }}
{{- $claim := printf "data-%s-%d" $name . }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim }}{{ $others = append $others $claim }}{{ end }}
{{- end }}
{{- end }}
{{- if not (or .Values.restore.enabled $running) }}
{{- /* This also covers an installation, which runs no hook, after a Job whose Pod never started. Other claims show that nodes have run. */}}
{{- $prepared := lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name) | dig "metadata" "annotations" "leasehold/restore" "" }}
{{- if and $prepared (gt (int .Values.replicas) 1) (not (or $others (dig "status" "succeeded" 0 $job))) }}
{{- if $job }}
{{- fail (printf "the nodes would start without the backup, because the Job %[1]s-restore has not succeeded: wait for it, or restore again. If its log says that the volume is not empty, a node has used it; to start with that data, run `kubectl annotate pvc data-%[1]s-0 leasehold/restore-`, and repeat this command with --no-hooks --wait" $name) }}
{{- end }}
{{- fail (printf "the nodes might start without the backup, because the Job %[1]s-restore no longer exists: restore again. If it did succeed, run `kubectl annotate pvc data-%[1]s-0 leasehold/restore-`, and repeat this command with --no-hooks --wait" $name) }}
{{- end }}
{{- else if .Values.restore.enabled }}
{{- if not .Values.restore.volume }}
{{- fail "restore.enabled needs restore.volume, the volume that holds the backup" }}
{{- end }}
{{- if $running }}
{{- fail "restore.enabled would stop the running nodes: set restore.enabled=false to keep them" }}
{{- end }}
{{- with $others }}
{{- fail (printf "restore.enabled: the old data would serve again. Set restore.enabled=false to keep it, or first delete the PersistentVolumeClaims %s" (join ", " .)) }}
{{- end }}
{{- if and .Release.IsInstall $job }}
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
    leasehold/restore: "true"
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
