package kubernetes

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

// leadHandsOver runs leaselock.Lead against a kube-apiserver. The standby may read only once, so it must learn of the release by its watch.
func leadHandsOver(t *testing.T, server *apiserver) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	election := leaselock.Election{Namespace: server.namespace(t), Name: "lead", Duration: time.Hour}
	leases := server.CoordinationV1().Leases(election.Namespace)
	var working atomic.Bool
	readsOnce, reads := rest.CopyConfig(server.config), new(atomic.Int32)
	readsOnce.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			if r.Method == http.MethodGet && !r.URL.Query().Has("watch") && !working.Load() && reads.Add(1) > 1 {
				return nil, assert.AnError
			}
			return next.RoundTrip(r)
		})
	})

	standby := make(chan error, 1)
	err := leaselock.Lead(ctx, server.config, election, func(ctx context.Context, first leaselock.Term) error {
		seen, waiting := context.WithCancel(ctx)
		defer waiting()
		election.OnNewLeader = func(leaselock.Leader) { waiting() }
		go func() {
			standby <- leaselock.Lead(t.Context(), readsOnce, election, func(ctx context.Context, next leaselock.Term) error {
				working.Store(true)
				assert.Greater(t, next.Token, first.Token)
				if lease, err := leases.Get(ctx, election.Name, metav1.GetOptions{}); assert.NoError(t, err) {
					assert.Contains(t, lease.Annotations["leasehold/last-run"], `"exitStatus":1`)
				}
				assert.NoError(t, leases.Delete(context.WithoutCancel(ctx), election.Name, metav1.DeleteOptions{}))
				<-ctx.Done()
				return nil
			})
		}()
		<-seen.Done()
		return assert.AnError
	})
	require.Equal(t, assert.AnError, err)
	select {
	case err := <-standby:
		assert.ErrorIs(t, err, leaselock.ErrLost)
	case <-ctx.Done():
		require.FailNow(t, "the standby has not taken over, or has not noticed the deletion")
	}
	_, err = leases.Get(ctx, election.Name, metav1.GetOptions{})
	assert.ErrorContains(t, err, "not found", "a renewal has created the Lease again")
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }
