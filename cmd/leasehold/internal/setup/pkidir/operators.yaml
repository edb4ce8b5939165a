# The node reads the Roles and bindings in this directory within seconds of a change. Give all nodes the same files.
# The directory must not be empty. This binding gives nobody a right until it has subjects, such as {kind: Group, name: sre}.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "leasehold:operators"}
roleRef: {kind: ClusterRole, name: "leasehold:operator"}
subjects: []
