package flood

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	api "k8s.io/api/coordination/v1"
	"k8s.io/client-go/kubernetes/scheme"
)

// store answers creates with a status, and keeps the names of the Leases that it accepted.
type store struct {
	status int

	mu      sync.Mutex // guards what follows
	names   map[string]bool
	created int
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	var lease api.Lease
	if r.Method == http.MethodDelete {
		delete(s.names, path.Base(r.URL.Path))
	} else if w.WriteHeader(s.status); s.status == http.StatusCreated {
		_, _, _ = scheme.Codecs.UniversalDeserializer().Decode(body, nil, &lease)
		s.names[lease.Name] = true
		s.created++
	}
	_, _ = io.WriteString(w, "{}")
}

func floodOfCreates(t *testing.T, status int) (s *store, summary string, err error) {
	s = &store{status: status, names: make(map[string]bool)}
	server := httptest.NewServer(s)
	defer server.Close()
	summary, err = Run(t.Context(), Options{URL: server.URL, Kind: "flood-creates", For: time.Second, Bytes: 3 * large})
	return s, summary, err
}

func TestCreatesKeepTheirBoundAndLeaveNothing(t *testing.T) {
	s, summary, err := floodOfCreates(t, http.StatusCreated)
	require.NoError(t, err)
	assert.Contains(t, summary, "with status 201")
	assert.LessOrEqual(t, s.created, 3)
	assert.Empty(t, s.names)
}

func TestAFloodThatTheServerRejectsIsAnError(t *testing.T) {
	_, _, err := floodOfCreates(t, http.StatusUnauthorized)
	assert.ErrorContains(t, err, "no request succeeded")
}
