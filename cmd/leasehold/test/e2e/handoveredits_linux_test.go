package e2e

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/lock/election"
	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

// editor makes an operator's mistakes with the Leases of TestHandovers.
type editor struct {
	cluster           *cluster
	leases            coordination.LeaseInterface
	accepted, refused atomic.Int64
}

// leaseEdits has nil for a deletion.
var leaseEdits = []func(*coordinationv1.Lease){
	nil,
	nil,
	func(l *coordinationv1.Lease) { l.Annotations, l.Spec = nil, coordinationv1.LeaseSpec{} },
	func(l *coordinationv1.Lease) { l.Annotations, l.Spec.HolderIdentity = nil, nil },
	func(l *coordinationv1.Lease) { l.Spec.HolderIdentity = nil },
	func(l *coordinationv1.Lease) { l.Spec.LeaseDurationSeconds = new(int32(1)) },
	func(l *coordinationv1.Lease) { l.Spec.LeaseDurationSeconds = new(int32(30)) },
	func(l *coordinationv1.Lease) { l.Spec.HolderIdentity = new("evicted") },
	func(l *coordinationv1.Lease) { l.Labels = map[string]string{"version": l.ResourceVersion} },
}

func newEditor(t *testing.T, c *cluster) *editor {
	config, err := leaselock.LoadConfig(c.path("kubeconfig"))
	require.NoError(t, err)
	config.QPS = -1
	return &editor{cluster: c, leases: coordination.NewForConfigOrDie(config).Leases("default")}
}

// edit changes or deletes a Lease while lock or Lead holds it. Nothing protects the other electors.
func (e *editor) edit(ctx context.Context, name string, random *rand.Rand) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	lease, err := e.leases.Get(ctx, name, metav1.GetOptions{})
	if err != nil || election.Holder(lease) == "" || election.Holder(lease) != lease.Annotations[election.MarkKey] {
		return
	}
	if edit := leaseEdits[random.IntN(len(leaseEdits))]; edit == nil {
		err = e.leases.Delete(ctx, name, *metav1.NewRVDeletionPrecondition(lease.ResourceVersion))
	} else {
		edit(lease)
		_, err = e.leases.Update(ctx, lease, metav1.UpdateOptions{})
	}
	if err == nil {
		e.accepted.Add(1)
	} else if strings.Contains(err.Error(), "--force") {
		e.refused.Add(1)
	}
}
