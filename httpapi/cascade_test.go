package httpapi

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/auth"
)

// proxied takes each request with the header Via for one of a front proxy.
type proxied struct{}

func (proxied) Authenticate(r *http.Request) (*auth.User, error) {
	return &auth.User{Name: "admin", Groups: []string{auth.Masters}, Forwarded: r.Header.Get("Via") != ""}, nil
}

func collected() bool { return true }

func openJoinedDoor(t *testing.T) *door {
	d := openDoor(t, func(c *Config) { c.Authenticator, c.GarbageCollected = proxied{}, collected })
	d.store.change(t, fsm.OpCreate, "ns", "a", nil)
	return d
}

func TestAForwardedDeleteWaitsForTheGarbageCollector(t *testing.T) {
	const lease, merge = leasesPath + "/a", "application/merge-patch+json"
	for path, finalizer := range map[string]string{
		lease + "?propagationPolicy=Orphan":      "orphan",
		lease + "?orphanDependents=true":         "orphan",
		lease + "?propagationPolicy=Foreground":  "foregroundDeletion",
		leasesPath + "?propagationPolicy=Orphan": "orphan",
	} {
		d := openJoinedDoor(t)
		require.Equal(t, 200, d.do(t, "DELETE", path, "", "Via", "proxy").StatusCode, path)
		waits := func(after answer) {
			t.Helper()
			require.Equal(t, 200, after.StatusCode, after.body)
			got := d.do(t, "GET", lease, "").body
			require.Contains(t, got, `"finalizers":["`+finalizer+`"]`, path)
			require.Contains(t, got, "deletionTimestamp", path)
		}
		for _, via := range []string{"proxy", ""} {
			waits(d.do(t, "PATCH", lease, `{"spec":{"holderIdentity":"by `+via+`"}}`, "Content-Type", merge, "Via", via))
			waits(d.do(t, "PUT", lease, d.do(t, "GET", lease, "").body, "Via", via))
			waits(d.do(t, "PATCH", lease+"?fieldManager=m", `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"a"}}`,
				"Content-Type", "application/apply-patch+yaml", "Via", via))
			waits(d.do(t, "DELETE", lease, "", "Via", via))
			waits(d.do(t, "DELETE", leasesPath, "", "Via", via))
		}
		require.Equal(t, 200, d.do(t, "PATCH", lease, `{"metadata":{"finalizers":null}}`, "Content-Type", merge, "Via", "proxy").StatusCode)
		assert.Equal(t, 404, d.do(t, "GET", lease, "").StatusCode, path)
	}
}

func TestTheServersOwnWritesWaitForTheGarbageCollector(t *testing.T) {
	d := openJoinedDoor(t)
	d.do(t, "DELETE", leasesPath+"/a?propagationPolicy=Orphan", "", "Via", "proxy")
	writer, err := NewWriter(d.store, "test")
	require.NoError(t, err)
	writer.GarbageCollected = collected
	stored := func() *coordinationv1.Lease {
		version := d.store.State().Get(ofLeases.Key("ns", "a"))
		require.NotNil(t, version)
		lease, err := ofLeases.Open(version)
		require.NoError(t, err)
		return lease.(*coordinationv1.Lease)
	}
	require.NoError(t, writer.Update(t.Context(), stored()))
	require.NoError(t, writer.Delete(t.Context(), stored()))
	assert.Equal(t, []string{"orphan"}, stored().Finalizers)
}

func TestADeleteInTheBackgroundEndsTheWait(t *testing.T) {
	for _, via := range []string{"proxy", ""} {
		d := openJoinedDoor(t)
		d.do(t, "DELETE", leasesPath+"/a?propagationPolicy=Foreground", "", "Via", "proxy")
		d.do(t, "DELETE", leasesPath+"/a?propagationPolicy=Background", "", "Via", via)
		assert.Equal(t, 404, d.do(t, "GET", leasesPath+"/a", "").StatusCode)
	}
}

func TestADirectDeleteDoesNotBeginToWait(t *testing.T) {
	d := openJoinedDoor(t)
	d.do(t, "DELETE", leasesPath+"/a?propagationPolicy=Foreground", "")
	assert.Equal(t, 404, d.do(t, "GET", leasesPath+"/a", "").StatusCode)
}

func TestADirectDeleteCannotOrphanTheDependentsOfAKubernetesCluster(t *testing.T) {
	const lease = leasesPath + "/a"
	for _, path := range []string{
		lease + "?propagationPolicy=Orphan",
		lease + "?orphanDependents=true",
		leasesPath + "?propagationPolicy=Orphan",
	} {
		d := openJoinedDoor(t)
		before := d.do(t, "GET", lease, "").body
		response := d.do(t, "DELETE", path, "")
		assert.Equal(t, 400, response.StatusCode, path)
		assert.Contains(t, response.body, "send this delete to kube-apiserver", path)
		assert.Equal(t, before, d.do(t, "GET", lease, "").body, path)

		require.Equal(t, 200, d.do(t, "DELETE", path, "", "Via", "proxy").StatusCode, path)
		assert.Equal(t, 200, d.do(t, "DELETE", path, "").StatusCode, "the finalizer is stored now: %s", path)
		assert.Contains(t, d.do(t, "GET", lease, "").body, `"finalizers":["orphan"]`, path)
	}
}
