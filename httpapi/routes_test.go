package httpapi

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm"
)

func TestThePathAndTheMethodSayWhatARequestAsksFor(t *testing.T) {
	s := newServer(t, newOneNode(t))
	a := fsm.Key{Resource: "leases", Namespace: "ns", Name: "a"}
	all, some := fsm.Key{Resource: "leases"}, fsm.Key{Resource: "leases", Namespace: "ns"}
	for _, c := range []struct {
		method, url string
		verb        string
		key         fsm.Key
		known       bool
	}{
		{"PUT", leasesPath + "/a", "update", a, true},
		{"PUT", leasesPath + "/a/", "update", a, true},
		{"POST", leasesPath + "/a", "create", a, false},
		{"GET", leasesPath, "list", some, true},
		{"GET", leasesPath + "?watch=true", "watch", some, true},
		{"DELETE", leasesPath, "deletecollection", some, true},
		{"GET", "/apis/coordination.k8s.io/v1/leases", "list", all, true},
		{"DELETE", "/apis/coordination.k8s.io/v1/leases", "deletecollection", all, false},
		{"GET", "/apis/coordination.k8s.io/v1/watch/leases", "watch", all, true},
		{"PATCH", "/api/v1/namespaces/ns", "patch", fsm.Key{Resource: "namespaces", Namespace: "ns", Name: "ns"}, true},
		{"GET", "/apis/apps/v1/namespaces/ns/deployments/a", "get", fsm.Key{Resource: "deployments", Namespace: "ns", Name: "a"}, false},
		{"GET", "/readyz", "get", fsm.Key{}, true},
		{"GET", "/nowhere", "get", fsm.Key{}, false},
	} {
		t.Run(c.method+" "+c.url, func(t *testing.T) {
			got := s.routes.find(httptest.NewRequest(c.method, c.url, nil))
			assert.Equal(t, c.verb, got.verb)
			assert.Equal(t, c.key, got.key)
			assert.Equal(t, c.known, got.supported)
			assert.NotNil(t, got.handler)
		})
	}
}

// Escaped characters in a path count as the characters themselves, as in kube-apiserver, also for authorization.
func TestEscapesInPathsAreWhatTheyStandFor(t *testing.T) {
	d := openDoor(t)
	require.Equal(t, 201, d.do(t, "POST", leasesPath, `{"metadata":{"name":"held"}}`).StatusCode)
	for _, c := range []struct {
		path        string
		admin, user int
	}{
		{"/%61pis/coordination.k8s.io/v1/namespaces/ns/lease%73/%68eld", 200, 403},
		{"/apis/coordination.k8s.io/v1/namespaces/ns%2Fleases/held", 200, 403},
		{"/apis/coordination.k8s.io/v1/namespaces/ns/leases%2fheld%2F", 200, 403},
		{"/apis%2Fcoordination.k8s.io%2Fv1", 200, 200},
		{"/api/v1/namespace%73/ns", 200, 403},
		{"/heal%74hz", 200, 200},
		{"/apis/coordination.k8s.io/v1/namespaces/ns/leases/a%2Fb", 404, 403},
		{"/apis/coordination.k8s.io/v1/namespaces/ns/leases/%2568eld", 400, 403},
		{"/apis/coordination.k8s.io/v1/namespaces/ns%2F/leases", 404, 403},
		{"/healthz/%2e%2e/apis/coordination.k8s.io/v1/leases", 404, 403},
		{"/version%3Fx", 404, 403},
	} {
		assert.Equal(t, c.admin, d.do(t, "GET", c.path, "").StatusCode, c.path)
		assert.Equal(t, c.user, d.do(t, "GET", c.path, "", "Authorization", "Bearer "+userToken).StatusCode, c.path)
	}
}

// Within the API a path may end with an additional slash, other paths may not, as in kube-apiserver.
func TestSlashesAtTheEnd(t *testing.T) {
	d := openDoor(t, func(c *Config) { c.Extra = map[string]Extra{"/extra": {Method: "GET"}} })
	for _, path := range []string{leasesPath, "/apis", "/apis/coordination.k8s.io", "/api/v1/namespaces", "/version"} {
		assert.Equal(t, http.StatusOK, d.do(t, "GET", path+"/", "").StatusCode, path)
	}
	for _, path := range []string{"/healthz", "/livez/ping", "/readyz", "/metrics", "/extra", "/openapi/v2", "/openapi/v3", "/openapi/v3/apis/coordination.k8s.io/v1"} {
		got := d.do(t, "GET", path+"/", "")
		assert.Equal(t, http.StatusNotFound, got.StatusCode, path)
		assert.Equal(t, "404 page not found\n", got.body, path)
	}
}
