package store

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

func spareNothing(*fsm.Object, *fsm.Command) bool { return false }

func create(name string, size int) fsm.Command {
	return fsm.Command{Op: fsm.OpCreate, Key: fsm.Key{Resource: key.Resource, Namespace: key.Namespace, Name: name}, Object: make([]byte, size)}
}

func TestQuotaRefusesOnlyFromAFreshState(t *testing.T) {
	node := newLagging(t)
	quota := NewQuota(node, 10_000, spareNothing)
	first, err := node.Propose(t.Context(), create("a", 20_000))
	require.NoError(t, err)

	update := fsm.Command{Op: fsm.OpUpdate, Key: key, Object: make([]byte, 20_000), Expect: fsm.Expect{Revision: first.Revision}}
	result, err := quota.Propose(t.Context(), update)
	require.NoError(t, err, "the node had not seen that the update adds nothing")
	assert.Equal(t, fsm.Accepted, result.Outcome)

	update.Object = make([]byte, 30_000)
	result, err = quota.Propose(t.Context(), update)
	require.NoError(t, err)
	assert.Equal(t, fsm.Conflict, result.Outcome)
	result, err = quota.Propose(t.Context(), create("a", 1))
	require.NoError(t, err)
	assert.Equal(t, fsm.Exists, result.Outcome)
	_, err = quota.Propose(t.Context(), create("b", 1))
	assert.ErrorIs(t, err, ErrQuota)

	node.lost = cluster.ErrUnavailable
	_, err = quota.Propose(t.Context(), create("b", 1))
	assert.ErrorIs(t, err, cluster.ErrUnavailable)
	node.lost = nil

	_, err = quota.Propose(t.Context(), fsm.Command{Op: fsm.OpDelete, Key: key})
	require.NoError(t, err)
	_, err = quota.Propose(t.Context(), create("b", 1))
	assert.NoError(t, err, "the node had not seen the delete")
}

// gated is a node whose proposals wait until open is closed. Its state does not lag.
type gated struct {
	*lagging
	open chan struct{}
	mu   sync.Mutex
}

func (n *gated) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	<-n.open
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.lagging.Propose(ctx, command)
}

func (n *gated) Barrier(context.Context) error { return nil }
func (n *gated) State() *fsm.State             { return n.machine.State() }

// leak creates objects of 1 kB at once through each quota, in the namespaces that namespace returns, until all are refused.
func leak(t *testing.T, quotas []*Quota, namespace func(i int) string) {
	for i, grew := 0, true; grew; {
		before := quotas[0].node.State().Bytes()
		var writers sync.WaitGroup
		for range 100 {
			for _, quota := range quotas {
				i++
				command := create(fmt.Sprint("leak-", i), 1000)
				command.Key.Namespace = namespace(i)
				writers.Go(func() { _, _ = quota.Propose(t.Context(), command) })
			}
		}
		writers.Wait()
		grew = quotas[0].node.State().Bytes() > before
	}
}

func openQuotas(t *testing.T, nodes int, limit int64) (quotas []*Quota) {
	node := &gated{lagging: newLagging(t), open: make(chan struct{})}
	close(node.open)
	for range nodes {
		quotas = append(quotas, NewQuota(node, limit, spareNothing))
	}
	return quotas
}

func TestLeaksInSeveralNamespacesLeaveRoomForOneThatUsesLittle(t *testing.T) {
	const limit = 4 << 20
	for nodes, leaks := range map[int]int{1: 4, 5: 1} {
		quotas := openQuotas(t, nodes, limit)
		for n := range leaks {
			name := fmt.Sprint("leak-", n)
			leak(t, quotas, func(int) string { return name })
			_, err := quotas[0].Propose(t.Context(), create(name, 1000))
			require.NoError(t, err, "%d nodes, after %s", nodes, name)
		}
		assert.Greater(t, quotas[0].node.State().Bytes(), int64(limit))
		_, err := quotas[0].Propose(t.Context(), create("large", limit/reserveShare/2))
		assert.ErrorIs(t, err, ErrQuota)
	}
}

func TestALeakThatCreatesNamespacesEndsWithTheReserve(t *testing.T) {
	const limit = 1 << 20
	quotas := openQuotas(t, 1, limit)
	leak(t, quotas, func(i int) string { return fmt.Sprint("run-", i) })
	assert.InDelta(t, limit+limit/reserveShare-3000, quotas[0].node.State().Bytes(), 3000)
}

func TestConcurrentCreatesExceedTheQuotaByAShareForEachFurtherNode(t *testing.T) {
	const limit = 1 << 20
	for _, nodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			node := &gated{lagging: newLagging(t), open: make(chan struct{})}
			var writers sync.WaitGroup
			for n := range nodes {
				quota := NewQuota(node, limit, spareNothing)
				for i := range 200 {
					writers.Go(func() { _, _ = quota.Propose(t.Context(), create(fmt.Sprint(n, "-", i), 5_000)) })
				}
			}
			synctest.Wait()
			close(node.open)
			writers.Wait()
			assert.LessOrEqual(t, node.State().Bytes(), int64(limit+(nodes-1)*limit/flightShare))
			assert.Greater(t, node.State().Bytes(), int64(limit/2))
		})
	}
}
