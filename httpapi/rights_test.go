package httpapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

const someRights = `
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: elector, namespace: ns}
rules:
- {verbs: [create], apiGroups: [coordination.k8s.io], resources: [leases]}
- {verbs: [get, update], apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [mine]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: electors, namespace: ns}
roleRef: {kind: Role, name: elector}
subjects: [{kind: User, name: plain-user}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: operators}
roleRef: {kind: ClusterRole, name: "leasehold:operator"}
subjects: [{kind: User, name: plain-user}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: nodes-too-wide}
roleRef: {kind: ClusterRole, name: edit}
subjects: [{kind: Group, name: "system:nodes"}]
`

func openDoorWith(t *testing.T, manifests string) *door {
	m := &rbac.Manifests{}
	require.NoError(t, m.Add("test", []byte(manifests)))
	policy, err := rbac.New(m)
	require.NoError(t, err)
	tokens, _, err := auth.ReadTokens([]byte(adminToken + ",admin,1,system:masters\n" + userToken +
		",plain-user,2\nnode-token,system:node:n1,3,system:nodes\nlock-token,holder,4,system:leasehold:lock:ns:mine\n"))
	require.NoError(t, err)
	return openDoor(t, func(c *Config) {
		c.Rights, c.Authenticator = policy, auth.New(tokens, false)
		c.Extra = map[string]Extra{"/leasehold/v1/status": {Method: "GET", Answer: func(*http.Request) (any, error) { return "", nil }}}
	})
}

func leaseNamed(name string) string {
	return `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"` + name + `"},"spec":{"holderIdentity":"x"}}`
}

// A review before the request and the request itself must have the same result.
func TestRightsByManifests(t *testing.T) {
	d := openDoorWith(t, someRights)
	as := []string{"Authorization", "Bearer " + userToken}
	for _, c := range []struct {
		method, path, body string
		code               int
		asked              string // attributes for a SelfSubjectAccessReview
	}{
		{"POST", leasesPath, leaseNamed("mine"), 201, `"verb":"create","name":""`},
		{"POST", leasesPath, leaseNamed("other"), 201, `"verb":"create","name":""`},
		{"GET", leasesPath + "/mine", "", 200, `"verb":"get","name":"mine"`},
		{"PUT", leasesPath + "/mine", leaseNamed("mine"), 422, `"verb":"update","name":"mine"`},
		{"GET", leasesPath + "/other", "", 403, `"verb":"get","name":"other"`},
		{"PUT", leasesPath + "/other", leaseNamed("other"), 403, `"verb":"update","name":"other"`},
		{"DELETE", leasesPath + "/mine", "", 403, `"verb":"delete","name":"mine"`},
		{"PATCH", leasesPath + "/mine", "{}", 403, `"verb":"patch","name":"mine"`},
		{"GET", leasesPath, "", 403, `"verb":"list"`},
		{"GET", leasesPath + "?fieldSelector=metadata.name%3Dmine", "", 403, `"verb":"list","name":"mine"`},
	} {
		got := d.do(t, c.method, c.path, c.body, append(as, "Content-Type", map[bool]string{true: "application/merge-patch+json", false: asJSON}[c.method == "PATCH"])...)
		assert.Equal(t, c.code, got.StatusCode, "%v %s", c, got.body)
		review := d.do(t, "POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
			`{"spec":{"resourceAttributes":{"group":"coordination.k8s.io","resource":"leases","namespace":"ns",`+c.asked+`}}}`, as...)
		if c.code == 403 {
			assert.Contains(t, review.body, `"allowed":false`, c.asked)
		} else {
			assert.Contains(t, review.body, `"allowed":true,"reason":"RBAC: allowed by RoleBinding \"electors/ns\" of Role \"elector\" to User \"plain-user\""`, c.asked)
		}
	}
	rules := d.do(t, "POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", `{"spec":{"namespace":"ns"}}`, as...)
	assert.Contains(t, rules.body, `{"verbs":["get","update"],"apiGroups":["coordination.k8s.io"],"resources":["leases"],"resourceNames":["mine"]}`)
	rules = d.do(t, "POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", `{"spec":{"namespace":"other"}}`, as...)
	assert.NotContains(t, rules.body, "resourceNames")

	assert.Equal(t, 200, d.do(t, "GET", "/leasehold/v1/status", "", as...).StatusCode)
	assert.Equal(t, 200, d.do(t, "GET", "/metrics", "", as...).StatusCode)
	assert.Equal(t, 403, d.do(t, "GET", "/leasehold/v1/status", "", "Authorization", "Bearer node-token").StatusCode)
}

