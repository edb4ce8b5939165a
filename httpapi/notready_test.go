package httpapi

import (
	"net/http"
	"net/http/httptrace"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
)

func TestNodeWithoutQuorumRefusesAtOnceAndClosesTheConnection(t *testing.T) {
	d := openDoor(t)
	require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`).StatusCode)
	d.store.notReady = cluster.ErrUnavailable
	// keeps sends a request, and reports whether the next one can use the same connection.
	keeps := func(code int, method, path, body string) (reused bool) {
		assert.Equal(t, code, d.do(t, method, path, body).StatusCode, "%s %s", method, path)
		ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { reused = c.Reused }})
		next, err := http.NewRequestWithContext(ctx, "GET", d.server.URL+"/livez", nil)
		require.NoError(t, err)
		next.Header.Set("Authorization", "Bearer "+adminToken)
		got, err := d.client.Do(next)
		require.NoError(t, err)
		require.NoError(t, got.Body.Close())
		return reused
	}
	for _, request := range [][3]string{
		{"POST", leasesPath, `{"metadata":{"name":"b"}}`},
		{"DELETE", leasesPath + "/a"},
		{"GET", leasesPath + "/a"},
		{"GET", leasesPath},
		{"GET", leasesPath + "?watch=true"},
	} {
		assert.False(t, keeps(http.StatusServiceUnavailable, request[0], request[1], request[2]), "%s", request)
	}
	for _, path := range []string{leasesPath + "/a?resourceVersion=0", "/metrics", "/livez", "/version"} {
		assert.True(t, keeps(http.StatusOK, "GET", path, ""), path)
	}
}

func TestStartingNodeLetsAWriteWaitForItsFirstQuorum(t *testing.T) {
	d := openDoor(t)
	d.store.notReady = cluster.ErrUnavailable
	assert.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`).StatusCode)
}

func TestStoppingNodeSaysSoAndStillServes(t *testing.T) {
	d := openDoor(t)
	require.Equal(t, http.StatusOK, d.do(t, "GET", "/readyz", "").StatusCode)
	d.store.notReady = cluster.ErrClosed
	assert.Contains(t, d.do(t, "GET", "/readyz", "", "Authorization", "").body, "[-]shutdown failed")
	assert.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`).StatusCode)
}
