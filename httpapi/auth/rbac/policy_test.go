package rbac

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/httpapi/auth"
)

const written = `
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: elector, namespace: prod}
rules:
- {verbs: [create], apiGroups: [coordination.k8s.io], resources: [leases]}
- {verbs: [get, update], apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [scheduler]}
---
# nothing but a comment
---
apiVersion: v1
kind: List
items:
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: electors, namespace: prod}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: elector}
  subjects:
  - {kind: User, name: alice}
  - {kind: ServiceAccount, name: scheduler}
  - {kind: ServiceAccount, name: scheduler, namespace: other}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: viewers, namespace: prod}
  roleRef: {kind: ClusterRole, name: view}
  subjects: [{kind: Group, name: ops, apiGroup: rbac.authorization.k8s.io}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: odd}
rules:
- {verbs: ["*"], apiGroups: ["*"], resources: ["*/status", leases/scale]}
- {verbs: [get], nonResourceURLs: [/logs/*, /exact]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBindingList
items:
- metadata: {name: odd}
  roleRef: {kind: ClusterRole, name: odd}
  subjects: [{kind: User, name: bob}]
- metadata: {name: lost}
  roleRef: {kind: ClusterRole, name: nowhere}
  subjects: [{kind: User, name: carol}]
`

func policy(t testing.TB, text string) *Policy {
	t.Helper()
	m := &Manifests{}
	require.NoError(t, m.Add("x.yaml", []byte(text)))
	p, err := New(m)
	require.NoError(t, err)
	return p
}

func on(verb, namespace, name string) *auth.Action {
	return &auth.Action{Verb: verb, Group: "coordination.k8s.io", Resource: "leases", Namespace: namespace, Name: name}
}

func path(verb, path string) *auth.Action { return &auth.Action{Verb: verb, OnPath: true, Path: path} }

func user(name string, groups ...string) *auth.User { return &auth.User{Name: name, Groups: groups} }

func TestManifestsDecide(t *testing.T) {
	p := policy(t, written)
	status := on("patch", "anywhere", "x")
	status.Subresource = "status"
	other := on("get", "prod", "scheduler")
	other.Group = ""
	const elector = `RBAC: allowed by RoleBinding "electors/prod" of Role "elector" to `
	for _, c := range []struct {
		user    *auth.User
		action  *auth.Action
		allowed bool
		reason  string
	}{
		{user("alice"), on("get", "prod", "scheduler"), true, elector + `User "alice"`},
		{user("alice"), on("update", "prod", "scheduler"), true, elector + `User "alice"`},
		{user("alice"), on("create", "prod", ""), true, elector + `User "alice"`},
		{user("alice"), on("get", "prod", "other"), false, ""},
		{user("alice"), on("get", "prod", ""), false, ""},
		{user("alice"), on("list", "prod", "scheduler"), false, ""},
		{user("alice"), on("get", "dev", "scheduler"), false, ""},
		{user("alice"), on("get", "", "scheduler"), false, ""},
		{user("alice"), other, false, ""},
		{user("Alice"), on("get", "prod", "scheduler"), false, ""},
		{user("x", "alice"), on("get", "prod", "scheduler"), false, ""},
		{user("system:serviceaccount:prod:scheduler"), on("get", "prod", "scheduler"), true, elector + `ServiceAccount "scheduler/prod"`},
		{user("system:serviceaccount:other:scheduler"), on("get", "prod", "scheduler"), true, elector + `ServiceAccount "scheduler/other"`},
		{user("system:serviceaccount:third:scheduler"), on("get", "prod", "scheduler"), false, ""},
		{user("scheduler"), on("get", "prod", "scheduler"), false, ""},

		{user("x", "ops"), on("watch", "prod", ""), true, `RBAC: allowed by RoleBinding "viewers/prod" of ClusterRole "view" to Group "ops"`},
		{user("x", "ops"), on("watch", "", ""), false, ""},
		{user("x", "ops"), on("update", "prod", "a"), false, ""},
		{user("ops"), on("watch", "prod", ""), false, ""},

		{user("bob"), status, true, `RBAC: allowed by ClusterRoleBinding "odd" of ClusterRole "odd" to User "bob"`},
		{user("bob"), on("patch", "anywhere", "x"), false, ""},
		{user("bob"), path("get", "/logs/a/b"), true, `RBAC: allowed by ClusterRoleBinding "odd" of ClusterRole "odd" to User "bob"`},
		{user("bob"), path("get", "/logs"), false, ""},
		{user("bob"), path("post", "/logs/a"), false, ""},
		{user("bob"), path("get", "/exact"), true, `RBAC: allowed by ClusterRoleBinding "odd" of ClusterRole "odd" to User "bob"`},
		{user("bob"), path("get", "/exact/"), false, ""},

		{user("carol"), on("get", "prod", "x"), false, `RBAC: clusterrole.rbac.authorization.k8s.io "nowhere" not found`},
		{user("root", "system:masters"), on("get", "prod", "x"), true, ""},
		{user("m", "system:monitoring"), path("get", "/metrics"), true,
			`RBAC: allowed by ClusterRoleBinding "system:monitoring" of ClusterRole "system:monitoring" to Group "system:monitoring"`},
	} {
		allowed, reason := p.Review(c.user, c.action)
		assert.Equal(t, c.allowed, allowed, "%v %+v", c.user, c.action)
		assert.Equal(t, c.reason, reason, "%v %+v", c.user, c.action)
		assert.Equal(t, c.allowed, p.Allows(c.user, c.action))
	}
	assert.Equal(t, []string{`ClusterRoleBinding "lost": clusterrole.rbac.authorization.k8s.io "nowhere" not found`}, p.Dangling())
}

