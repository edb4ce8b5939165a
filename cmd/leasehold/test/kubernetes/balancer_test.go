package kubernetes

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
)

// balancer spreads requests over kube-apiservers, as an administrator, and repeats none. It sees what client-go would hide by a retry.
type balancer struct {
	config *rest.Config // of its clients

	mu       sync.Mutex // guards what follows, and each backend's busy
	backends []*backend
	turn     int
	seen     tally
}

type backend struct {
	server *apiserver
	proxy  *httputil.ReverseProxy
	busy   int // requests under way, without watches
}

// tally counts requests other than watches.
type tally struct {
	requests       int
	slowest        time.Duration
	slowestRequest string
	failures       []string
	outdated       int            // lists from a version that the store does not have; an informer then asks without one
	conflicts      map[string]int // of updates, by the name of the Lease
}

func startBalancer(t *testing.T) *balancer {
	b := &balancer{seen: tally{conflicts: map[string]int{}}}
	server := httptest.NewServer(b)
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	b.config = &rest.Config{Host: server.URL, QPS: -1}
	return b
}

func (b *balancer) add(t *testing.T, server *apiserver) {
	target, err := url.Parse(server.config.Host)
	require.NoError(t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport, err = rest.TransportFor(server.config)
	require.NoError(t, err)
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, err error) {
		http.Error(w, err.Error(), http.StatusBadGateway)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.backends = append(b.backends, &backend{server: server, proxy: proxy})
}

// drain returns once a kube-apiserver has only watches left, and gets no more requests.
func (b *balancer) drain(t *testing.T, server *apiserver) {
	b.mu.Lock()
	i := slices.IndexFunc(b.backends, func(e *backend) bool { return e.server == server })
	leaving := b.backends[i]
	b.backends = slices.Delete(b.backends, i, i+1)
	b.mu.Unlock()
	require.Eventually(t, func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return leaving.busy == 0
	}, patience, poll)
}

// take returns what was counted since its last call.
func (b *balancer) take() tally {
	b.mu.Lock()
	defer b.mu.Unlock()
	seen := b.seen
	b.seen = tally{conflicts: map[string]int{}}
	return seen
}

func (b *balancer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	watching := r.URL.Query().Has("watch")
	b.mu.Lock()
	b.turn++
	to := b.backends[b.turn%len(b.backends)]
	if !watching {
		to.busy++
	}
	b.mu.Unlock()
	if watching {
		to.proxy.ServeHTTP(w, r)
		return
	}

	began, answer := time.Now(), &answer{ResponseWriter: w}
	defer func() { // also after the panic with which the proxy ends a broken answer
		b.mu.Lock()
		defer b.mu.Unlock()
		to.busy--
		b.seen.count(r, answer, time.Since(began))
	}()
	to.proxy.ServeHTTP(answer, r)
	answer.whole = true
}

func (s *tally) count(r *http.Request, a *answer, took time.Duration) {
	s.requests++
	if took > s.slowest {
		s.slowest, s.slowestRequest = took, r.Method+" "+r.URL.Path
	}
	tooLarge := a.code == http.StatusGatewayTimeout && strings.Contains(a.refusal.String(), "Too large resource version")
	switch {
	case a.whole && a.code < http.StatusBadRequest:
	case a.code == http.StatusNotFound && r.Method == http.MethodGet:
	case a.code == http.StatusConflict && r.Method == http.MethodPost: // two electors create one Lease
	case a.code == http.StatusConflict && path.Dir(r.URL.Path) == "/api/v1/nodes": // kube-controller-manager's taint races its status update
	case a.code == http.StatusConflict && r.Method == http.MethodPut:
		if path.Base(path.Dir(r.URL.Path)) == "leases" {
			s.conflicts[path.Base(r.URL.Path)]++
		}
	case (a.code == http.StatusGone || tooLarge) && r.URL.Query().Has("resourceVersion"):
		s.outdated++
	default:
		s.failures = append(s.failures, fmt.Sprintf("%s %s %s: %d after %s: %.300q",
			time.Now().Format(time.TimeOnly), r.Method, r.URL, a.code, took.Round(time.Millisecond), a.refusal.String()))
	}
}

// answer notes a response's status, and its body if it is an error.
type answer struct {
	http.ResponseWriter
	code    int
	refusal bytes.Buffer
	whole   bool
}

func (a *answer) WriteHeader(code int) {
	a.code = code
	a.ResponseWriter.WriteHeader(code)
}

func (a *answer) Write(data []byte) (int, error) {
	if a.code >= http.StatusBadRequest {
		a.refusal.Write(data)
	}
	return a.ResponseWriter.Write(data)
}
