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
)

// Before it stops, Raft waits for a snapshot that it sends or receives. Without the transport's help it would not stop
// in time.
func TestANodeStopsAmidASnapshot(t *testing.T) {
	skipIfShort(t)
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
				for i := range 100 {
					_, err := c.Node(leader).Propose(patient(t), create(fmt.Sprint(i), strings.Repeat("x", 40<<10)))
					require.NoError(t, err)
				}
				c.Eventually(func() error {
					if c.Node(leader).Status().SnapshotIndex < 100 {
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