func TestManyNamesAreLookedUpLikeFew(t *testing.T) {
	var names []string
	for i := range 100 {
		names = append(names, fmt.Sprintf("n%d", i))
	}
	p := policy(t, strings.Replace(written, "[scheduler]}", "["+strings.Join(names, ",")+"]}", 1))
	assert.True(t, p.Allows(user("alice"), on("get", "prod", "n99")))
	assert.False(t, p.Allows(user("alice"), on("get", "prod", "n100")))
	assert.False(t, p.Allows(user("alice"), on("get", "prod", "")))
}

func TestRolesAreAggregatedByLabels(t *testing.T) {
	p := policy(t, `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: more, labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}}
rules: [{verbs: [get], apiGroups: [acme.com], resources: [things]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: circle, labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}}
rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}] # of no account: the role is aggregated
aggregationRule: {clusterRoleSelectors: [{matchLabels: {rbac.authorization.k8s.io/aggregate-to-edit: "true"}}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBindingList
items:
- {metadata: {name: a}, roleRef: {kind: ClusterRole, name: admin}, subjects: [{kind: User, name: admin}]}
- {metadata: {name: e}, roleRef: {kind: ClusterRole, name: edit}, subjects: [{kind: User, name: editor}]}
- {metadata: {name: v}, roleRef: {kind: ClusterRole, name: view}, subjects: [{kind: User, name: viewer}]}
- {metadata: {name: c}, roleRef: {kind: ClusterRole, name: circle}, subjects: [{kind: User, name: round}]}
`)
	thing := &auth.Action{Verb: "get", Group: "acme.com", Resource: "things"}
	for _, name := range []string{"admin", "editor", "viewer", "round"} {
		assert.True(t, p.Allows(user(name), thing), name)
		assert.True(t, p.Allows(user(name), on("watch", "", "")), name)
		assert.False(t, p.Allows(user(name), &auth.Action{Verb: "get", Resource: "secrets"}), name)
		assert.True(t, p.Allows(user(name), on("delete", "ns", "a")), "the circle gives viewers what editors have")
	}
	p = Shipped()
	assert.Empty(t, p.Dangling())
}

func TestManifestTakesThePlaceOfTheShippedOne(t *testing.T) {
	p := policy(t, `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "system:discovery"}
roleRef: {kind: ClusterRole, name: "system:discovery"}
subjects: [{kind: Group, name: ops}]
`)
	assert.False(t, p.Allows(user("x", auth.Authenticated), path("get", "/apis")))
	assert.True(t, p.Allows(user("x", "ops"), path("get", "/apis")))
}

