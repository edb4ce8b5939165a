package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

var asHolder = []string{"Authorization", "Bearer lock-token"}

func TestGroupOfALockMayHoldThatLeaseAlone(t *testing.T) {
	d := openDoorWith(t, someRights)
	const elsewhere = "/apis/coordination.k8s.io/v1/namespaces/other/leases"
	const oldWatch = "/apis/coordination.k8s.io/v1/watch/namespaces/ns/leases"
	for _, c := range []struct {
		method, path, body string
		code               int
	}{
		{"GET", leasesPath + "/mine", "", 404},
		{"POST", leasesPath, leaseNamed("mine"), 201},
		{"PUT", leasesPath + "/mine", leaseNamed("mine"), 422}, // allowed, but without a version
		{"GET", leasesPath + "?watch=1&timeoutSeconds=1&fieldSelector=metadata.name%3Dmine", "", 200},
		{"POST", "/api/v1/namespaces/ns/events", `{"metadata":{"name":"e"},"involvedObject":{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","namespace":"ns","name":"mine"}}`, 201},
		{"POST", leasesPath, leaseNamed("other"), 403},
		{"POST", leasesPath, `{"metadata":{"generateName":"mine"}}`, 403},
		{"POST", elsewhere, leaseNamed("mine"), 403},
		{"PUT", leasesPath + "/other", leaseNamed("other"), 403},
		{"GET", leasesPath + "/other", "", 403},
		{"GET", elsewhere + "/mine", "", 403},
		{"GET", leasesPath, "", 403},
		{"GET", leasesPath + "?watch=1", "", 403},
		{"GET", "/apis/coordination.k8s.io/v1/leases?watch=1&fieldSelector=metadata.name%3Dmine", "", 403},
		{"POST", leasesPath + "?dryRun=All", leaseNamed("other"), 403},
		{"POST", leasesPath + "?fieldSelector=metadata.name%3Dmine", leaseNamed("other"), 403},
		{"POST", leasesPath, `{"metadata":{"name":"other","generateName":"mine"}}`, 403},
		{"POST", leasesPath, `{"metadata":{"name":"mine","namespace":"other"}}`, 400},
		{"POST", leasesPath, `{}`, 403},
		{"PUT", leasesPath + "/mine", leaseNamed("other"), 400},
		{"GET", leasesPath + "?fieldSelector=metadata.name%3Dmine", "", 200},
		{"GET", leasesPath + "?fieldSelector=metadata.name%3Dother", "", 403},
		{"GET", leasesPath + "?fieldSelector=metadata.name!%3Dmine", "", 403},
		{"GET", leasesPath + "?watch=1&fieldSelector=metadata.name!%3Dmine", "", 403},
		{"GET", oldWatch, "", 403},
		{"GET", oldWatch + "/other?fieldSelector=metadata.name%3Dmine", "", 403},
		{"GET", oldWatch + "/mine?fieldSelector=metadata.name%3Dother", "", 400},
		{"POST", "/apis/coordination.k8s.io/v1beta1/namespaces/ns/leasecandidates", `{"metadata":{"name":"mine"}}`, 403},
		{"POST", "/api/v1/namespaces/other/events", `{"metadata":{"name":"e"}}`, 403},
		{"GET", "/api/v1/namespaces/ns/events", "", 403},
		{"DELETE", "/api/v1/namespaces/ns", "", 403},
		{"DELETE", leasesPath, "", 403},
		{"DELETE", leasesPath + "/mine", "", 403},
		{"PATCH", leasesPath + "/other", "{}", 403},
	} {
		got := d.do(t, c.method, c.path, c.body, asHolder...)
		assert.Equal(t, c.code, got.StatusCode, "%v %s", c, got.body)
	}
	d.makeLease(t, "other")
	for _, path := range []string{leasesPath + "?watch=1&fieldSelector=metadata.name%3Dmine&fieldSelector=&", oldWatch + "?fieldSelector=metadata.name%3Dmine&", oldWatch + "/mine?"} {
		seen := d.do(t, "GET", path+"timeoutSeconds=1", "", asHolder...).body
		assert.Contains(t, seen, `"name":"mine"`, path)
		assert.NotContains(t, seen, `"name":"other"`, path)
	}
	rules := d.do(t, "POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", `{"spec":{"namespace":"ns"}}`, asHolder...)
	assert.Contains(t, rules.body, `"resourceNames":["mine"]`)
}

