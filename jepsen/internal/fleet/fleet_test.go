package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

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

func TestHostsConnectNoFasterThanTheServersRespond(t *testing.T) {
	for response, want := range map[time.Duration]int{time.Millisecond: connectsPerSecond, time.Second: connectsAtOnce} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			var started atomic.Int32
			err := pace(ctx, make([]*host, 60*connectsPerSecond), time.Minute, func(*host) error {
				started.Add(1)
				time.Sleep(response)
				return nil
			})
			require.ErrorIs(t, err, context.DeadlineExceeded)
			assert.InDelta(t, 10*want, started.Load(), 2, "responses take %s", response)
		})
	}
}

func TestRecoveryLastsUntilTheLastLateRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := new(fleet)
		h := &host{tally: &f.tally}
		var replies bytes.Buffer
		c := &Client{requests: json.NewEncoder(io.Discard), replies: json.NewDecoder(&replies)}
		for _, gap := range []time.Duration{25 * time.Second, renewEvery} {
			h.acknowledge(time.Now())
			replies.WriteString("{}")
			require.NoError(t, c.Strike("fault", nil, false))
			for _, pause := range []time.Duration{gap, renewEvery} {
				time.Sleep(pause)
				h.acknowledge(time.Now())
			}
			require.NoError(t, json.NewEncoder(&replies).Encode(f.respond(t.Context(), askSettle)))
			require.NoError(t, c.Settle())
		}
		assert.Equal(t, 25*time.Second, c.Turns[0].Recovery)
		assert.Zero(t, c.Turns[1].Recovery)

		replies.WriteString(`{} {"Error": "hosts do not renew"}`)
		require.NoError(t, c.Strike("fault", nil, false))
		require.Error(t, c.Settle())
		assert.Contains(t, table(c.Turns), "did not recover")
	})
}
