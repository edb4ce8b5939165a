# It admits either the rollout's eviction or a drain's, never both.
# No unhealthyPodEvictionPolicy: without a quorum no Pod is ready, and AlwaysAllow would then let a drain stop those that can regain it.
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "leasehold.metadata" (list . "") }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "leasehold.selector" . | nindent 6 }}
