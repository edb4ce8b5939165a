package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/leasehold/leasehold/httpapi/auth"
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
		{"PATCH", leasesPath + "/mine", "{}", 403},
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
		q.tellRemedy(apierrors.NewForbidden(schema.GroupResource{}, "", nil))
		assert.Equal(t, told, len(q.warnings) > 0, user)
	}
}
