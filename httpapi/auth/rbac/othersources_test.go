package rbac

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const elector = `{"apiVersion": "rbac.authorization.k8s.io/v1beta1", "kind": "ClusterRole", "metadata": {"name": "elector"},
 "rules": [{"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "verbs": ["get", "update"]}]}`

const electorBinding = `{"apiVersion": "rbac.authorization.k8s.io/v1beta1", "kind": "ClusterRoleBinding", "metadata": {"name": "elector"},
 "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "elector"}, "subjects": [{"kind": "User", "name": "alice"}]}`

func TestRightsCountInTheFormsThatToolsPrint(t *testing.T) {
	for name, text := range map[string]string{
		"before Kubernetes 1.22": elector + "\n---\n" + electorBinding,
		"jq -s":                  "[" + elector + ",\n" + electorBinding + "]",
		"items of a YAML list":   "- " + elector + "\n- " + electorBinding,
		"a list of core/v1":      `{"apiVersion": "v1", "kind": "ClusterRoleList", "items": [` + elector + "]}\n" + electorBinding,
		"a list of v1beta1":      `{"apiVersion": "rbac.authorization.k8s.io/v1beta1", "kind": "ClusterRoleList", "items": [` + elector + "]}\n" + electorBinding,
	} {
		m := &Manifests{}
		require.NoError(t, m.Add("x.yaml", []byte(text)), name)
		p, err := New(m)
		require.NoError(t, err, name)
		assert.True(t, p.Allows(user("alice"), on("update", "ops", "x")), name)
		assert.False(t, p.Allows(user("alice"), on("delete", "ops", "x")), name)
		assert.Empty(t, p.Warnings(), name)
	}
}

func TestRightsThatAToolWouldMakeAreWarnedOf(t *testing.T) {
	m := &Manifests{}
	require.NoError(t, m.Add("rbac/kustomization.yaml", []byte("namePrefix: my-\nresources: [role.yaml]")))
	require.NoError(t, m.Add("rbac/role.yaml", []byte(elector)))
	require.NoError(t, m.Add("rbac/template.yaml", []byte("apiVersion: template.openshift.io/v1\nkind: Template\nobjects: []")))
	require.ErrorContains(t, m.Add("rbac/values.yaml", []byte("resources: {}")), "values.yaml: document at line 1: not a Kubernetes object: apiVersion and kind are missing")
	p, err := New(m)
	require.NoError(t, err)
	assert.Equal(t, []string{
		`rbac/kustomization.yaml: document at line 1: roles and bindings that this Kustomization generates are ignored: replace this document with the output of "kubectl kustomize DIR"`,
		`rbac/template.yaml: document at line 1: roles and bindings that this Template generates are ignored: replace this document with the output of "oc process -f FILE"`,
	}, p.Warnings())
}

func TestPlaceholdersInRightsAreRefused(t *testing.T) {
	const head = "apiVersion: rbac.authorization.k8s.io/v1\n"
	for text, want := range map[string]string{
		"kind: ClusterRole\nmetadata: {name: '{{ .Release.Name }}-x'}":                                                                                     "metadata.name: ",
		"kind: Role\nmetadata: {name: x, namespace: '${NAMESPACE}'}":                                                                                       "metadata.namespace: ",
		"kind: ClusterRole\nmetadata: {name: x}\nrules: [{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get], resourceNames: ['$(ID)']}]": "rules[0]: ",
		"kind: ClusterRoleBinding\nmetadata: {name: x}\nroleRef: {kind: ClusterRole, name: '{{ .Values.role }}'}":                                          "roleRef.name: ",
		"kind: ClusterRoleBinding\nmetadata: {name: x}\nroleRef: {kind: ClusterRole, name: edit}\nsubjects: [{kind: User, name: '${USER}'}]":               "subjects[0]: ",
	} {
		m := &Manifests{}
		require.NoError(t, m.Add("x.yaml", []byte(head+text)))
		_, err := New(m)
		assert.ErrorContains(t, err, want, text)
		assert.ErrorContains(t, err, "is a placeholder that was not filled in", text)
	}
	policy(t, head+"kind: ClusterRole\nmetadata: {name: x, annotations: {description: 'for {{ user }} of ${HOME}'}}")
}

func TestRulesThatAnAggregationTakesAwayAreWarnedOf(t *testing.T) {
	const whole = `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: whole}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {part: "true"}}]}
rules: [{apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [a], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: part, labels: {part: "LABEL"}}
rules: [{apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [a, b], verbs: [get]}]
`
	assert.Empty(t, policy(t, strings.Replace(whole, "LABEL", "true", 1)).Warnings())
	warnings := policy(t, strings.Replace(whole, "LABEL", "false", 1)).Warnings()
	require.Len(t, warnings, 1)
	assert.Contains(t, warnings[0], `ClusterRole "whole": its rules are ignored because it has an aggregationRule`)
}