func TestNodesTouchTheirOwnLeaseAlone(t *testing.T) {
	p := Shipped()
	node := user("system:node:n1", "system:nodes", auth.Authenticated)
	for _, verb := range []string{"get", "update", "patch", "delete"} {
		assert.True(t, p.Allows(node, on(verb, "kube-node-lease", "n1")), verb)
		assert.False(t, p.Allows(node, on(verb, "kube-node-lease", "n2")), verb)
		assert.False(t, p.Allows(node, on(verb, "kube-node-lease", "")), verb)
		assert.False(t, p.Allows(node, on(verb, "default", "n1")), verb)
		assert.False(t, p.Allows(user("system:node:n1", auth.Authenticated), on(verb, "kube-node-lease", "n1")), "not of the group")
		assert.False(t, p.Allows(user("n1", "system:nodes"), on(verb, "kube-node-lease", "n1")), "of another name")
		assert.False(t, p.Allows(user("system:node:", "system:nodes"), on(verb, "kube-node-lease", "")), "without a name")
	}
	assert.True(t, p.Allows(node, on("create", "kube-node-lease", "")))
	for _, verb := range []string{"list", "watch", "deletecollection"} {
		allowed, reason := p.Review(node, on(verb, "kube-node-lease", "n1"))
		assert.False(t, allowed, verb)
		assert.Equal(t, "can only get, create, update, patch, or delete a node lease", reason)
	}
	_, reason := p.Review(node, on("get", "default", "n1"))
	assert.Equal(t, `can only access leases in the "kube-node-lease" system namespace`, reason)
	_, reason = p.Review(node, on("get", "kube-node-lease", "n2"))
	assert.Equal(t, "can only access node lease with the same name as the requesting node", reason)
	resources, _ := p.Rules(node, "kube-node-lease")
	assert.Equal(t, []string{"n1"}, resources[0].Names)
	resources, _ = p.Rules(node, "default")
	assert.NotEqual(t, []string{"n1"}, resources[0].Names)

	assert.Empty(t, RestrictNode(node, "kube-node-lease", "n1"))
	assert.NotEmpty(t, RestrictNode(node, "kube-node-lease", "n2"))
	assert.NotEmpty(t, RestrictNode(node, "default", "n1"))
	assert.Empty(t, RestrictNode(user("system:node:n1"), "default", "x"))
}

func TestFaultyManifestsAreRefusedWithTheirPlace(t *testing.T) {
	const head = "apiVersion: rbac.authorization.k8s.io/v1\n"
	role := func(rest string) string { return head + "kind: Role\nmetadata: {name: r, namespace: ns}\n" + rest }
	cluster := func(rest string) string { return head + "kind: ClusterRole\nmetadata: {name: r}\n" + rest }
	binding := func(rest string) string {
		return head + "kind: RoleBinding\nmetadata: {name: b, namespace: ns}\nroleRef: {kind: Role, name: r}\n" + rest
	}
	for name, c := range map[string]struct{ text, want string }{
		"a name that YAML takes for false": {binding("subjects: [{kind: User, name: no}]"), "subjects.name: must be a string, got bool: put it in quotes"},
		"no yaml":                          {"a: [", "x.yaml: yaml: line 1: "},
		"no object":                        {"\n[]", "x.yaml: document at line 2: not a Kubernetes object"},
		"unknown field":                    {role("rules: [{verb: [get], apiGroups: [a], resources: [b]}]"), `unknown field "rules[0].verb"`},
		"field in other case":              {role("Rules: []"), `unknown field "Rules"`},
		"field twice":                      {role("rules: []\nrules: []"), `duplicate key "rules"`},
		"mistyped kind":                    {head + "kind: Rolebinding", `kind "Rolebinding" is not Role`},
		"old version":                      {"apiVersion: rbac.authorization.k8s.io/v1alpha1\nkind: Role", "expected rbac.authorization.k8s.io/v1"},
		"version of before with others":    {"apiVersion: v1\nkind: ServiceAccount\n---\napiVersion: rbac.authorization.k8s.io/v1alpha1\nkind: RoleList", "line 4: apiVersion \"rbac.authorization.k8s.io/v1alpha1\""},
		"kind of several":                  {head + "kind: RoleBindings", `kind "RoleBindings" is not Role, ClusterRole, RoleBinding or ClusterRoleBinding: did you mean "RoleBinding"?`},
		"mistyped group":                   {"apiVersion: rbac.authorisation.k8s.io/v1\nkind: RoleBindng", `apiVersion "rbac.authorisation.k8s.io/v1"`},
		"group left out":                   {"apiVersion: v1\nkind: ClusterRole", `apiVersion "v1", kind "ClusterRole"`},
		"version left out":                 {"apiVersion: rbac.authorization.k8s.io\nkind: Role", `expected rbac.authorization.k8s.io/v1`},
		"group of OpenShift":               {"apiVersion: authorization.openshift.io/v1\nkind: RoleBinding", `expected rbac.authorization.k8s.io/v1`},
		"mistyped list":                    {"apiVersion: v1\nkind: list\nitems: []", `kind "list"`},
		"no kind":                          {"apiVersion: v1\nmetadata: {name: a}", `kind ""`},
		"null":                             {"null", "not a Kubernetes object"},
		"item of nothing":                  {"apiVersion: v1\nkind: List\nitems: [null]", "items[0]: not a Kubernetes object"},
		"no namespace":                     {head + "kind: Role\nmetadata: {name: r}", "metadata.namespace: Required value"},
		"no name":                          {head + "kind: ClusterRole\nmetadata: {}", "metadata.name: Required value"},
		"bad name":                         {head + "kind: ClusterRole\nmetadata: {name: a/b}", "metadata.name: Invalid value"},
		"no verbs":                         {role("rules: [{apiGroups: [a], resources: [b]}]"), "rules[0].verbs: Required value: verbs must contain at least one value"},
		"no groups":                        {role("rules: [{verbs: [get], resources: [b]}]"), "rules[0].apiGroups: Required value: resource rules must supply at least one api group"},
		"no resources":                     {role("rules: [{verbs: [get], apiGroups: [b]}]"), "rules[0].resources: Required value: resource rules must supply at least one resource"},
		"paths in a namespace":             {role("rules: [{verbs: [get], nonResourceURLs: [/a]}]"), "namespaced rules cannot apply to non-resource URLs"},
		"paths and names": {cluster("rules: [{verbs: [get], nonResourceURLs: [/a], resourceNames: [x]}]"),
			"rules cannot apply to both regular resources and non-resource URLs"},
		"empty aggregation": {cluster("aggregationRule: {}"), "at least one clusterRoleSelector required"},
		"bad selector":      {cluster("aggregationRule: {clusterRoleSelectors: [{matchExpressions: [{key: a, operator: Is}]}]}"), "not a valid selector operator"},
		"role of a role":    {strings.Replace(binding(""), "kind: Role,", "kind: User,", 1), `roleRef.kind: Unsupported value: "User"`},
		"cluster binding of a role": {head + "kind: ClusterRoleBinding\nmetadata: {name: b}\nroleRef: {kind: Role, name: r}",
			`roleRef.kind: Unsupported value: "Role": supported values: "ClusterRole"`},
		"no role":                  {strings.Replace(binding(""), "name: r}", "name: \"\"}", 1), "roleRef.name: Required value"},
		"odd subject":              {binding("subjects: [{kind: Team, name: x}]"), `subjects[0].kind: Unsupported value: "Team"`},
		"subject without a name":   {binding("subjects: [{kind: User}]"), "subjects[0].name: Required value"},
		"account of another group": {binding("subjects: [{kind: ServiceAccount, name: x, apiGroup: rbac.authorization.k8s.io}]"), "subjects[0].apiGroup: Unsupported value"},
		"account of nowhere": {head + "kind: ClusterRoleBinding\nmetadata: {name: b}\nroleRef: {kind: ClusterRole, name: r}\nsubjects: [{kind: ServiceAccount, name: x}]",
			"subjects[0].namespace: Required value"},
		"twice":     {role("") + "\n---\n" + role(""), `x.yaml: document at line 6: Role "ns/r" is also defined in x.yaml: document at line 1`},
		"in a list": {"apiVersion: v1\nkind: List\nitems:\n- {apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: r}}", "x.yaml: document at line 1: items[0]"},
	} {
		t.Run(name, func(t *testing.T) {
			m := &Manifests{}
			err := m.Add("x.yaml", []byte(c.text))
			if err == nil {
				_, err = New(m)
			}
			require.ErrorContains(t, err, c.want)
			assert.Regexp(t, `x.yaml: (document at |yaml: )?line \d+: `, err.Error())
		})
	}
}

