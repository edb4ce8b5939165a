apiVersion: coordination.k8s.io/v1
kind: Lease
metadata:
  name: bf
  namespace: km-test
  labels: {app: bf, tier: a}
spec:
  holderIdentity: bf-0
  leaseDurationSeconds: 15
  leaseTransitons: 2
  acquireTime: "2026-01-02T03:04:05.123456Z"
  renewTime: "2026-01-02T03:04:06.000001Z"
