{{- define "leasehold.testPod" -}}
{{ include "leasehold.pod" . }}
automountServiceAccountToken: false
restartPolicy: Never
containers:
- {{ include "leasehold.jobContainer" (list . "leasehold") | indent 2 | trim }}
  args: [status, --wait=2m]
  env: [{{ include "leasehold.adminEnv" . }}]
  volumeMounts: [{{ include "leasehold.adminMount" . }}]
volumes: [{{ include "leasehold.adminVolume" . }}]
{{- end }}

{{- $spec := include "leasehold.testPod" . }}
{{- $name := print (include "leasehold.name" .) "-test-" (sha256sum $spec | trunc 8) }}
{{- $own := dict "name" $name "namespace" .Release.Namespace "annotations" (dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed") -}}
# For `helm test`. `helm template` prints it too, and `kubectl apply` cannot change a Pod, so each has a new name.
apiVersion: v1
kind: Pod
metadata: {{- merge $own (include "leasehold.jobPodMetadata" (list . "test") | fromYaml) | toYaml | nindent 2 }}
spec: {{- $spec | nindent 2 }}
