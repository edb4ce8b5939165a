package rbac

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/httpapi/auth"
)

func TestWhoMayDoWhat(t *testing.T) {
	var (
		nobody *auth.User
		user   = &auth.User{Name: "user", Groups: []string{auth.Authenticated}}
		admin  = &auth.User{Name: "admin", Groups: []string{auth.Masters, auth.Authenticated}}
		unreal = &auth.User{Name: "system:anonymous", Groups: []string{auth.Unauthenticated}}
	)
	const ok, unknown = "", "no credentials"
	path := func(verb, path string) auth.Action { return auth.Action{Verb: verb, OnPath: true, Path: path} }
	leases := auth.Action{Verb: "list", Group: "coordination.k8s.io", Resource: "leases", Namespace: "ns"}
	everywhere := auth.Action{Verb: "watch", Group: "coordination.k8s.io", Resource: "leases"}
	status := auth.Action{Verb: "get", Group: "coordination.k8s.io", Resource: "leases", Subresource: "status", Namespace: "ns"}
	whoami := auth.Action{Verb: "create", Group: "authentication.k8s.io", Resource: "selfsubjectreviews"}
	others := auth.Action{Verb: "create", Group: "authorization.k8s.io", Resource: "subjectaccessreviews"}

	for _, c := range []struct {
		user   *auth.User
		action auth.Action
		want   string
	}{
		{nobody, path("get", "/livez"), ok},
		{nobody, path("head", "/healthz"), ok},
		{nobody, path("get", "/version"), ok},
		{nobody, path("post", "/version"), unknown},
		{nobody, path("get", "/livez/ping"), unknown},
		{nobody, path("get", "/metrics"), unknown},
		{nobody, path("get", "/apis"), unknown},
		{nobody, path("get", "/"), unknown},
		{nobody, leases, unknown},
		{nobody, whoami, unknown},

		{unreal, path("get", "/livez"), ok},
		{unreal, path("get", "/version/"), ok},
		{unreal, path("head", "/livez"), `User "system:anonymous" cannot head path "/livez"`},
		{unreal, path("get", "/apis"), `User "system:anonymous" cannot get path "/apis"`},
		{unreal, whoami, `User "system:anonymous" cannot create resource "selfsubjectreviews" in API group "authentication.k8s.io" at the cluster scope`},

		{user, path("get", "/version"), ok},
		{user, path("get", "/api"), ok},
		{user, path("get", "/apis/coordination.k8s.io/v1"), ok},
		{user, path("get", "/openapi/v3/apis/coordination.k8s.io/v1"), ok},
		{user, path("get", "/apix"), `User "user" cannot get path "/apix"`},
		{user, path("get", "/livez/"), `User "user" cannot get path "/livez/"`},
		{user, path("post", "/apis"), `User "user" cannot post path "/apis"`},
		{user, path("get", "/<b>&"), `User "user" cannot get path "/&lt;b&gt;&amp;"`},
		{user, whoami, ok},
		{user, others, `User "user" cannot create resource "subjectaccessreviews" in API group "authorization.k8s.io" at the cluster scope`},
		{user, leases, `User "user" cannot list resource "leases" in API group "coordination.k8s.io" in the namespace "ns"`},
		{user, everywhere, `User "user" cannot watch resource "leases" in API group "coordination.k8s.io" at the cluster scope`},
		{user, status, `User "user" cannot get resource "leases/status" in API group "coordination.k8s.io" in the namespace "ns"`},

		{admin, leases, ok},
		{admin, path("delete", "/anything"), ok},
	} {
		err := auth.Authorise(Shipped(), c.user, c.action)
		switch c.want {
		case ok:
			assert.NoError(t, err, "%v", c.action)
		case unknown:
			assert.ErrorIs(t, err, auth.ErrUnauthenticated, "%v", c.action)
		default:
			var denied *auth.Denied
			require.ErrorAs(t, err, &denied, "%v", c.action)
			assert.Equal(t, c.want, denied.Error())
			assert.Equal(t, c.action, denied.Action)
		}
	}
}

