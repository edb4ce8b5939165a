package cluster_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

// lossyConn delays some writes, as TCP does after two lost packets.
type lossyConn struct {
	net.Conn
	lost func() bool
}

func (c lossyConn) Write(p []byte) (int, error) {
	if c.lost() {
		time.Sleep(600 * time.Millisecond)
	}
	return c.Conn.Write(p)
}

// leadership is one term of one leader.
type leadership struct {
	node int
	term uint64
}

func TestALeaderIsReplacedOnlyIfAMajorityReachesItWorseThanEachOther(t *testing.T) {
	skip.UnderRace(t)
	for name, scene := range map[string]struct {
		size     int
		lossy    func(from, to, leader, follower string) bool
		replaced bool
	}{
		"the leader of three is lossy": {3, func(from, to, leader, _ string) bool { return from == leader || to == leader }, true},
		"the leader of five is lossy":  {5, func(from, to, leader, _ string) bool { return from == leader || to == leader }, true},
		"a follower is lossy":          {3, func(from, to, _, follower string) bool { return from == follower || to == follower }, false},
		"one link is lossy":            {3, func(from, to, leader, follower string) bool { return from == follower && to == leader }, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var roles atomic.Pointer[[2]string]
				var drawing sync.Mutex // guards random
				random := rand.New(rand.NewPCG(1, 0))
				c := clustertest.New(t, scene.size, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
					from, dial := config.ID, config.Dial
					config.Dial = func(ctx context.Context, to string) (net.Conn, error) {
						conn, err := dial(ctx, to)
						if err != nil {
							return nil, err
						}
						return lossyConn{conn, func() bool {
							drawing.Lock()
							defer drawing.Unlock()
							r := roles.Load()
							return r != nil && scene.lossy(from, to, r[0], r[1]) && random.IntN(3) == 0
						}}, nil
					}
				}})
				c.WaitReady()
				first := leadership{c.Leader(), c.Node(c.Leader()).Summary().Term}
				roles.Store(&[2]string{fmt.Sprint("node-", first.node), fmt.Sprint("node-", c.Follower())})
				seen := []leadership{first}
				for range 600 {
					time.Sleep(100 * time.Millisecond)
					leader := c.Leader()
					if status := c.Node(leader).Summary(); status.Role == "leader" {
						seen = append(seen, leadership{leader, status.Term})
					}
				}
				seen = slices.Compact(seen)
				if scene.replaced {
					// A candidate loses if an entry reaches the other follower during its campaign. The lossy leader may then win another term.
					successor := slices.IndexFunc(seen, func(l leadership) bool { return l.node != first.node })
					assert.Equal(t, len(seen)-1, successor, "another node takes over, and keeps its term: %+v", seen)
				} else {
					assert.Equal(t, []leadership{first}, seen)
				}
				roles.Store(nil)
				time.Sleep(time.Second)
				c.Close()
			})
		})
	}
}
