package fleet

import (
	"context"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSpreadDisconnectsAHostWhoseWatchStayedOnAnOldConnection(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/watch":
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		case "/goaway":
			w.Header().Set("Connection", "close")
		}
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()

	f := &fleet{options: Options{URLs: []string{server.URL}, Nodes: []string{"n1"}, Hosts: []Identity{{Name: "host"}},
		CA: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})}}
	h, err := newHost(&f.options, 0, &f.tally)
	require.NoError(t, err)
	defer h.disconnect()
	f.hosts = []*host{h}
	client := h.client.RESTClient()
	watch, err := client.Get().AbsPath("/watch").Stream(t.Context())
	require.NoError(t, err)
	defer watch.Close()

	cancelled, cancel := context.WithCancel(t.Context())
	cancel() // spread must not wait for renewals
	require.NoError(t, f.spread(cancelled))
	require.EqualValues(t, 1, h.open.Load(), "a single connection stays")

	for _, path := range []string{"/goaway", "/renew"} {
		require.NoError(t, client.Get().AbsPath(path).Do(t.Context()).Error())
	}
	require.EqualValues(t, 2, h.open.Load())

	require.ErrorIs(t, f.spread(cancelled), context.Canceled)
	require.Zero(t, h.open.Load())
	_, err = io.ReadAll(watch)
	assert.Error(t, err, "the watch is closed")
}