func TestReviewTellsByWhichRight(t *testing.T) {
	user := &auth.User{Name: "user", Groups: []string{auth.Authenticated}}
	allowed, reason := Shipped().Review(user, &auth.Action{Verb: "get", OnPath: true, Path: "/apis"})
	assert.True(t, allowed)
	assert.Equal(t, `RBAC: allowed by ClusterRoleBinding "system:discovery" of ClusterRole "system:discovery" to Group "system:authenticated"`, reason)
	allowed, reason = Shipped().Review(user, &auth.Action{Verb: "get", Resource: "namespaces"})
	assert.False(t, allowed)
	assert.Empty(t, reason)
	allowed, _ = Shipped().Review(user, &auth.Action{Verb: "*", OnPath: true, Path: "*"})
	assert.False(t, allowed, "all is more than some")
	allowed, _ = Shipped().Review(user, &auth.Action{})
	assert.False(t, allowed)
	allowed, reason = Shipped().Review(&auth.User{Name: "admin", Groups: []string{auth.Masters}}, &auth.Action{Verb: "*", Group: "*", Resource: "*"})
	assert.True(t, allowed)
	assert.Empty(t, reason)
}

// Rules and Authorise must agree on what a user may do.
func TestRulesAreWhatIsAllowed(t *testing.T) {
	for name, user := range map[string]*auth.User{
		"nobody in particular": {Name: auth.Anonymous, Groups: []string{auth.Unauthenticated}},
		"a user":               {Name: "user", Groups: []string{auth.Authenticated}},
		"an administrator":     {Name: "admin", Groups: []string{auth.Masters, auth.Authenticated}},
		"in no group":          {Name: "lost"},
	} {
		t.Run(name, func(t *testing.T) {
			resources, paths := Shipped().Rules(user, "ns")
			for _, rule := range resources {
				for _, resource := range rule.Resources {
					assert.NoError(t, auth.Authorise(Shipped(), user, auth.Action{Verb: rule.Verbs[0], Group: rule.Groups[0], Resource: resource}))
				}
			}
			for _, rule := range paths {
				for _, path := range rule.Paths {
					assert.NoError(t, auth.Authorise(Shipped(), user, auth.Action{Verb: rule.Verbs[0], OnPath: true, Path: path}))
				}
			}
			assert.Equal(t, user.In(auth.Masters), len(resources) > 0 && resources[0].Resources[0] == "*")
			assert.Equal(t, len(user.Groups) > 0, len(paths) > 0)
		})
	}
}

func TestAnElectorMayListAndWatchLeasesButNotDeleteThem(t *testing.T) {
	bound := policy(t, `
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: one, namespace: ns}
roleRef: {kind: ClusterRole, name: "leasehold:elector"}
subjects: [{kind: User, name: one}]`)
	for verb, want := range map[string]bool{"get": true, "list": true, "watch": true, "create": true, "update": true, "patch": true, "delete": false} {
		allowed, _ := bound.Review(user("one"), &auth.Action{Verb: verb, Group: "coordination.k8s.io", Resource: "leases", Namespace: "ns"})
		assert.Equal(t, want, allowed, verb)
	}
}

func TestBuiltInRolesCoverEventsInBothGroups(t *testing.T) {
	for role, verbs := range map[string]map[string]bool{
		"view":              {"list": true, "watch": true, "create": false},
		"edit":              {"list": true, "create": true, "delete": true},
		"leasehold:elector": {"create": true, "patch": true, "list": false, "delete": false},
	} {
		bound := policy(t, `
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: one, namespace: ns}
roleRef: {kind: ClusterRole, name: "`+role+`"}
subjects: [{kind: User, name: one}]`)
		for verb, want := range verbs {
			for _, group := range []string{"", "events.k8s.io"} {
				allowed, _ := bound.Review(user("one"), &auth.Action{Verb: verb, Group: group, Resource: "events", Namespace: "ns"})
				assert.Equal(t, want, allowed, "%s: %s in %q", role, verb, group)
			}
		}
	}
}
