apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: c
  namespace: km-test
  labels: {app: c, tier: a}
spec:
  holderIdentity: c-0
  leaseDurationSeconds: 15
  leaseTransitions: 2
  acquireTime: "2026-01-02T03:04:05.123456Z"
  renewTime: "2026-01-02T03:04:06.000001Z"
