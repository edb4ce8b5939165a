# Where Leasehold intentionally differs from the recorded server, and how it responds instead. docs/reference/api.md has the same list.

- name: namespaces-are-implicit
  rule: An object can be created in a namespace that does not exist.
  reason: A client should not have to wait for someone to create its namespace.
  answers:
    namespaces/create-lease-in-missing-namespace:
    - step: 1
      status: 201
      headers: {Content-Type: application/json}
      body: &lease
        apiVersion: coordination.k8s.io/v1
        kind: Lease
        metadata:
          name: a
          namespace: <unique>-none
          creationTimestamp: <time>
          resourceVersion: <version 1>
          uid: <uid 1>
        spec: {}
      soft: &usual
        header Audit-Id: present
        header Cache-Control: no-cache, private
        header X-Kubernetes-Pf-Flowschema-Uid: present
        header X-Kubernetes-Pf-Prioritylevel-Uid: present
    namespaces/apply-lease-in-missing-namespace:
    - step: 1
      status: 201
      headers: {Content-Type: application/json}
      body: *lease
      soft: *usual
    namespaces/dry-run-create-in-missing-namespace:
    - step: 1
      status: 201
      headers: {Content-Type: application/json}
      body:
        apiVersion: coordination.k8s.io/v1
        kind: Lease
        metadata:
          name: a
          namespace: <unique>-none
          creationTimestamp: <time>
          uid: <uid 1>
        spec: {}
      soft: *usual

- name: cascades-end-at-once
  rule: An Orphan or Foreground delete returns the object marked for deletion, and removes it immediately.
  reason: There is no garbage collector that would remove the finalizer.
  answers:
    delete/propagation-orphan:
    - &gone
      step: 3
      status: 404
      headers: {Content-Type: application/json}
      body: {apiVersion: v1, kind: Status, metadata: {}, status: Failure, reason: NotFound, details: {group: coordination.k8s.io, kind: leases, name: a}, code: 404}
      soft:
        header Audit-Id: present
        header Cache-Control: no-cache, private
        header X-Kubernetes-Pf-Flowschema-Uid: present
        header X-Kubernetes-Pf-Prioritylevel-Uid: present
        message message: e20e156dc0a6 # leases.coordination.k8s.io "a" not found
    delete/propagation-foreground:
    - *gone
