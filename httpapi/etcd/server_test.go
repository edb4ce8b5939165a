package etcd_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

func TestANodeWithoutQuorumEndsStreamsAndAnswersNoRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := clustertest.New(t, 3, clustertest.Options{Memory: true})
		nodes.WaitReady()
		follower := nodes.Follower()
		c, leader := serve(t, etcd.Config{}, nodes.Node(follower)), serve(t, etcd.Config{}, nodes.Node(nodes.Leader()))
		revision := leader.put("ns/a", 0, "")
		get := &pb.RangeRequest{Key: []byte(leases + "ns/a")}
		response, err := c.Range(t.Context(), get)
		require.NoError(t, err)
		require.Equal(t, revision, response.Kvs[0].ModRevision)
		w := c.watch(allLeasesFrom(0))

		nodes.Isolate(follower)
		_, err = c.Range(t.Context(), get)
		assertStatus(t, "Unavailable: there is no connection available", err)
		_, err = w.Recv()
		assertStatus(t, "Unavailable: etcdserver: server stopped", err)
	})
}

func TestAnIdleStreamSurvivesPingsAndEndsAtShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := serve(t, etcd.Config{}, newLoneNode(t, fsm.FirstRevision), grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 30 * time.Second}))
		w := c.watch(allLeasesFrom(0))
		time.Sleep(10 * time.Minute)
		c.put("ns/a", 0, "")
		assert.Len(t, w.next().Events, 1)

		c.server.Shutdown(t.Context())
		_, err := w.Recv()
		assertStatus(t, "Unavailable: etcdserver: server stopped", err)
	})
}

func TestStreamsBeyondTheLimitAreRefused(t *testing.T) {
	c := serve(t, etcd.Config{MaxInFlight: 1}, newLoneNode(t, fsm.FirstRevision))
	c.watch(allLeasesFrom(0))
	_, err := c.stream().Recv()
	assertStatus(t, "ResourceExhausted: etcdserver: too many requests", err)
	c.put("ns/a", 0, "")
}
