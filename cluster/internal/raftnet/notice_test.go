package raftnet

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
)

// answered returns the transport of a node "a" in a bubble, and the number of calls that its peer "b" has answered.
func answered(t *testing.T, answer func(call int64) any) (*Transport, *atomic.Int64) {
	_, wire := raft.NewInmemTransport("a")
	_, peer := raft.NewInmemTransport("b")
	wire.Connect("b", peer)
	transport := New(wire, "a", hclog.NewNullLogger())
	transport.ElectionTimeout = time.Second
	t.Cleanup(func() { _ = transport.Close() })
	var calls atomic.Int64
	go func() {
		for {
			select {
			case call := <-peer.Consumer():
				call.Respond(answer(calls.Add(1)), nil)
			case <-t.Context().Done():
				return
			}
		}
	}()
	return transport, &calls
}

func TestANoticeNamesOnlyWhatTheFollowerHoldsAndArrivesAsAnEmptyAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		transport, _ := answered(t, nil)
		assert.Empty(t, transport.Notice("b", 3, 9, 3).Append(nil))
		transport.matches.note("b", 3, 7, 2)
		assert.Equal(t, Notice{3, 7, 2}, transport.Notice("b", 3, 9, 3))
		assert.Equal(t, Notice{3, 5, 1}, transport.Notice("b", 3, 5, 1))
		assert.Zero(t, transport.Notice("b", 4, 5, 1), "the follower's log is known only in the term that learned of it")

		transport.Heed("c", nil) // a response without a notice
		transport.Heed("c", Notice{3, 7, 2}.Append(nil))
		want := &raft.AppendEntriesRequest{RPCHeader: headerOf("c"), Term: 3, PrevLogEntry: 7, PrevLogTerm: 2, LeaderCommitIndex: 7}
		assert.Equal(t, want, <-transport.notices)
	})
}
