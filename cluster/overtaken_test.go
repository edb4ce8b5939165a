package cluster_test

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
)

// A node with a slow disk is still writing a snapshot when the leader sends it a later one, and leads afterwards.
func TestANodeWhoseSnapshotWasOvertakenBringsOthersUpToDate(t *testing.T) {
	t.Run("while it is written", func(t *testing.T) { overtakeOwnSnapshot(t, 0) })
	t.Run("after the machine has closed it", func(t *testing.T) { overtakeOwnSnapshot(t, 1) })
	t.Run("just before Raft records it", func(t *testing.T) { overtakeOwnSnapshot(t, 2) })
}

func overtakeOwnSnapshot(t *testing.T, closes int) {
	synctest.Test(t, func(t *testing.T) {
		disk := &slowDisk{finish: make(chan struct{}), closes: closes}
		c := clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
			config.SnapshotBytes, config.TrailingBytes = 64<<10, 1
			config.Simulation.Wrap = func(_ *fsm.Machine, parts *cluster.RaftParts) {
				parts.Snapshots = snapshotsOn{parts.Snapshots, config.ID, disk}
			}
		}})
		c.WaitReady()
		leader, slow := c.Leader(), c.Follower()
		third := 6 - leader - slow
		slowID := fmt.Sprintf("node-%d", slow)
		disk.of.Store(&slowID)
		write := func(name string, size int) {
			_, err := c.Node(leader).Propose(longContext(t), create(name, strings.Repeat("x", size)))
			require.NoError(t, err)
		}
		write("first", 64<<10)
		c.Eventually(func() error {
			if !disk.writing.Load() {
				return errors.New("no snapshot is being written")
			}
			return nil
		})
		c.Isolate(slow)
		for i := range outgrowingWrites {
			write(fmt.Sprint(i), 1)
		}
		write("last", 64<<10)
		last := c.Node(leader).Status().LastIndex
		c.Eventually(func() error {
			if c.Node(leader).Status().SnapshotIndex < last {
				return errors.New("the leader has no snapshot of all")
			}
			return nil
		})
		c.Heal()
		time.AfterFunc(5*time.Second, func() { close(disk.finish) })
		require.NoError(t, c.Node(slow).Barrier(longContext(t)))
		c.Stop(third)
		write("after", 1)
		<-disk.finish
		synctest.Wait()

		_, err := c.Node(leader).TransferLeadership(longContext(t), slowID)
		require.NoError(t, err)
		c.Start(third)
		require.NoError(t, c.Node(third).Barrier(longContext(t)))
		c.Close()
	})
}

// slowDisk holds back the end of the next snapshot of one node until finish is closed.
type slowDisk struct {
	of      atomic.Pointer[string] // the node's ID, nil for none
	writing atomic.Bool
	finish  chan struct{}
	closes  int // calls of Close before the delay
}

type snapshotsOn struct {
	raft.SnapshotStore
	id   string
	disk *slowDisk
}

func (s snapshotsOn) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if of := s.disk.of.Load(); of == nil || *of != s.id || !s.disk.writing.CompareAndSwap(false, true) {
		return sink, err
	}
	return &slowSink{SnapshotSink: sink, disk: s.disk}, err
}

// Open takes time, so that a leader that sends snapshots in a loop does not stop the simulated clock.
func (s snapshotsOn) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	time.Sleep(100 * time.Millisecond)
	return s.SnapshotStore.Open(id)
}

type slowSink struct {
	raft.SnapshotSink
	disk   *slowDisk
	closes int // the machine closes a snapshot, and then Raft does
}

func (s *slowSink) Close() error {
	s.closes++
	switch s.disk.closes {
	case 0:
		<-s.disk.finish
	case s.closes:
		defer func() { <-s.disk.finish }()
	}
	return s.SnapshotSink.Close()
}
