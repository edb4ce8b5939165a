package admin

import (
	"context"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/httpapi"
)

// alone is the store of a node that reaches no other node.
type alone struct{ httpapi.Store }

func (alone) Barrier(ctx context.Context) error {
	<-ctx.Done()
	return cluster.ErrUnavailable
}

func TestABackupWithoutAQuorumIsRefusedAndDoesNotHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := StreamSnapshot(alone{}, "n1", nil)(httptest.NewRequest("GET", SnapshotPath, nil))
		assert.ErrorIs(t, err, cluster.ErrUnavailable)
	})
}
