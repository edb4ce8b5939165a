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
---
# Without proxies it leads to the nodes, so that running clients survive a rollback to such a revision.
apiVersion: v1
kind: Service
{{ include "leasehold.metadata" (list . "-proxy") }}
  {{- if (.Values.proxy).enabled }}
  # Running clients know only its ClusterIP, which must survive the uninstall before a restore.
  annotations: {{- include "leasehold.keep" . | nindent 4 }}
  {{- end }}
spec:
  {{- if (.Values.proxy).enabled }}
  # A proxy on another host could die with that host, and leave its clients' connections open.
  internalTrafficPolicy: Local
  selector: {{- include "leasehold.proxySelector" . | nindent 4 }}
  {{- else }}
  internalTrafficPolicy: Cluster
  selector: {{- include "leasehold.selector" . | nindent 4 }}
  {{- end }}
  ports:
  - {name: https, port: {{ .Values.service.port }}, targetPort: https}
