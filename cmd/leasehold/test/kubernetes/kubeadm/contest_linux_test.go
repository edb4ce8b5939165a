package kubeadm

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
)

// contest has one contender at each kube-apiserver. They take one Lease from each other without pause, and number each term in
// leaseTransitions. If two stores served the cluster, or one lost a write, a term would have two holders.
type contest struct {
	name string

	mu      sync.Mutex    // guards the rest
	holders map[int32]int // the host that won each term
	won     map[int]int   // terms by host
	twice   []string
}

func startContest(t *testing.T, c *cluster) *contest {
	x := &contest{name: "contest-" + strconv.FormatInt(time.Now().UnixMilli(), 36), holders: map[int32]int{}, won: map[int]int{}}
	var running sync.WaitGroup
	for host := 1; host <= 4; host++ {
		config := c.clientOf(t, host)
		config.Timeout = 5 * time.Second
		leases := coordination.NewForConfigOrDie(config).Leases("default")
		running.Go(func() {
			for ; t.Context().Err() == nil; time.Sleep(poll) {
				x.acquire(t.Context(), leases, host)
			}
		})
	}
	t.Cleanup(func() {
		running.Wait()
		t.Logf("%d terms, %d with two holders", len(x.holders), len(x.twice))
		assert.Empty(t, x.twice)
	})
	return x
}

func (x *contest) acquire(ctx context.Context, leases coordination.LeaseInterface, host int) {
	lease, err := leases.Get(ctx, x.name, metav1.GetOptions{})
	holder := new(fmt.Sprint("host", host))
	if apierrors.IsNotFound(err) {
		lease, err = leases.Create(ctx, &coordinationv1.Lease{
			ObjectMeta: metav1.ObjectMeta{Name: x.name}, Spec: coordinationv1.LeaseSpec{HolderIdentity: holder, LeaseTransitions: new(int32)},
		}, metav1.CreateOptions{})
	} else if err == nil {
		lease.Spec.HolderIdentity, lease.Spec.LeaseTransitions = holder, new(*lease.Spec.LeaseTransitions+1)
		lease, err = leases.Update(ctx, lease, metav1.UpdateOptions{})
	}
	if err != nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	term := *lease.Spec.LeaseTransitions
	if other, taken := x.holders[term]; taken {
		x.twice = append(x.twice, fmt.Sprintf("%s: term %d went to host%d and to host%d", time.Now().Format(time.TimeOnly), term, other, host))
	}
	x.holders[term] = host
	x.won[host]++
}

// check waits until each of these hosts has won another term, and requires that no term had two holders.
func (x *contest) check(t *testing.T, hosts ...int) {
	t.Helper()
	won := func(host int) int {
		x.mu.Lock()
		defer x.mu.Unlock()
		return x.won[host]
	}
	for _, host := range hosts {
		before := won(host)
		require.Eventually(t, func() bool { return won(host) > before }, patience, poll/5, "host%d wins no term", host)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	require.Empty(t, x.twice)
}
