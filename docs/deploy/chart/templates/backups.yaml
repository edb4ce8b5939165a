{{- if (.Values.backups).enabled }}
{{- if not .Values.backups.volume }}
{{- fail "backups.enabled needs backups.volume, the volume for the backups" }}
{{- end -}}
apiVersion: batch/v1
kind: CronJob
{{ include "leasehold.metadata" (list . "-backup") }}
spec:
  schedule: {{ .Values.backups.schedule | default "7 * * * *" | quote }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    metadata:
      labels: {{- include "leasehold.labels" . | nindent 8 }}
    spec:
      activeDeadlineSeconds: 900
      backoffLimit: 3
      template:
        metadata: {{- include "leasehold.jobPodMetadata" (list . "backup") | nindent 10 }}
        spec:
          {{- include "leasehold.pod" . | nindent 10 }}
          automountServiceAccountToken: false
          restartPolicy: Never
          containers:
          - {{ include "leasehold.jobContainer" (list . "leasehold") | indent 12 | trim }}
            args: [chart, backup, --dir=/backup, --name={{ include "leasehold.name" . }}, --retain={{ .Values.backups.retain | default 24 | int }}]
            env: [{{ include "leasehold.adminEnv" . }}]
            volumeMounts:
            - {{ include "leasehold.adminMount" . }}
            - {name: backup, mountPath: /backup}
          volumes:
          - {{ include "leasehold.adminVolume" . }}
          - name: backup
            {{- toYaml .Values.backups.volume | nindent 12 }}
{{- end }}
