{{- with include "leasehold.ownPriorityClass" . -}}
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ quote . }}
  labels: {{- include "leasehold.labels" $ | nindent 4 }}
# The highest value for a user's class. Some clusters, such as GKE's, reserve the system's classes for kube-system.
value: 1000000000
description: Keeps applications from preempting Leasehold's nodes and proxies.
{{- end }}
