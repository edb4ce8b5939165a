package raftnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheSameSnapshotComesEverSlower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		closed := make(chan struct{})
		i := &installs{logger: hclog.NewNullLogger(), closed: closed}
		var pauses []time.Duration
		for range 11 {
			start := time.Now()
			require.NoError(t, i.wait("b", 7, 40))
			pauses = append(pauses, time.Since(start)/time.Second)
			i.installed("b", 40)
		}
		assert.Equal(t, []time.Duration{0, 0, 1, 2, 4, 8, 16, 32, 60, 60, 60}, pauses)

		i.progressed("b")
		start := time.Now()
		require.NoError(t, i.wait("b", 7, 40))
		i.installed("b", 40)
		require.NoError(t, i.wait("b", 7, 40))
		assert.Zero(t, time.Since(start))
		i.installed("b", 40)

		i.attach(func(raft.ServerID, uint64) bool { return false })
		require.ErrorIs(t, i.wait("b", 7, 40), errReleased)
		i.attach(func(raft.ServerID, uint64) bool { return true })
		close(closed)
		require.ErrorIs(t, i.wait("b", 7, 40), raft.ErrTransportShutdown)
	})
}

// A busy leader compacts its log during each pause, so a peer that waited for a snapshot would always need another.
func TestALaterSnapshotDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		i, start := &installs{logger: hclog.NewNullLogger()}, time.Now()
		for index := range uint64(10) {
			require.NoError(t, i.wait("b", 7, 40+index))
			i.installed("b", 40+index)
		}
		assert.Zero(t, time.Since(start))
	})
}

// If the link to a peer breaks again and again, the leader must neither wait nor advise to wipe the peer.
func TestASnapshotThatDidNotArriveDoesNotSlowTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, unconnected := raft.NewInmemTransport("a")
		transport := New(unconnected, "a", hclog.NewNullLogger())
		defer transport.Close()
		start := time.Now()
		for range 10 {
			require.Error(t, transport.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{}, &raft.InstallSnapshotResponse{}, nil))
		}
		assert.Zero(t, time.Since(start))
	})
}
