apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: bv
  namespace: km-test
  labels: {app: bv, tier: a}
spec:
  holderIdentity: bv-0
  leaseDurationSeconds: 0
  leaseTransitions: 2
  acquireTime: "2026-01-02T03:04:05.123456Z"
  renewTime: "2026-01-02T03:04:06.000001Z"
