package cluster_test

import (
	"bytes"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// slowLogs delays each write.
type slowLogs struct {
	raft.LogStore
	writing *atomic.Int64 // nanoseconds that a write takes
}

func (s slowLogs) StoreLogs(logs []*raft.Log) error {
	time.Sleep(time.Duration(s.writing.Load()))
	return s.LogStore.StoreLogs(logs)
}

// The majority has an entry before the slowest voter has it. That voter must still learn of the commit as soon as it
// has the entry, and not before. If the call comes too early, the voter rejects it and logs that.
func TestSlowestVoterIsToldWhenItHasTheEntry(t *testing.T) {
	const writing = 7 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		var mu sync.Mutex // guards log
		times := make(map[string]*atomic.Int64)
		c := clustertest.New(t, 3, clustertest.Options{
			Memory: true,
			Logger: hclog.New(&hclog.LoggerOptions{Level: hclog.Warn, Output: &log, Mutex: &mu}),
			Change: func(config *cluster.Config) {
				times[config.ID] = new(atomic.Int64)
				config.Logs = slowLogs{config.Logs, times[config.ID]}
			},
		})
		c.WaitReady()
		leader, slow := c.Node(c.Leader()), c.Node(c.Follower())
		mu.Lock()
		log.Reset() // an election logs such lines too
		mu.Unlock()
		times[slow.Status().ID].Store(int64(writing))
		for range 100 {
			time.Sleep(probeAfter) // the cluster is quiet
			began := time.Now()
			result, err := leader.Propose(longContext(t), create(began.String(), "value"))
			require.NoError(t, err)
			require.Zero(t, time.Since(began), "two have it")
			require.NoError(t, slow.WaitRevision(longContext(t), result.Revision))
			require.LessOrEqual(t, time.Since(began), writing)
		}
		c.Close()
		synctest.Wait() // Raft's transport logs the connections that Close ended
		require.NotContains(t, log.String(), "previous log")
	})
}
