package mainetcd

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm"
)

func TestTheLargestValueThatMovesIsTheLargestThatIsStored(t *testing.T) {
	_, err := store.Once(t.Context(), acceptingNode{}, fsm.Command{Object: make([]byte, MaxValue)})
	assert.NoError(t, err)
	_, err = store.Once(t.Context(), acceptingNode{}, fsm.Command{Object: make([]byte, MaxValue+1)})
	assert.ErrorIs(t, err, cluster.ErrTooLarge)
}

// acceptingNode accepts every command, so that only package store can reject one.
type acceptingNode struct{ store.Node }

func (acceptingNode) Propose(context.Context, fsm.Command) (fsm.Result, error) {
	return fsm.Result{Outcome: fsm.Accepted}, nil
}