// An update and an apply create a missing object only if the user has the right to create.
func TestCreatingByUpdateTakesTheRightToCreate(t *testing.T) {
	d := openDoorWith(t, `
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: changer, namespace: ns}
rules:
- {verbs: [update, patch], apiGroups: [coordination.k8s.io], resources: [leases]}
- {verbs: [create], apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [mine]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: changers, namespace: ns}
roleRef: {kind: Role, name: changer}
subjects: [{kind: User, name: plain-user}]
`)
	const refused = `leases.coordination.k8s.io \"other\" is forbidden: User \"plain-user\" cannot create resource \"leases\" in API group \"coordination.k8s.io\" in the namespace \"ns\"`
	apply := "?fieldManager=me&dryRun=All"
	for _, c := range []struct {
		method, query, name string
		code                int
	}{
		{"PUT", "", "other", 403}, {"PUT", "?dryRun=All", "other", 403}, {"PATCH", apply, "other", 403},
		{"PATCH", apply, "mine", 201}, {"PUT", "", "mine", 201}, // the path contains the name that the rule allows
	} {
		got := d.do(t, c.method, leasesPath+"/"+c.name+c.query, leaseNamed(c.name), "Authorization", "Bearer "+userToken,
			"Content-Type", map[bool]string{true: "application/apply-patch+yaml", false: asJSON}[c.method == "PATCH"])
		assert.Equal(t, c.code, got.StatusCode, "%v %s", c, got.body)
		if c.code == 403 {
			assert.Contains(t, got.body, refused)
		}
	}
	assert.Equal(t, 404, d.do(t, "GET", leasesPath+"/other", "").StatusCode)
}

func TestNodesWriteNoLeaseButTheirOwn(t *testing.T) {
	d := openDoorWith(t, someRights)
	const nodes = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases"
	const refused = `leases.coordination.k8s.io \"n2\" is forbidden: can only access node lease with the same name as the requesting node`
	for _, c := range []struct {
		method, path, body string
		code               int
		want               string
	}{
		{"POST", nodes, leaseNamed("n1"), 201, ""},
		{"POST", nodes, leaseNamed("n2"), 403, refused},
		{"POST", nodes, strings.Replace(leaseNamed("n1"), `"name"`, `"generateName"`, 1), 403, `leases.coordination.k8s.io \"n1\" is forbidden: can only access`},
		{"PUT", nodes + "/n2", leaseNamed("n2"), 403, refused},
		{"DELETE", nodes + "/n2", "", 403, refused},
		{"DELETE", nodes, "", 403, `can only access node lease`},
		{"POST", leasesPath, leaseNamed("n1"), 403, `can only access leases in the \"kube-node-lease\" system namespace`},
		{"GET", nodes + "/n1", "", 200, ""},
		{"GET", nodes, "", 200, ""}, // allowed by the role; only writes are restricted
		{"DELETE", nodes + "/n1", "", 200, ""},
	} {
		got := d.do(t, c.method, c.path, c.body, "Authorization", "Bearer node-token")
		assert.Equal(t, c.code, got.StatusCode, "%v %s", c, got.body)
		assert.Contains(t, got.body, c.want)
	}
}

// The role of all nodes allows each of these, so only the node restriction can refuse one.
func TestNodesHearWhatTheyMayNotWriteWhateverTheirRoles(t *testing.T) {
	d := openDoorWith(t, someRights)
	for asked, allowed := range map[string]bool{
		`"verb":"create","namespace":"kube-node-lease"`:             true,
		`"verb":"create","namespace":"ns"`:                          false,
		`"verb":"update","namespace":"kube-node-lease","name":"n1"`: true,
		`"verb":"update","namespace":"kube-node-lease","name":"n2"`: false,
		`"verb":"update","namespace":"kube-node-lease"`:             false,
		`"verb":"delete","namespace":"ns","name":"n1"`:              false,
		`"verb":"deletecollection","namespace":"kube-node-lease"`:   false,
		`"verb":"get","namespace":"ns","name":"n2"`:                 true,
		`"verb":"list","namespace":"kube-node-lease"`:               true,
	} {
		review := d.do(t, "POST", "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
			`{"spec":{"resourceAttributes":{"group":"coordination.k8s.io","resource":"leases",`+asked+`}}}`, "Authorization", "Bearer node-token")
		assert.Contains(t, review.body, fmt.Sprintf(`"allowed":%t`, allowed), asked)
	}
}

func TestNamesThatOthersPutIntoHeadersCountForNothing(t *testing.T) {
	d := openDoorWith(t, someRights)
	smuggled := []string{"X-Remote-User", "admin", "X-Remote-Group", "system:masters", "X-Forwarded-User", "admin", "X-Remote-Extra-Scopes", "all",
		"X-Forwarded-Client-Cert", `Subject="O=system:masters,CN=admin"`, "Ssl-Client-Subject-Dn", "O=system:masters,CN=admin", "X-Auth-Request-User", "admin"}
	assert.Equal(t, 403, d.do(t, "DELETE", leasesPath, "", append(smuggled, "Authorization", "Bearer "+userToken)...).StatusCode)
	assert.Equal(t, 401, d.do(t, "DELETE", leasesPath, "", append(smuggled, "Authorization", "")...).StatusCode)
	who := d.do(t, "POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", "{}", append(smuggled, "Authorization", "Bearer "+userToken)...)
	assert.Contains(t, who.body, `"userInfo":{"username":"plain-user","uid":"2","groups":["system:authenticated"]}`)
	for _, header := range []string{"Impersonate_user", "Impersonate-User-", "X-Impersonate-User"} {
		who = d.do(t, "POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews", "{}", "Authorization", "Bearer "+userToken, header, "admin")
		assert.Contains(t, who.body, `"username":"plain-user"`, header)
	}
}
