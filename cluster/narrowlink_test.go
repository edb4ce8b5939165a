package cluster_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"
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
	"github.com/leasehold/leasehold/cluster/internal/raftnet"
)

const (
	narrowRate   = 10_000_000 / 8 // bytes a second
	narrowPacket = 32 << 10
)

// narrowPort is a raftnet.Port. If link is set, all connections to it share narrowRate.
type narrowPort struct {
	net.Listener
	network *clustertest.Network
	link    chan struct{} // capacity 1: held while a packet passes
	buffer  int           // bytes that a sender can write ahead on each connection
	carried *atomic.Int64
}

func (p narrowPort) DialRaft(ctx context.Context, id, _ string) (net.Conn, error) {
	return p.network.Dial(ctx, p.Addr().String(), id, "raft")
}

func (p narrowPort) AcceptRaft(ctx context.Context) (net.Conn, error) {
	defer context.AfterFunc(ctx, func() { _ = p.Close() })()
	conn, err := p.Accept()
	if err != nil || p.link == nil {
		return conn, err
	}
	near, far := net.Pipe()
	packets := make(chan []byte, p.buffer/narrowPacket)
	go func() {
		defer close(packets)
		for packet := make([]byte, narrowPacket); ; {
			n, err := conn.Read(packet)
			if err != nil {
				return
			}
			packets <- append([]byte(nil), packet[:n]...)
		}
	}()
	go func() {
		defer near.Close()
		for packet := range packets {
			p.link <- struct{}{}
			time.Sleep(time.Duration(len(packet)) * time.Second / narrowRate)
			<-p.link
			p.carried.Add(int64(len(packet)))
			_, _ = near.Write(packet)
		}
	}()
	go func() {
		defer conn.Close()
		defer near.Close()
		_, _ = io.Copy(conn, near)
	}()
	return far, nil
}

func TestAFollowerCatchesUpOverANarrowLink(t *testing.T) {
	skip.Slow(t)
	const largest = 4<<20 - 1<<10
	for name, test := range map[string]struct {
		writes, size, buffer int
		snapshot, needed     bool
	}{
		"by log":                       {writes: 66, size: 200_000},
		"by log, buffered":             {writes: 66, size: 200_000, buffer: 6 << 20},
		"largest entries":              {writes: 4, size: largest},
		"largest entries, buffered":    {writes: 4, size: largest, buffer: 6 << 20},
		"by snapshot":                  {writes: 100, size: 200_000, snapshot: true},
		"by snapshot, buffered":        {writes: 100, size: 200_000, snapshot: true, buffer: 6 << 20},
		"by log, in the majority":      {writes: 66, size: 200_000, needed: true},
		"by snapshot, in the majority": {writes: 100, size: 200_000, snapshot: true, needed: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var carried atomic.Int64
				network := clustertest.NewNetwork(true)
				c := clustertest.New(t, 3, clustertest.Options{Memory: true, Logger: hclog.NewNullLogger(), Change: func(config *cluster.Config) {
					require.NoError(t, config.Transport.(raft.WithClose).Close())
					listener, err := network.Listen(config.ID, "raft")
					require.NoError(t, err)
					port := narrowPort{Listener: listener, network: network, buffer: test.buffer, carried: &carried}
					if config.ID == "node-3" {
						port.link = make(chan struct{}, 1)
					} else if test.snapshot {
						config.SnapshotBytes, config.TrailingBytes, config.TailBytes = 16<<20, 1, 1
					}
					config.Transport = raftnet.Network(port, func(string) (string, bool) { return "", true }, config.Logger)
				}})
				defer time.Sleep(time.Minute) // the buffers drain
				defer c.Close()
				c.WaitReady()
				c.Stop(3)
				leader := c.Node(c.Leader())
				for i := range test.writes {
					_, err := leader.Propose(longContext(t), create(fmt.Sprint("missed-", i), strings.Repeat("x", test.size)))
					require.NoError(t, err)
				}
				time.Sleep(2 * time.Second) // for the snapshot
				if test.needed {
					c.Stop(c.Follower())
				}

				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				var writer sync.WaitGroup
				defer writer.Wait()
				defer cancel()
				writer.Go(func() { // a fifth of the link
					for i := 0; ctx.Err() == nil; i++ {
						_, _ = leader.Propose(ctx, create(fmt.Sprint("meanwhile-", i), strings.Repeat("x", narrowRate/50)))
						time.Sleep(100 * time.Millisecond)
					}
				})
				c.Start(3)
				require.NoError(t, c.Node(3).WaitRevision(ctx, leader.State().Revision()))
				c.WaitReady()
				assert.Equal(t, test.snapshot, c.Node(3).Raft().Stats()["last_snapshot_index"] != "0")
				assert.Less(t, carried.Load(), int64(test.writes*test.size*3/2), "data was sent repeatedly")
			})
		})
	}
}
