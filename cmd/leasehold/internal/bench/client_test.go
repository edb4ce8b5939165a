package bench

import (
	"crypto/tls"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestWorkersKeepTheirConnectionsToAServerThatPrefersHTTP1(t *testing.T) {
	const workers = 8
	var hellos, requests atomic.Int64
	rounds := []chan struct{}{make(chan struct{}), make(chan struct{})} // closed when all workers have a request open
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		n := requests.Add(1)
		round := rounds[(n-1)/workers]
		if n%workers == 0 {
			close(round)
		}
		<-round
	}))
	server.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		assert.Equal(t, []string{"h2", "http/1.1"}, hello.SupportedProtos)
		hellos.Add(1)
		return nil, nil
	}}
	server.StartTLS()
	defer server.Close()
	clients, err := Target{URLs: []string{server.URL}, TLS: &tls.Config{InsecureSkipVerify: true}}.dial(1)
	require.NoError(t, err)
	defer hangUp(clients)
	for range rounds {
		require.NoError(t, forEach(t.Context(), workers, workers, func(_ int, s *scratch) error {
			return clients[0].prepare(http.MethodGet, "/", "", "").send(t.Context(), nil, &s.reply)
		}))
	}
	assert.EqualValues(t, workers, hellos.Load())
}
