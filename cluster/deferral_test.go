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
	deferFor   = 10 * time.Millisecond
)

// withoutWait returns a Simulation.Vary that makes one constant zero.
func withoutWait(constant string) func(string, int64, int64) int64 {
	return func(name string, value, _ int64) int64 {
		if name == constant {
			return 0
		}
		return value
	}
}

// steady is a cluster in a bubble, where only syncs and timers take time.
type steady struct {
	*clustertest.Cluster
	t      *testing.T
	syncs  atomic.Int64 // of all nodes
	writes int
}

func withSteady(t *testing.T, size int, test func(*testing.T, *steady)) {
	synctest.Test(t, func(t *testing.T) {
		s := &steady{t: t}
		var takes atomic.Int64
		s.Cluster = clustertest.New(t, size, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
			config.Logs = slowLogs{config.Logs, &takes}
			config.Meters.Stored = func(int, time.Duration) { s.syncs.Add(1) }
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

func TestASteadyLoadIsSyncedByAQuorumAtOnceAndByTheOthersInBatches(t *testing.T) {
	for size, most := range map[int]float64{3: 2.2, 5: 3.5} {
		withSteady(t, size, func(t *testing.T, s *steady) {
			before := s.syncs.Load()
			for i := range 300 {
				_, took := s.write(i%size + 1)
				require.Less(t, took, steadyGap, "no caller waits for a timer")
			}
			assert.Less(t, float64(s.syncs.Load()-before)/300, most, "syncs for each write on %d nodes", size)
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
			time.Sleep(2 * deferFor)
			revision, _ := s.write(burst%3 + 1)
			assert.Less(t, spread(revision), steadyGap)
			for range burst + 1 {
				revision, _ = s.write(burst%3 + 1)
			}
			assert.Less(t, spread(revision), deferFor+steadyGap)
		}
	})
}

func TestAReadOnADeferredFollowerIsFreshAndWaitsForNoTimer(t *testing.T) {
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

func TestALostFollowerDelaysOnlyAFewWrites(t *testing.T) {
	for _, next := range []int{0, 1} {
		withSteady(t, 3, func(t *testing.T, s *steady) {
			leader, delayed := s.Leader(), 0
			for i := range 100 {
				if i == 20 {
					s.Isolate((leader+next)%3 + 1)
				}
				_, took := s.write(leader)
				require.Less(t, took, deferFor+steadyGap)
				if took > steadyGap {
					delayed++
				}
			}
			assert.LessOrEqual(t, delayed, 3)
			s.Heal()
		})
	}
}

func TestOtherWritersDoNotWaitForASlowerFollowerThatWrites(t *testing.T) {
	withDisks(t, 3, func(t *testing.T, d *disks) {
		slow, fast := d.Follower(), d.Node(d.Leader())
		d.slow(deferFor/2, slow)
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
			if i > 50 { // the leader has found it slow
				assert.Less(t, time.Since(began), steadyGap)
			}
		}
		writers.Wait()
	})
}
