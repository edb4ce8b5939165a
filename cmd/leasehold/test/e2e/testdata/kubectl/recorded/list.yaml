apiVersion: v1
kind: List
items:
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    name: l1
    namespace: km-test
    labels: {app: l1, tier: a}
  spec:
    holderIdentity: l1-0
    leaseDurationSeconds: 15
    leaseTransitions: 2
    acquireTime: "2026-01-02T03:04:05.123456Z"
    renewTime: "2026-01-02T03:04:06.000001Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    name: l2
    namespace: km-test
    labels: {app: l2, tier: a}
  spec:
    holderIdentity: l2-0
    leaseDurationSeconds: 15
    leaseTransitions: 2
    acquireTime: "2026-01-02T03:04:05.123456Z"
    renewTime: "2026-01-02T03:04:06.000001Z"
