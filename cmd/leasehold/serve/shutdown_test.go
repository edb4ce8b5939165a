package serve

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/test/bufconn"

	"github.com/leasehold/leasehold/httpapi"
)

func TestAStoppingServerAnswersOnceMoreOnAnOpenConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		listener := bufconn.Listen(4096)
		server := newAPIServer(&http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}, listener)
		go server.Serve(listener)
		client := http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return listener.Dial() }}}
		response, err := client.Post("http://node", "", nil)
		require.NoError(t, err)
		require.False(t, response.Close)

		stopped := make(chan error, 1)
		go func() { stopped <- server.shutdown(t.Context()) }()
		synctest.Wait()
		response, err = client.Post("http://node", "", nil)
		require.NoError(t, err)
		assert.True(t, response.Close)
		assert.NoError(t, <-stopped)
	})
}

// readiness is a node that is ready for as long as its channel is open.
type readiness struct {
	httpapi.Store
	serving chan struct{}
}

func (r *readiness) Ready() error             { return nil }
func (r *readiness) Serving() <-chan struct{} { return r.serving }

func TestLeavingEndsReadinessAndWatches(t *testing.T) {
	store := newLeavingStore(&readiness{serving: make(chan struct{})}, nil)
	serving := store.Serving()
	assert.NoError(t, store.Ready())

	store.leave()
	assert.ErrorIs(t, store.Ready(), errLeaving)
	<-store.Serving()
	store.endWatches(0)
	<-serving
}

func TestAStoppingNodeEndsTheWatchesOfAFleetGradually(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hosts = 2000
		store := newLeavingStore(&readiness{serving: make(chan struct{})}, func() int { return hosts })
		var ended atomic.Int64
		for range hosts {
			serving := store.Serving()
			go func() { <-serving; ended.Add(1) }()
		}
		server := newAPIServer(&http.Server{}, bufconn.Listen(1))
		var stopped sync.WaitGroup
		stopped.Go(func() { drain(store, server, func() {}, Config{ShutdownGrace: time.Second}, hclog.NewNullLogger()) })
		time.Sleep(10 * time.Second)
		assert.InDelta(t, hosts/2, ended.Load(), hosts/5)
		assert.False(t, server.closing.Load(), "renewals would bring the other hosts' reconnections forward")
		stopped.Wait()
		synctest.Wait()
		assert.EqualValues(t, hosts, ended.Load())
	})
}

func TestWatchesEndWithTheNodesOwnReadinessAndBeginAnew(t *testing.T) {
	node := &readiness{serving: make(chan struct{})}
	store := newLeavingStore(node, nil)
	first := store.Serving()
	close(node.serving)
	<-first
	<-store.Serving()

	node.serving = make(chan struct{})
	select {
	case <-store.Serving():
		t.Fatal("ready again, but watches would end at once")
	default:
	}
	store.leave()
	store.endWatches(0)
}
