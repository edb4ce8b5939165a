{{- range $ofProxies := list false true }}
{{- with include "leasehold.ownPriorityClass" (dict "Values" $.Values "Release" $.Release "OfProxies" $ofProxies) }}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ quote . }}
  labels: {{- include "leasehold.labels" $ | nindent 4 }}
# The highest value for a user's class. Some clusters, such as GKE's, reserve the system's classes for kube-system.
value: 1000000000
# A proxy is needed on every host. A node must not preempt, or it could take the place of an outdated one that has no priority yet.
preemptionPolicy: {{ ternary "PreemptLowerPriority" "Never" $ofProxies }}
description: Keeps applications from preempting Leasehold.
{{- end }}
{{- end }}
