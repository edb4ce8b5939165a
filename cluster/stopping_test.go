package cluster_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// heldEntries is how many entries the leader may have read for a follower that is away. It sends them when the follower returns,
// even if its log has dropped them since. It is the default of MaxAppendEntries.
const heldEntries = 64

// outgrowingWrites make a follower that misses them need a snapshot. The log keeps at least 64 entries after one.
const outgrowingWrites = heldEntries + 64 + 16

// Before it stops, Raft waits for a snapshot that it sends or receives. Without the transport's help it would not stop
// in time.
func TestANodeStopsAmidASnapshot(t *testing.T) {
	for name, stops := range map[string]func(from, to int) int{
		"that it sends":    func(from, _ int) int { return from },
		"that it receives": func(_, to int) int { return to },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var read atomic.Int64
				c := clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
					config.SnapshotBytes, config.TrailingBytes = 64<<10, 1
					config.Snapshots = slowSnapshots{config.Snapshots, &read}
				}})
				c.WaitReady()
				leader, behind := c.Leader(), c.Follower()
				c.Stop(behind)
				for i := range outgrowingWrites {
					_, err := c.Node(leader).Propose(longContext(t), create(fmt.Sprint(i), strings.Repeat("x", 40<<10)))
					require.NoError(t, err)
				}
				c.Eventually(func() error {
					if c.Node(leader).Status().SnapshotIndex < outgrowingWrites {
						return errors.New("no snapshot yet")
					}
					return nil
				})
				c.Start(behind)
				c.Eventually(func() error {
					if read.Load() < 2 {
						return errors.New("the snapshot is not on its way yet")
					}
					return nil
				})
				c.Stop(stops(leader, behind))
				c.Close()
			})
		})
	}
}

func TestALateReadForRaftsMetricIsNotFatal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		exits, closed := closeDuringARead(t, 1, "raft.oldestLog")
		require.NoError(t, closed)
		require.Empty(t, exits)
	})
}

func TestAReadThatOutlastsTheShutdownTimeoutCallsExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		exits, closed := closeDuringARead(t, 3, "raft.(*Raft).processLogs")
		require.ErrorContains(t, closed, "raft has not stopped")
		require.Len(t, exits, 1)
		require.ErrorContains(t, <-exits, "read log entry")
	})
}

// closeDuringARead restarts a follower or the only node, and closes it while a function waits to read the log.
func closeDuringARead(t *testing.T, size int, function string) (exits chan error, closed error) {
	dir, restarted := t.TempDir(), false
	delayed, resume := make(chan struct{}), make(chan struct{})
	exits = make(chan error, 10)
	c := clustertest.New(withoutCleanup{t}, size, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
		config.Dir, config.Logs, config.Stable, config.Snapshots = filepath.Join(dir, config.ID), nil, nil, nil
		require.NoError(t, os.MkdirAll(config.Dir, 0o700))
		config.Exit = func(err error) { exits <- err }
		if !restarted {
			return
		}
		config.Simulation.StoreCall = func(operation string) func() {
			if strings.HasPrefix(operation, "read") && strings.Contains(string(debug.Stack()), function) {
				select {
				case delayed <- struct{}{}:
					<-resume
				case <-resume:
				}
			}
			return func() {}
		}
	}})
	c.WaitReady()
	node := c.Leader()%size + 1
	c.Stop(node)
	restarted = true
	c.Start(node)
	select {
	case <-delayed:
	case <-time.After(time.Minute):
		t.Errorf("%s has not read the log", function)
	}
	closed = c.Node(node).Close(longContext(t))
	close(resume)
	for other := 1; other <= size; other++ {
		if other != node {
			c.Crash(other)
		}
	}
	synctest.Wait()
	return exits, closed
}

// withoutCleanup keeps clustertest from requiring that Close succeeds.
type withoutCleanup struct{ testing.TB }

func (withoutCleanup) Cleanup(func()) {}

// slowSnapshots are read slowly, as if they were sent over a slow link: 4 MiB take more than 20 seconds.
type slowSnapshots struct {
	raft.SnapshotStore
	read *atomic.Int64 // number of reads
}

func (s slowSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, data, err := s.SnapshotStore.Open(id)
	return meta, slowSnapshot{data, s.read}, err
}

type slowSnapshot struct {
	io.ReadCloser
	read *atomic.Int64
}

func (s slowSnapshot) Read(p []byte) (int, error) {
	time.Sleep(1500 * time.Millisecond)
	s.read.Add(1)
	return s.ReadCloser.Read(p)
}
