package rbac

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestRulesThatMeanNothingAreWarnedOf(t *testing.T) {
	for rule, want := range map[string]string{
		"{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create]}":                             "",
		"{apiGroups: ['*'], resources: ['*'], verbs: ['*']}":                                                        "",
		"{apiGroups: ['', coordination.k8s.io], resources: [configmaps, leases, events], verbs: [get, bind]}":       "",
		"{apiGroups: [apps], resources: [deployment], verbs: [read]}":                                               "",
		"{apiGroups: [cordination.k8s.io], resources: [leases], verbs: [get]}":                                      `there is no API group "cordination.k8s.io": did you mean "coordination.k8s.io"?`,
		"{apiGroups: [coordination.k8s.io/v1], resources: [leases], verbs: [get]}":                                  `there is no API group "coordination.k8s.io/v1": did you mean "coordination.k8s.io"?`,
		"{apiGroups: [coordination], resources: [leases], verbs: [get]}":                                            `there is no API group "coordination": did you mean "coordination.k8s.io"?`,
		"{apiGroups: [''], resources: [configmaps, leases], verbs: [get]}":                                          `leases are in the API group "coordination.k8s.io", not in "" (the core group)`,
		"{apiGroups: [coordination.k8s.io], resources: [lease], verbs: [get]}":                                      `there is no resource "lease" in coordination.k8s.io: did you mean "leases"?`,
		"{apiGroups: ['', coordination.k8s.io], resources: [configmaps, Lease], verbs: [get]}":                      `there is no resource "Lease" in coordination.k8s.io: did you mean "leases"?`,
		"{apiGroups: [coordination.k8s.io], resources: [configmaps], verbs: [get]}":                                 `there is no resource "configmaps" in coordination.k8s.io`,
		"{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [read]}":                                    `the verb "read" does not apply to Leases: use one of get, list, watch, create, update, patch, delete, deletecollection`,
		"{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [updaet]}":                                  `there is no verb "updaet": did you mean "update"?`,
		"{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [GET]}":                                     `there is no verb "GET": did you mean "get"?`,
		"{apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [scheduler], verbs: [get, create]}": "create has no effect with resourceNames, because a new object has no name yet: put create in a separate rule without resourceNames",
		"{nonResourceURLs: [/metrics], verbs: [get]}":                                                               "",
	} {
		p := policy(t, "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: r}\nrules:\n- "+rule)
		if want != "" {
			want = `x.yaml: document at line 1: ClusterRole "r": rules[0]: ` + want
		}
		assert.Equal(t, want, strings.Join(p.Warnings(), "\n"), rule)
	}
	assert.Empty(t, Shipped().Warnings())
}

func TestGroupsOfKubernetesAreNotMistaken(t *testing.T) {
	for _, group := range []string{"", "admissionregistration.k8s.io", "apiextensions.k8s.io", "apiregistration.k8s.io", "apps", "authentication.k8s.io",
		"authorization.k8s.io", "autoscaling", "batch", "certificates.k8s.io", "discovery.k8s.io", "events.k8s.io", "extensions", "flowcontrol.apiserver.k8s.io",
		"internal.apiserver.k8s.io", "metrics.k8s.io", "networking.k8s.io", "node.k8s.io", "policy", "rbac.authorization.k8s.io", "resource.k8s.io", "scheduling.k8s.io",
		"storage.k8s.io", "storagemigration.k8s.io"} {
		p := policy(t, "apiVersion: rbac.authorization.k8s.io/v1\nkind: ClusterRole\nmetadata: {name: r}\nrules:\n- {apiGroups: ['"+group+"'], resources: [x], verbs: [read]}")
		assert.Empty(t, p.Warnings(), group)
	}
}

func TestBindingsOfMissingRolesAreWarnedOf(t *testing.T) {
	p := policy(t, `
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: electors, namespace: prod}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBindingList
items:
- {metadata: {name: a, namespace: prod}, roleRef: {kind: Role, name: elector}}
- {metadata: {name: b, namespace: prod}, roleRef: {kind: Role, name: view}}
- {metadata: {name: c, namespace: dev}, roleRef: {kind: Role, name: electors}}
- {metadata: {name: d, namespace: dev}, roleRef: {kind: ClusterRole, name: view}, subjects: [{kind: User, name: "Zoë B"}, {kind: User, name: "bob\u200B"}]}
- {metadata: {name: e, namespace: kube-system}, roleRef: {kind: Role, name: extension-apiserver-authentication-reader}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: e}
roleRef: {kind: ClusterRole, name: leasehold:operators}
`)
	assert.Equal(t, []string{
		`x.yaml: document at line 6: items[0]: RoleBinding "prod/a" grants no permissions because there is no Role "elector": did you mean "electors"?`,
		`x.yaml: document at line 6: items[1]: RoleBinding "prod/b" grants no permissions because there is no Role "view": there is a ClusterRole of that name`,
		`x.yaml: document at line 6: items[2]: RoleBinding "dev/c" grants no permissions because there is no Role "electors"`,
		`x.yaml: document at line 6: items[3]: RoleBinding "dev/d": subjects[1]: the name "bob\u200b" contains surrounding whitespace or an invisible character, so it probably matches no user`,
		`x.yaml: document at line 15: ClusterRoleBinding "e" grants no permissions because there is no ClusterRole "leasehold:operators": did you mean "leasehold:operator"?`,
	}, p.Warnings())
}
