package rbac

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

// operator is a manifest as projects ship it: with a namespace on a ClusterRole, fields that tools generate, and other objects.
const operator = `
apiVersion: v1
kind: Namespace
metadata: {name: ops}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: elector, namespace: ops}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: elector
  namespace: ops
  creationTimestamp: null
  resourceVersion: "12"
  uid: 0a4a7ac4-0b57-4ab2-a7de-3d5b0a3d0a3c
  selfLink: /x
  annotations: {kubectl.kubernetes.io/last-applied-configuration: "{}"}
  managedFields: [{manager: kubectl, operation: Apply, apiVersion: rbac.authorization.k8s.io/v1, fieldsType: FieldsV1, fieldsV1: {"f:rules": {}}}]
rules:
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
status: {}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: elector, namespace: ops}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: elector}
subjects: [{kind: ServiceAccount, name: elector, namespace: ops}]
---
apiVersion: iam.aws.crossplane.io/v1beta1
kind: Role
metadata: {name: cloud}
spec: {forProvider: {}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: elector, namespace: ops}
spec: {replicas: 2, replicas: 2}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: other, namespace: ops}
`

func TestManifestsCountAsTheyAreShipped(t *testing.T) {
	m := &Manifests{}
	require.NoError(t, m.Add("x.yaml", []byte(operator)))
	assert.Equal(t, []Summary{{File: "x.yaml", Objects: 2, Others: []string{"Namespace", "ServiceAccount", "Role", "Deployment"}}}, m.Files)
	p, err := New(m)
	require.NoError(t, err)
	elector := user("system:serviceaccount:ops:elector")
	assert.True(t, p.Allows(elector, on("update", "anywhere", "x")))
	assert.False(t, p.Allows(elector, on("delete", "ops", "x")))
	_, reason := p.Review(elector, on("update", "ops", "x"))
	assert.Equal(t, `RBAC: allowed by ClusterRoleBinding "elector" of ClusterRole "elector" to ServiceAccount "elector/ops"`, reason)
}

// TestRightsAreTheSameHoweverTheFileWasSaved reads the same manifests in the forms in which tools and editors write them.
func TestRightsAreTheSameHoweverTheFileWasSaved(t *testing.T) {
	var objects []json.RawMessage
	for document := range strings.SplitSeq(operator, "---") {
		object, err := yaml.YAMLToJSON([]byte(document)) // drops one of two duplicate keys
		require.NoError(t, err)
		objects = append(objects, object)
	}
	var lines strings.Builder
	for _, object := range objects {
		lines.Write(object)
		lines.WriteByte('\n')
	}
	list, err := json.MarshalIndent(map[string]any{"apiVersion": "v1", "kind": "List", "metadata": map[string]any{"resourceVersion": ""}, "items": objects}, "", "    ")
	require.NoError(t, err)
	for name, text := range map[string]string{
		"jq -c":                  lines.String(),
		"one after the other":    strings.ReplaceAll(lines.String(), "\n", ""),
		"kubectl get -o json":    string(list),
		"Notepad":                "\uFEFF" + strings.ReplaceAll(operator, "\n", "\r\n"),
		"without a last newline": strings.TrimSpace(operator),
	} {
		m := &Manifests{}
		require.NoError(t, m.Add("x", []byte(text)), name)
		assert.Equal(t, 2, m.Count(), name)
		p, err := New(m)
		require.NoError(t, err, name)
		assert.True(t, p.Allows(user("system:serviceaccount:ops:elector"), on("update", "ops", "x")), name)
	}
}

// TestARoleThatNarrowsIsNotLost has a role that follows another JSON object in a file. It must replace the wider built-in role of
// the same name.
func TestARoleThatNarrowsIsNotLost(t *testing.T) {
	p := policy(t, `{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": {"name": "bob", "namespace": "ops"},
 "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "edit"}, "subjects": [{"kind": "User", "name": "bob"}]}
{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "edit"},
 "rules": [{"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["get", "list"]}]}`)
	assert.True(t, p.Allows(user("bob"), on("get", "ops", "x")))
	assert.False(t, p.Allows(user("bob"), on("delete", "ops", "x")))
}
