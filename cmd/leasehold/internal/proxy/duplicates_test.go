package proxy

import (
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// pipeListener accepts the connections that are sent to it. Their source is "".
type pipeListener chan net.Conn

func (l pipeListener) Addr() net.Addr { return nil }
func (l pipeListener) Close() error   { close(l); return nil }

func (l pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

// dial connects to p, and returns p's side of the connection.
func (l pipeListener) dial(p *Proxy) *client {
	_, conn := net.Pipe()
	l <- conn
	synctest.Wait()
	p.clients.mu.Lock()
	defer p.clients.mu.Unlock()
	for c := range p.clients.all {
		if c.Conn == conn {
			return c
		}
	}
	return nil
}

func TestADuplicateDialIsDroppedOnlyIfTheFirstSucceeds(t *testing.T) {
	succeed := func(first *client) { first.established.Store(true) }
	for name, c := range map[string]struct {
		source          string
		before, between time.Duration
		first           func(*client)
		atOnce, finally int64 // connections that ask for a node
	}{
		"the first succeeds": {first: succeed, atOnce: 1, finally: 1},
		"the first fails":    {first: func(first *client) { first.cut() }, atOnce: 1, finally: 1},
		"the first hangs":    {first: func(*client) {}, atOnce: 1, finally: 2},
		"another address":    {source: "192.0.2.1", first: succeed, atOnce: 2, finally: 2},
		"not together":       {between: 2 * togetherWithin, first: succeed, atOnce: 2, finally: 2},
		"long after the cut": {before: 2 * reconnectTime, first: succeed, atOnce: 2, finally: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, listener := newProxy(Config{Patience: time.Hour}.withDefaults()), make(pipeListener)
			go func() { assert.NoError(t, p.Run(t.Context(), listener)) }()
			p.backends.duplicates.expect(c.source)
			time.Sleep(c.before)
			first := listener.dial(p)
			time.Sleep(c.between)
			listener.dial(p)
			assert.Equal(t, c.atOnce, p.unserved.Load(), name)

			c.first(first)
			time.Sleep(longestDuplicateWait)
			synctest.Wait()
			assert.Equal(t, c.finally, p.unserved.Load(), name)
			assert.Len(t, p.clients.all, int(c.finally), "%s: the others are closed", name)
			assert.Empty(t, p.backends.duplicates.bySource, name)
		})
	}
}

// found returns how many of so many simultaneous connections count as duplicates.
func (d *duplicates) found(t *testing.T, connections int) (n int) {
	for range connections {
		if d.pair(t.Context(), &client{accepted: time.Now()}) != nil {
			n++
		}
	}
	return n
}

func TestOneDuplicateIsExpectedOfEachHostWhoseRenewalWaitedThroughAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		noneReady         time.Duration
		renewal, expected bool
	}{
		"an outage":     {5 * time.Second, true, true},
		"a long outage": {longestPause + time.Second, true, true},
		"no renewal":    {5 * time.Second, false, false},
		"an election":   {time.Second, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFleet(t)
			for _, host := range f.hosts {
				if host.regular.Store(true); c.renewal {
					host.spoke.Add(1)
				}
			}
			f.killAll()
			time.Sleep(c.noneReady + sweepEvery/2)
			f.report(f.a, ready, "")
			time.Sleep(headStart)
			before := f.cut(f.hosts...)
			assert.Positive(t, before, name)
			assert.Zero(t, f.duplicates.found(t, 3000), "%s: electors are still reconnecting", name)

			time.Sleep(3 * sweepEvery)
			cut := f.cut(f.hosts...) - before
			assert.Positive(t, cut, name)
			assert.Equal(t, cut*oneIf(c.expected), f.duplicates.found(t, 3000), name)
			time.Sleep(longestEvacuation)
		})
	}
}
