apiVersion: v1
kind: Service
{{ include "leasehold.metadata" (list . "") }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "leasehold.selector" . | nindent 4 }}
  ports:
  - {name: https, port: {{ .Values.service.port }}, targetPort: https}
---
apiVersion: v1
kind: Service
{{ include "leasehold.metadata" (list . "-peers") }}
    app.kubernetes.io/component: {{ include "leasehold.component" . }}
spec:
  clusterIP: None
  # The nodes look each other up before they are ready.
  publishNotReadyAddresses: true
  selector: {{- include "leasehold.selector" . | nindent 4 }}
  ports:
  - {name: https, port: 7443, targetPort: https}
  - {name: peer, port: 7543, targetPort: peer}
