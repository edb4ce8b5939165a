# plain-user and oidc:alice have the least that the page needs, in one namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: reader, namespace: team}
rules:
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: reader, namespace: team}
roleRef: {kind: Role, name: reader}
subjects:
- {kind: User, name: plain-user}
- {kind: User, name: "oidc:alice"}