func TestGroupOfALockMayPatchThatLeaseAlone(t *testing.T) {
	const head = `"apiVersion":"coordination.k8s.io/v1","kind":"Lease",`
	const elsewhere = "/apis/coordination.k8s.io/v1/namespaces/other/leases/mine"
	object := func(namespace, name string) string {
		return `{` + head + `"metadata":{"namespace":"` + namespace + `","name":"` + name + `"},"spec":{"holderIdentity":"me"}}`
	}
	operations := func(namespace, name string) string {
		return `[{"op":"add","path":"/metadata/namespace","value":"` + namespace + `"},{"op":"add","path":"/metadata/name","value":"` + name +
			`"},{"op":"add","path":"/spec/holderIdentity","value":"me"}]`
	}
	for kind, body := range map[string]func(namespace, name string) string{
		"merge-patch+json": object, "strategic-merge-patch+json": object, "json-patch+json": operations, "apply-patch+yaml": object,
	} {
		d := openDoorWith(t, someRights)
		query := "?fieldManager=elector"
		if kind == "apply-patch+yaml" {
			query += "&force=true"
		}
		patch := func(path, namespace, name string) int {
			return d.do(t, "PATCH", path+query, body(namespace, name), append([]string{"Content-Type", "application/" + kind}, asHolder...)...).StatusCode
		}
		patchesNoOther := func() {
			assert.Equal(t, 403, patch(leasesPath+"/other", "ns", "other"), kind)
			assert.Equal(t, 403, patch(elsewhere, "other", "mine"), kind)
			assert.Contains(t, []int{400, 404}, patch(leasesPath+"/mine", "ns", "other"), kind)
			assert.Contains(t, []int{400, 404}, patch(leasesPath+"/mine", "other", "mine"), kind)
			assert.Equal(t, 404, d.do(t, "GET", leasesPath+"/other", "").StatusCode, kind)
			assert.Equal(t, 404, d.do(t, "GET", elsewhere, "").StatusCode, kind)
		}
		patchesNoOther()
		if kind == "apply-patch+yaml" {
			require.Equal(t, 201, patch(leasesPath+"/mine", "ns", "mine"))
		} else {
			d.makeLease(t, "mine")
		}
		assert.Equal(t, 200, patch(leasesPath+"/mine", "ns", "mine"), kind)
		assert.Contains(t, d.do(t, "GET", leasesPath+"/mine", "").body, `"holderIdentity":"me"`, kind)
		patchesNoOther()
	}
}

func TestUserOfALockIsToldItsLeases(t *testing.T) {
	user := auth.NewUser("job", "", []string{rbac.LockGroup("ns", "a"), "ops", rbac.LockGroup("ns", "b\u009b")}, nil)
	remedy := permissionsHintFor(rbac.Shipped(), user)
	assert.Contains(t, remedy, `only these Leases: "ns/a", "ns/b\u009b";`)
	assert.NotContains(t, remedy, "--lock")
	assert.Contains(t, permissionsHintFor(rbac.Shipped(), auth.NewUser("alice", "", nil, nil)), "--lock")

	var manifests rbac.Manifests
	require.NoError(t, manifests.Add("revoke.yaml", []byte(strings.Join([]string{
		"apiVersion: rbac.authorization.k8s.io/v1", "kind: Role", "rules: []", "metadata: {name: 'leasehold:lock:a', namespace: ns}"}, "\n"))))
	revoked, err := rbac.New(&manifests)
	require.NoError(t, err)
	assert.NotContains(t, permissionsHintFor(revoked, user), "ns/a")
	assert.Contains(t, permissionsHintFor(revoked, auth.NewUser("job", "", user.Groups[:1], nil)), "has revoked")
}

func TestRoleOfALockTakesItsRightsAway(t *testing.T) {
	const role = "apiVersion: rbac.authorization.k8s.io/v1\nkind: Role\nrules: []\nmetadata: {name: 'leasehold:lock:mine', namespace: "
	assert.Equal(t, 403, openDoorWith(t, role+"ns}").do(t, "POST", leasesPath, leaseNamed("mine"), asHolder...).StatusCode)
	assert.Equal(t, 201, openDoorWith(t, role+"other}").do(t, "POST", leasesPath, leaseNamed("mine"), asHolder...).StatusCode)
}

func TestGroupOfALockTakesNoOtherRightAway(t *testing.T) {
	d := openDoorWith(t, `{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "RoleBinding", "metadata": {"name": "b", "namespace": "ns"},
		"roleRef": {"kind": "ClusterRole", "name": "edit"}, "subjects": [{"kind": "User", "name": "holder"}]}`)
	assert.Equal(t, 201, d.do(t, "POST", leasesPath, leaseNamed("other"), asHolder...).StatusCode)
}

func TestCreatingABindingNamesTheRemedy(t *testing.T) {
	got := openDoor(t).do(t, "POST", "/apis/rbac.authorization.k8s.io/v1/namespaces/ns/rolebindings", "{}")
	assert.Equal(t, 404, got.StatusCode)
	assert.Contains(t, got.body, "--rbac-path")
}

func TestOnlyUsersOfTheirOwnCertificateAreToldTheRemedy(t *testing.T) {
	for user, told := range map[string]bool{"alice": true, "behind-a-front-proxy": false} {
		state := &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{Subject: pkix.Name{CommonName: "alice"}}}}
		q := &request{http: &http.Request{TLS: state}}
		q.user = &auth.User{Name: user}
		_ = q.addPermissionsHint(rbac.Shipped(), apierrors.NewForbidden(schema.GroupResource{}, "", nil))
		assert.Equal(t, told, len(q.warnings) > 0, user)
	}
}
