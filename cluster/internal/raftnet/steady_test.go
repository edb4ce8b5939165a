package raftnet

import (
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A leader that freezes while it sends a snapshot must not block the receiver's main goroutine, which reads the snapshot: the receiver
// must be able to elect another leader.
func TestASnapshotThatStopsComingIsGivenUp(t *testing.T) {
	ports := openPorts(t, "a", "b")
	leader := Network(ports["a"], anyIncarnation, hclog.NewNullLogger())
	defer leader.Close()
	follower := Network(ports["b"], anyIncarnation, hclog.NewNullLogger())
	defer follower.Close()
	sent := make(chan error)
	frozen, thaw := io.Pipe()
	go func() {
		var answer raft.InstallSnapshotResponse
		sent <- leader.InstallSnapshot("b", "b", &raft.InstallSnapshotRequest{Size: 1 << 20}, &answer, frozen)
	}()
	_, err := thaw.Write(make([]byte, 1<<19))
	require.NoError(t, err)
	call := <-follower.Consumer()
	_, err = io.Copy(io.Discard, call.Reader)
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	call.Respond(&raft.InstallSnapshotResponse{}, err)
	require.NoError(t, thaw.Close())
	require.Error(t, <-sent)
}

func TestTheNextRequestMayTakeItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer far.Close()
		conn := &steadyConn{Conn: near}
		defer conn.Close()
		go func() {
			for range 3 {
				time.Sleep(time.Hour)
				_, _ = far.Write([]byte("request"))
				_, _ = far.Read(make([]byte, 10))
			}
		}()
		for range 3 {
			_, err := io.ReadFull(conn, make([]byte, len("request")))
			require.NoError(t, err)
			_, err = conn.Write([]byte("answer"))
			assert.NoError(t, err)
		}
	})
}
