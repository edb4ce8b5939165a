package etcd_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// member is one of several nodes that share a machine.
type member struct {
	*loneNode
	cutOff, inDoubt  atomic.Bool // it is not ready; its writes have unknown outcomes
	proposals, dials atomic.Int32
}

func (m *member) Ready() error {
	if m.cutOff.Load() {
		return errors.New("no quorum")
	}
	return nil
}

func (m *member) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	m.proposals.Add(1)
	if m.inDoubt.Load() {
		return fsm.Result{}, cluster.ErrUnknownOutcome
	}
	return m.loneNode.Propose(ctx, c)
}

// serveMembers returns n members, and etcd's own client with all of them as endpoints. It needs a bubble of synctest.
func serveMembers(t *testing.T, config etcd.Config, n int) ([]*member, *clientv3.Client) {
	machine := newLoneNode(t, fsm.FirstRevision)
	var members []*member
	var endpoints []string
	dial := map[string]func(context.Context) (net.Conn, error){}
	for i := range n {
		m, listener, address := &member{loneNode: machine}, bufconn.Listen(16<<10), string(rune('a'+i))+":1"
		server := etcd.New(config, m)
		go func() { assert.NoError(t, server.Serve(listener)) }()
		t.Cleanup(func() { server.Shutdown(context.Background()) })
		members, endpoints = append(members, m), append(endpoints, address)
		dial[address] = func(ctx context.Context) (net.Conn, error) {
			m.dials.Add(1)
			return listener.DialContext(ctx)
		}
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) { return dial[address](ctx) }),
	}})
	require.NoError(t, err)
	t.Cleanup(func() { client.Close() })
	_, err = client.Get(t.Context(), leases)
	require.NoError(t, err)
	synctest.Wait()
	return members, client
}

func create(t *testing.T, client *clientv3.Client, name string) error {
	key := leases + "ns/" + name
	response, err := client.Txn(t.Context()).If(clientv3.Compare(clientv3.ModRevision(key), "=", 0)).
		Then(clientv3.OpPut(key, string(leaseValue("ns/"+name, "")))).Commit()
	assert.True(t, err != nil || response.Succeeded)
	return err
}

func TestEtcdsClientRepeatsATransactionThatANodeWithoutQuorumRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members, client := serveMembers(t, etcd.Config{}, 3)
		members[0].cutOff.Store(true)
		for _, name := range []string{"a", "b", "c"} {
			assert.NoError(t, create(t, client, name))
		}
		assert.Zero(t, members[0].proposals.Load())
	})
}

func TestEtcdsClientDoesNotRepeatATransactionOfUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members, client := serveMembers(t, etcd.Config{}, 1)
		members[0].inDoubt.Store(true)
		assert.ErrorIs(t, create(t, client, "a"), rpctypes.ErrTimeout)
		assert.EqualValues(t, 1, members[0].proposals.Load())
	})
}

func TestClientsLeaveANodeWithoutQuorumAndComeBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members, client := serveMembers(t, etcd.Config{}, 2)
		members[0].cutOff.Store(true)
		time.Sleep(time.Second)
		for range 4 {
			chunks, err := client.GetStream(t.Context(), leases, clientv3.WithPrefix())
			require.NoError(t, err)
			_, err = clientv3.GetStreamToGetResponse(chunks)
			assert.NoError(t, err)
		}

		members[0].cutOff.Store(false)
		time.Sleep(time.Second)
		require.NoError(t, errors.Join(create(t, client, "a"), create(t, client, "b")))
		assert.EqualValues(t, 1, members[0].proposals.Load())
	})
}

func TestALeavingNodeMakesItsClientsReconnectOnceAndStillServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leaving := make(chan struct{})
		members, client := serveMembers(t, etcd.Config{Leaving: leaving}, 1)
		stream, err := pb.NewWatchClient(client.ActiveConnection()).Watch(t.Context())
		require.NoError(t, err)
		synctest.Wait()
		close(leaving)
		time.Sleep(time.Minute)
		require.NoError(t, create(t, client, "a"))
		_, err = stream.Recv()
		assertStatus(t, "Unavailable: etcdserver: server stopped", err)
		assert.EqualValues(t, 2, members[0].dials.Load())
	})
}

func TestANodeWithoutQuorumRefusesCallsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &member{loneNode: newLoneNode(t, fsm.FirstRevision)}
		c := serve(t, etcd.Config{}, m)
		revision := c.put("ns/a", 0, "")
		m.cutOff.Store(true)
		_, err := c.Txn(t.Context(), txn(leases+"ns/a", revision, nil))
		assertStatus(t, "Unavailable: there is no connection available", err)
		_, err = c.chunks(&pb.RangeRequest{Key: []byte(leases + "ns/a")})
		assertStatus(t, "Unavailable: there is no connection available", err)
		_, err = c.stream().Recv()
		assertStatus(t, "Unavailable: etcdserver: server stopped", err)
	})
}