func TestFilesOfADirectory(t *testing.T) {
	dir := t.TempDir()
	none, err := Files(dir)
	require.NoError(t, err)
	assert.Empty(t, none)
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "..data", "x.yaml"), 0o755))
	require.NoError(t, os.Mkdir(filepath.Join(dir, "sub.yaml"), 0o755))
	for _, name := range []string{"b.json", "a.yaml", "c.yml", "README.md", ".hidden.yaml"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	files, err := Files(dir)
	require.NoError(t, err)
	assert.Equal(t, []string{filepath.Join(dir, "a.yaml"), filepath.Join(dir, "b.json"), filepath.Join(dir, "c.yml")}, files)
	files, err = Files(filepath.Join(dir, "README.md"))
	require.NoError(t, err)
	assert.Equal(t, []string{filepath.Join(dir, "README.md")}, files)
}

// BenchmarkAllows measures the check that every request needs, with ten thousand bindings of other users.
func BenchmarkAllows(b *testing.B) {
	var text strings.Builder
	text.WriteString(written)
	for i := range 10000 {
		fmt.Fprintf(&text, `---
{apiVersion: rbac.authorization.k8s.io/v1, kind: RoleBinding, metadata: {name: b%d, namespace: prod}, roleRef: {kind: Role, name: elector}, subjects: [{kind: User, name: u%d}]}
`, i, i)
	}
	p := policy(b, text.String())
	asker, action := user("alice", auth.Authenticated), on("update", "prod", "scheduler")
	require.True(b, p.Allows(asker, action))
	b.ReportAllocs()
	for b.Loop() {
		p.Allows(asker, action)
	}
}
