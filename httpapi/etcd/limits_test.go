package etcd_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// slowForLarge is a node that commits large objects only when open is closed.
type slowForLarge struct {
	*loneNode
	open chan struct{}
}

func (n slowForLarge) Propose(ctx context.Context, c fsm.Command) (fsm.Result, error) {
	if len(c.Object) > 4<<10 {
		<-n.open
	}
	return n.loneNode.Propose(ctx, c)
}

func TestSmallTransactionsPassLargeOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := slowForLarge{newLoneNode(t, fsm.FirstRevision), make(chan struct{})}
		c := serve(t, etcd.Config{MaxInFlight: 4}, node)
		const flood = 8
		ended := make(chan error, flood)
		for i := range flood {
			go func() {
				path := fmt.Sprint("ns/large", i)
				_, err := c.Txn(t.Context(), txn(leases+path, 0, leaseValue(path, strings.Repeat("x", 600<<10))))
				ended <- err
			}()
		}
		synctest.Wait()
		c.put("ns/small", 0, "")
		for range flood - 1 {
			assertStatus(t, "ResourceExhausted: etcdserver: too many requests", <-ended)
		}
		close(node.open)
		require.NoError(t, <-ended)
		assert.Equal(t, 2, node.State().Len(), "a refused transaction does nothing")
	})
}
