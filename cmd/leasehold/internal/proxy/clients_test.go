package proxy

import (
	"bytes"
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// talker is a connection that always has bytes to read.
type talker struct{ net.Conn }

func (talker) Read(buffer []byte) (int, error) { return len(buffer), nil }

func (c *client) speak() { _, _ = c.Read(make([]byte, 1)) }

// room admits named connections, and records which of them were cut.
type room struct {
	*clients
	t   *testing.T
	log bytes.Buffer
	cut []string
}

func newRoom(t *testing.T, limit int) *room {
	r := &room{t: t}
	r.clients = newClients(Config{MaxConnections: limit, Logger: hclog.New(&hclog.LoggerOptions{Output: &r.log})}.withDefaults())
	return r
}

func (r *room) enter(source, name string) *client {
	c := &client{Conn: talker{}, source: source, accepted: time.Now(), cut: func() { r.cut = append(r.cut, name) }}
	require.True(r.t, r.tryAdmit(c) || r.await(r.t.Context(), c))
	return c
}

func TestAFullBalancerClosesTheLongestSilentConnectionOfTheLargestSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoom(t, 4)
		r.enter("10.0.0.1", "informer")
		elector := r.enter("10.0.0.2", "elector")
		for _, name := range []string{"first leak", "second leak"} {
			time.Sleep(time.Minute)
			r.enter("10.0.0.2", name)
		}
		time.Sleep(time.Minute)
		elector.speak()
		r.enter("10.0.0.2", "new")
		r.enter("10.0.0.3", "new")

		assert.Equal(t, []string{"first leak", "second leak"}, r.cut)
		assert.EqualValues(t, 2, r.full.Load())
		assert.EqualValues(t, 2, r.evicted.Load())
		assert.Equal(t, 1, strings.Count(r.log.String(), "balancer is full"))
		assert.Contains(t, r.log.String(), "largest_source=10.0.0.2 its_connections=3")
	})
}

func TestConnectionsThatSpeakYieldOnlyToAnotherSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoom(t, 2)
		first, second := r.enter("10.0.0.1", "busy"), r.enter("10.0.0.1", "busy")
		time.Sleep(time.Minute)
		first.speak()
		second.speak()
		time.AfterFunc(2*time.Second, func() { r.remove(first) })
		r.enter("10.0.0.1", "busy")
		assert.Empty(t, r.cut)
		r.enter("10.0.0.2", "other")
		assert.Equal(t, []string{"busy"}, r.cut)
	})
}

func TestAYoungLeakGoesBeforeAnElectorThatHasBeenSilentLonger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoom(t, 2)
		elector := r.enter("10.0.0.1", "elector")
		time.Sleep(time.Minute)
		elector.speak()
		time.Sleep(time.Millisecond)
		r.enter("10.0.0.1", "leak")
		r.enter("10.0.0.1", "new")
		assert.Equal(t, []string{"leak"}, r.cut)
	})
}

// backlog is a listener in memory.
type backlog chan net.Conn

func (b backlog) Accept() (net.Conn, error) {
	if conn, open := <-b; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}
func (b backlog) Close() error   { close(b); return nil }
func (b backlog) Addr() net.Addr { return nil }

type from struct {
	talker
	ip net.IP
}

func (f from) RemoteAddr() net.Addr { return &net.TCPAddr{IP: f.ip} }
func (f from) Close() error         { return nil }

func TestAWaitingConnectionOfTheLargestSourceDoesNotKeepOthersOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := Config{MaxConnections: 2, Patience: time.Hour}.withDefaults() // without backends nothing is dialled
		p := newProxy(config)
		r := &room{t: t, clients: p.clients}
		first, second := r.enter("10.0.0.1", "busy"), r.enter("10.0.0.1", "busy")
		listener := make(backlog, 2)
		listener <- from{ip: net.IPv4(10, 0, 0, 1)}
		listener <- from{ip: net.IPv4(10, 0, 0, 2)}
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() { _ = p.Run(ctx, listener) }()
		admitted := false
		for range 30 {
			time.Sleep(time.Second / 2)
			p.clients.mu.Lock()
			admitted = admitted || p.clients.bySource["10.0.0.2"] > 0
			p.clients.mu.Unlock()
			first.speak()
			second.speak()
		}
		assert.True(t, admitted, "within 15 s")
	})
}

func TestAFullBalancerClosesStalledHandshakesBeforeEstablishedHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRoom(t, 2)
		r.enter("10.0.0.1", "host").established.Store(true)
		time.Sleep(5 * time.Second)
		r.enter("10.0.0.1", "stalled")
		time.Sleep(2 * time.Second)
		r.enter("10.0.0.1", "new")
		assert.Equal(t, []string{"stalled"}, r.cut)
	})
}
