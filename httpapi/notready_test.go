package httpapi

import (
	"errors"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"testing"
	"time"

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
		return d.reusesConnection(t)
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

func TestReadyzEscapesControlCharacters(t *testing.T) {
	d := openDoor(t)
	d.store.notReady = errors.New("n2: \x1b[2J\u009b\n[+]quorum ok")
	for _, path := range []string{"/readyz?verbose", "/readyz/quorum"} {
		assert.Contains(t, d.do(t, "GET", path, "").body, `n2: \x1b[2J\u009b\n[+]quorum ok`, path)
	}
}

// electingStore is not ready for as long as its election lasts.
type electingStore struct {
	Store
	reason  atomic.Pointer[error]
	checked chan struct{} // gets a value for each check of the readiness that someone waits for
}

func (s *electingStore) Ready() error {
	reason := s.reason.Load()
	select {
	case s.checked <- struct{}{}:
	default:
	}
	if reason == nil {
		return nil
	}
	return *reason
}

func openElectingDoor(t *testing.T, deadline time.Duration) (*door, *electingStore) {
	store := &electingStore{Store: newOneNode(t), checked: make(chan struct{})}
	d := openDoorAt(t, store, func(c *Config) { c.Electing, c.Deadline = func() bool { return true }, deadline })
	require.Equal(t, http.StatusOK, d.do(t, "GET", "/readyz", "").StatusCode)
	store.reason.Store(&cluster.ErrUnavailable)
	return d, store
}

// reusesConnection reports whether the next request finds the connection of the last one open.
func (d *door) reusesConnection(t *testing.T) (reused bool) {
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { reused = c.Reused }})
	next, err := http.NewRequestWithContext(ctx, "GET", d.server.URL+"/livez", nil)
	require.NoError(t, err)
	next.Header.Set("Authorization", "Bearer "+adminToken)
	got, err := d.client.Do(next)
	require.NoError(t, err)
	require.NoError(t, got.Body.Close())
	return reused
}

func TestRequestsWaitForAnElection(t *testing.T) {
	d, store := openElectingDoor(t, time.Minute)
	assert.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`).StatusCode)
	assert.Equal(t, http.StatusOK, d.do(t, "GET", leasesPath+"/a", "").StatusCode)

	watched := make(chan int)
	go func() { watched <- d.do(t, "GET", leasesPath+"?watch=true&timeoutSeconds=1", "").StatusCode }()
	select {
	case <-store.checked:
	case code := <-watched:
		t.Fatalf("the watch got %d before the election had ended", code)
	}
	store.reason.Store(nil)
	assert.Equal(t, http.StatusOK, <-watched)
}

func TestALongElectionClosesNoConnection(t *testing.T) {
	d, _ := openElectingDoor(t, time.Millisecond)
	assert.Equal(t, http.StatusServiceUnavailable, d.do(t, "GET", leasesPath+"?watch=true", "").StatusCode)
	assert.True(t, d.reusesConnection(t))
	health := d.do(t, "GET", "/readyz", "", "Authorization", "")
	assert.Equal(t, http.StatusInternalServerError, health.StatusCode)
	assert.NotEmpty(t, health.Header.Get(ElectionHeader))
}

func TestAnElectionDoesNotExcuseASlowDisk(t *testing.T) {
	d, store := openElectingDoor(t, time.Minute)
	store.reason.Store(new(errors.New("disk is not responding")))
	assert.Empty(t, d.do(t, "GET", "/readyz", "").Header.Get(ElectionHeader))
	assert.Equal(t, http.StatusServiceUnavailable, d.do(t, "GET", leasesPath, "").StatusCode)
	assert.False(t, d.reusesConnection(t))
}

func TestAConnectionOverTheLimitServesOneRequestAndNoWatch(t *testing.T) {
	d := openDoor(t, func(c *Config) {
		c.QueueWait, c.Admit = time.Millisecond, func(_ *http.Request, user string) bool { return user != "admin" }
	})
	assert.Equal(t, http.StatusOK, d.do(t, "GET", "/readyz", "").StatusCode)
	assert.True(t, d.reusesConnection(t), "health checks are exempt")
	assert.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`).StatusCode)
	assert.False(t, d.reusesConnection(t))
	watch := d.do(t, "GET", leasesPath+"?watch=true", "")
	assert.Equal(t, http.StatusTooManyRequests, watch.StatusCode)
	assert.Contains(t, watch.body, "too many connections")
	assert.False(t, d.reusesConnection(t))
}
