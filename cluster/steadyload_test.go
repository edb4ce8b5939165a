package cluster_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

const (
	steadySync = 100 * time.Microsecond
	steadyGap  = 2 * time.Millisecond
	probeAfter = 10 * time.Millisecond
)

// steady is a cluster in a bubble, where only syncs and timers take time.
type steady struct {
	*clustertest.Cluster
	t      *testing.T
	writes int
}

func withSteady(t *testing.T, size int, test func(*testing.T, *steady)) {
	synctest.Test(t, func(t *testing.T) {
		s := &steady{t: t}
		var takes atomic.Int64
		s.Cluster = clustertest.New(t, size, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
			config.Logs = slowLogs{config.Logs, &takes}
		}})
		s.WaitReady()
		takes.Store(int64(steadySync))
		for i := range size {
			s.write(i + 1) // a node's session is open afterwards
		}
		test(t, s)
		takes.Store(0)
		s.Close()
	})
}

// write writes through a node after steadyGap, and returns the revision and how long that took.
func (s *steady) write(node int) (revision uint64, took time.Duration) {
	time.Sleep(steadyGap)
	s.writes++
	began := time.Now()
	result, err := s.Node(node).Propose(s.t.Context(), create(fmt.Sprint("lease-", s.writes), "value"))
	require.NoError(s.t, err)
	return result.Revision, time.Since(began)
}

func TestAWriteUnderLoadWaitsForNoTimer(t *testing.T) {
	for _, size := range []int{3, 5} {
		withSteady(t, size, func(t *testing.T, s *steady) {
			for i := range 300 {
				_, took := s.write(i%size + 1)
				require.Less(t, took, steadyGap)
			}
		})
	}
}

func TestEveryNodeAppliesAWriteSoonUnderLoadAndAtOnceWhenQuiet(t *testing.T) {
	withSteady(t, 3, func(t *testing.T, s *steady) {
		spread := func(revision uint64) time.Duration {
			began := time.Now()
			for _, node := range s.Nodes() {
				require.NoError(t, node.WaitRevision(t.Context(), revision))
			}
			return time.Since(began)
		}
		for burst := range 30 {
			time.Sleep(2 * probeAfter)
			revision, _ := s.write(burst%3 + 1)
			assert.Less(t, spread(revision), steadyGap)
			for range burst + 1 {
				revision, _ = s.write(burst%3 + 1)
			}
			assert.Less(t, spread(revision), probeAfter+steadyGap)
		}
	})
}

func TestAReadOnAFollowerUnderLoadIsFreshAndWaitsForNoTimer(t *testing.T) {
	withSteady(t, 3, func(t *testing.T, s *steady) {
		writer := s.Follower()
		reader := s.Node(6 - s.Leader() - writer)
		for range 20 {
			s.write(writer)
			revision, _ := s.write(writer)
			began := time.Now()
			require.NoError(t, reader.Barrier(t.Context()))
			assert.GreaterOrEqual(t, reader.State().Revision(), revision)
			assert.Less(t, time.Since(began), steadyGap)
		}
	})
}

func TestALostFollowerDelaysNoWrite(t *testing.T) {
	for _, next := range []int{0, 1} {
		withSteady(t, 3, func(t *testing.T, s *steady) {
			leader := s.Leader()
			for i := range 100 {
				if i == 20 {
					s.Isolate((leader+next)%3 + 1)
				}
				_, took := s.write(leader)
				require.Less(t, took, steadyGap)
			}
			s.Heal()
		})
	}
}

func TestOtherWritersDoNotWaitForASlowerFollowerThatWrites(t *testing.T) {
	withDisks(t, 3, func(t *testing.T, d *disks) {
		slow, fast := d.Follower(), d.Node(d.Leader())
		d.slow(probeAfter/2, slow)
		var writers sync.WaitGroup
		writers.Go(func() {
			for i := range 60 {
				_, err := d.Node(slow).Propose(t.Context(), create(fmt.Sprint("slow-", i), "value"))
				assert.NoError(t, err)
			}
		})
		for i := range 100 {
			time.Sleep(steadyGap)
			began := time.Now()
			_, err := fast.Propose(t.Context(), create(fmt.Sprint("fast-", i), "value"))
			require.NoError(t, err)
			assert.Less(t, time.Since(began), steadyGap)
		}
		writers.Wait()
	})
}
