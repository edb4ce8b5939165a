package cluster_test

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

var electionRuns = flag.Int("elections", 9, "simulated runs of each failover scenario")

// jitter is a seeded source of delays for several goroutines. Raft's own timers cannot be seeded.
type jitter struct {
	mu     sync.Mutex // guards random
	random *rand.Rand
}

func (j *jitter) below(limit time.Duration) time.Duration {
	j.mu.Lock()
	defer j.mu.Unlock()
	return time.Duration(j.random.Int64N(int64(limit)))
}

// fsyncStore takes one fsync for an append and, like bolt, two for any other value. An fsync takes up to 5% longer than nominal.
type fsyncStore struct {
	raft.LogStore
	raft.StableStore
	fsync  *atomic.Int64 // a time.Duration
	jitter *jitter
}

func (s fsyncStore) wait(fsyncs int64) {
	nominal := time.Duration(fsyncs * s.fsync.Load())
	time.Sleep(nominal + s.jitter.below(nominal/20+1))
}

func (s fsyncStore) StoreLogs(entries []*raft.Log) error {
	s.wait(1)
	return s.LogStore.StoreLogs(entries)
}

func (s fsyncStore) Set(key, value []byte) error {
	s.wait(2)
	return s.StableStore.Set(key, value)
}

func (s fsyncStore) SetUint64(key []byte, value uint64) error {
	s.wait(2)
	return s.StableStore.SetUint64(key, value)
}

// lanTransport delays each request by 0.1 to 0.6 ms.
type lanTransport struct {
	*raft.NetworkTransport
	jitter *jitter
}

func (l lanTransport) delay() {
	time.Sleep(100*time.Microsecond + l.jitter.below(500*time.Microsecond))
}

func (l lanTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	l.delay()
	return l.NetworkTransport.AppendEntries(id, to, req, resp)
}

func (l lanTransport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	l.delay()
	return l.NetworkTransport.RequestPreVote(id, to, req, resp)
}

func (l lanTransport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	l.delay()
	return l.NetworkTransport.RequestVote(id, to, req, resp)
}

// failover is a cluster in simulated time that is about to lose its leader.
type failover struct {
	*clustertest.Cluster
	t       *testing.T
	fsyncs  []atomic.Int64 // by node number, from 1
	writers sync.WaitGroup
	seed    int
	jitter  *jitter
}

func (f *failover) setFsync(fsync time.Duration) {
	for i := range f.fsyncs {
		f.fsyncs[i].Store(int64(fsync))
	}
}

// load starts 20 to 40 writes, on average gap apart. The last ones are still in flight when it returns.
func (f *failover) load(gap time.Duration) {
	nodes := f.Nodes()
	for i := range 20 + f.seed*7%20 {
		f.writers.Go(func() {
			ctx, cancel := context.WithTimeout(f.t.Context(), time.Second)
			defer cancel()
			_, _ = nodes[i%len(nodes)].Propose(ctx, create(fmt.Sprint("load-", i), "value"))
		})
		time.Sleep(f.jitter.below(2 * gap))
	}
}

// failoverTimes returns the sorted simulated times from the end of fault to the election of a leader that then commits a write.
func failoverTimes(t *testing.T, size int, fault func(*failover)) (times []time.Duration) {
	for seed := range *electionRuns {
		synctest.Test(t, func(t *testing.T) {
			f := &failover{t: t, fsyncs: make([]atomic.Int64, size+1), seed: seed, jitter: &jitter{random: rand.New(rand.NewPCG(uint64(seed), 0))}}
			f.Cluster = clustertest.New(t, size, clustertest.Options{Memory: true, Logger: hclog.NewNullLogger(), Change: func(config *cluster.Config) {
				store := fsyncStore{config.Logs, config.Stable, &f.fsyncs[config.ID[len("node-")]-'0'], f.jitter}
				config.Logs, config.Stable = store, store
				config.Transport = lanTransport{config.Transport.(*raft.NetworkTransport), f.jitter}
			}})
			defer func() {
				f.setFsync(0)
				f.writers.Wait()
				f.Close()
				time.Sleep(5 * time.Second) // store calls in flight return
			}()
			f.WaitReady()
			time.Sleep(time.Second + f.jitter.below(time.Second))
			term := f.Node(f.Leader()).Raft().CurrentTerm()
			fault(f)
			began, leader := time.Now(), -1
			for leader < 0 {
				time.Sleep(2 * time.Millisecond)
				if time.Since(began) > time.Minute {
					t.Fatal("no leader")
				}
				leader = slices.IndexFunc(f.Nodes(), func(n *cluster.Node) bool {
					return n.Raft().State() == raft.Leader && n.Raft().CurrentTerm() > term
				})
			}
			times = append(times, time.Since(began))
			node := f.Nodes()[leader]
			term = node.Raft().CurrentTerm()
			_, err := node.Propose(longContext(t), create("after", "value"))
			require.NoError(t, err)
			if node.Raft().CurrentTerm() != term { // that leader did not last
				times[len(times)-1] = time.Since(began)
			}
		})
	}
	slices.Sort(times)
	at := func(percent int) time.Duration { return times[(len(times)-1)*percent/100].Round(time.Millisecond) }
	t.Logf("%d runs: p50 %v, p90 %v, p99 %v, max %v", len(times), at(50), at(90), at(99), at(100))
	return times
}

func TestFailoverOnFastDisksTakesOneRound(t *testing.T) {
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			times := failoverTimes(t, size, func(f *failover) {
				f.setFsync(time.Millisecond)
				f.load(2 * time.Millisecond)
				f.Isolate(f.Leader())
			})
			assert.Less(t, times[len(times)/2], 3*cluster.DefaultElectionTimeout)
		})
	}
}

func TestSlowDisksElectALeader(t *testing.T) {
	skip.Slow(t)
	const slow = time.Second
	for name, fault := range map[string]func(*failover){
		"under load":        func(f *failover) { f.setFsync(slow); f.load(slow / 4); f.Isolate(f.Leader()) },
		"slowed while idle": func(f *failover) { f.setFsync(slow); f.Isolate(f.Leader()) },
		"400 ms":            func(f *failover) { f.setFsync(400 * time.Millisecond); f.load(slow / 10); f.Isolate(f.Leader()) },
		"one fast disk":     func(f *failover) { f.setFsync(slow); f.fsyncs[f.Follower()].Store(0); f.Isolate(f.Leader()) },
		"all restarted": func(f *failover) {
			for node := 1; node < len(f.fsyncs); node++ {
				f.Crash(node)
			}
			for node := 1; node < len(f.fsyncs); node++ {
				f.Start(node)
			}
			f.setFsync(slow)
		},
	} {
		for _, size := range []int{3, 5} {
			t.Run(fmt.Sprint(name, ", ", size, " nodes"), func(t *testing.T) {
				times := failoverTimes(t, size, fault)
				assert.Less(t, times[len(times)/2], 12*slow) // one round; Raft's timers are random, so a few votes split
			})
		}
	}
}

func TestLeadershipIsTransferredInOneTermOnSlowDisks(t *testing.T) {
	failoverTimes(t, 3, func(f *failover) {
		f.setFsync(time.Second)
		leader := f.Node(f.Leader())
		term := leader.Summary().Term
		_, err := leader.TransferLeadership(longContext(f.t), "")
		assert.NoError(f.t, err)
		assert.Equal(f.t, term+1, leader.Summary().Term)
	})
}
