package httpapi

import (
	"bufio"
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

// withOneSlot runs a test in simulated time for each HTTP version, with a server that handles one request at a time.
func withOneSlot(t *testing.T, test func(t *testing.T, g *streamRig, h2 bool)) {
	for name, h2 := range map[string]bool{"HTTP/1.1": false, "HTTP/2": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newStreamRig(t, func(c *Config) { c.MaxInFlight = 1 })
				g.client.Transport = g.transport(h2, false)
				test(t, g, h2)
			})
		})
	}
}

// request sends a request without reading the answer's body.
func (d *door) request(t *testing.T, method, path string, body io.Reader) (*http.Response, error) {
	r, err := http.NewRequest(method, d.server.URL+path, body)
	require.NoError(t, err)
	r.Header.Set("Authorization", "Bearer "+adminToken)
	r.Header.Set("Accept-Encoding", "identity")
	return d.client.Do(r)
}

func TestWhoStopsInTheMiddleOfABodyLosesItsPlace(t *testing.T) {
	skip.UnderRace(t)
	withOneSlot(t, func(t *testing.T, g *streamRig, _ bool) {
		body, sent := io.Pipe()
		defer sent.Close()
		go func() { // an HTTP/1.1 client may not read the answer before it has sent its body
			if response, err := g.request(t, "POST", leasesPath, body); err == nil {
				assert.GreaterOrEqual(t, response.StatusCode, 400)
				response.Body.Close()
			}
		}()
		_, err := sent.Write([]byte(`{"metadata":`))
		require.NoError(t, err)
		g.assertTimesOut(t)
	})
}

func TestWhoStopsInTheMiddleOfAResponseLosesItsPlace(t *testing.T) {
	skip.UnderRace(t)
	withOneSlot(t, func(t *testing.T, g *streamRig, _ bool) {
		for i := range 2 { // more than the client buffers if the body is not read
			body := `{"metadata":{"name":"` + strconv.Itoa(i) + `"},"spec":{"holderIdentity":"` + strings.Repeat("x", 1<<20) + `"}}`
			require.Equal(t, http.StatusCreated, g.do(t, "POST", leasesPath, body).StatusCode)
		}
		list, err := g.request(t, "GET", leasesPath, nil)
		require.NoError(t, err)
		defer list.Body.Close()
		require.Equal(t, http.StatusOK, list.StatusCode)
		g.assertTimesOut(t)
	})
}

// assertTimesOut checks that a request which has just arrived runs until requestTimeout, and then leaves its slot to the next.
func (g *streamRig) assertTimesOut(t *testing.T) {
	t.Helper()
	time.Sleep(requestTimeout - time.Second)
	require.EqualValues(t, 1, g.open.Load(), "the request is not waiting for its client")
	time.Sleep(10 * time.Second) // closing TLS on a pipe that nobody reads takes 5 s
	require.Zero(t, g.open.Load(), "the request is still running")
	assert.Equal(t, http.StatusOK, g.do(t, "GET", leasesPath+"?labelSelector=none", "").StatusCode)
}

func TestAWatchLastsLongerThanARequestMay(t *testing.T) {
	skip.UnderRace(t)
	withOneSlot(t, func(t *testing.T, g *streamRig, h2 bool) {
		watch, err := g.request(t, "GET", leasesPath+"?watch=true&timeoutSeconds=600", nil)
		require.NoError(t, err)
		defer watch.Body.Close()
		require.Equal(t, h2, watch.ProtoMajor == 2)

		time.Sleep(2 * requestTimeout)
		require.Equal(t, http.StatusCreated, g.do(t, "POST", leasesPath, `{"metadata":{"name":"late"}}`).StatusCode)
		event, err := bufio.NewReader(watch.Body).ReadString('\n')
		require.NoError(t, err)
		assert.Contains(t, event, `"type":"ADDED"`)
		assert.Contains(t, event, `"name":"late"`)
	})
}
