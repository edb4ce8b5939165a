package kubeadm

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	core "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"
)

// elections are the Leases of the control plane's leaders.
var elections = []string{"kube-controller-manager", "kube-scheduler"}

// witness watches Leases and nodes through the API's balancer, with informers that stay open as long as its test runs.
type witness struct {
	leases    coordination.LeaseInterface
	informers []cache.Store

	mu       sync.Mutex // guards the rest
	deposed  []deposed
	notReady []string
}

// deposed is a leader that has lost its Lease.
type deposed struct {
	election, holder string
	lastRenewal      time.Time
}

func startWitness(t *testing.T, c *cluster) *witness {
	w := &witness{leases: coordination.NewForConfigOrDie(c.client(t)).Leases("")}
	for i := range hosts { // the balancer spreads their connections
		changed := func(_, _ any) {}
		if i == 0 {
			changed = w.leaseChanged
		}
		w.informers = append(w.informers, inform(t, coordination.NewForConfigOrDie(c.client(t)).RESTClient(), "leases", &coordinationv1.Lease{}, changed))
	}
	inform(t, core.NewForConfigOrDie(c.client(t)).RESTClient(), "nodes", &corev1.Node{}, w.nodeChanged)
	return w
}

func inform(t *testing.T, client cache.Getter, resource string, kind runtime.Object, changed func(current, next any)) cache.Store {
	store, informer := cache.NewInformerWithOptions(cache.InformerOptions{
		ListerWatcher: cache.NewListWatchFromClient(client, resource, "", fields.Everything()),
		ObjectType:    kind, Handler: cache.ResourceEventHandlerFuncs{UpdateFunc: changed},
	})
	var running sync.WaitGroup
	running.Go(func() { informer.RunWithContext(t.Context()) })
	t.Cleanup(running.Wait)
	require.Eventually(t, informer.HasSynced, patience, poll)
	return store
}

func (w *witness) leaseChanged(a, b any) {
	current, next := a.(*coordinationv1.Lease), b.(*coordinationv1.Lease)
	if slices.Contains(elections, next.Name) && *current.Spec.HolderIdentity != *next.Spec.HolderIdentity && *current.Spec.HolderIdentity != "" {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.deposed = append(w.deposed, deposed{next.Name, *current.Spec.HolderIdentity, current.Spec.RenewTime.Time})
	}
}

func (w *witness) nodeChanged(_, next any) {
	node := next.(*corev1.Node)
	for _, condition := range node.Status.Conditions {
		if condition.Type == corev1.NodeReady && condition.Status != corev1.ConditionTrue {
			w.mu.Lock()
			w.notReady = append(w.notReady, fmt.Sprintf("%s %s: %s", time.Now().Format(time.TimeOnly), node.Name, condition.Message))
			w.mu.Unlock()
		}
	}
}

// settle waits until both elections have a leader who renews, and each informer equals a list. It returns what has happened since the
// last call.
func (w *witness) settle(t *testing.T) (leaders []deposed, notReady []string) {
	t.Helper()
	since := time.Now()
	await(t, func() error {
		list, err := w.leases.List(t.Context(), metav1.ListOptions{})
		if err != nil {
			return err
		}
		want := map[string]string{}
		for _, lease := range list.Items {
			if slices.Contains(elections, lease.Name) && lease.Spec.RenewTime.Time.Before(since) {
				return fmt.Errorf("%s has no leader", lease.Name)
			}
			want[string(lease.UID)] = lease.ResourceVersion
		}
		for i, store := range w.informers {
			got := map[string]string{}
			for _, lease := range store.List() {
				got[string(lease.(metav1.Object).GetUID())] = lease.(metav1.Object).GetResourceVersion()
			}
			if !maps.Equal(want, got) {
				return fmt.Errorf("informer %d has %v, a list has %v", i, got, want)
			}
		}
		return nil
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	leaders, notReady, w.deposed, w.notReady = w.deposed, w.notReady, nil, nil
	return leaders, notReady
}

// observe runs steps under load, and returns the load once it has ended. No write may be lost, no node NotReady, and no leader deposed,
// except one that depends on its own host's kube-apiserver and renewed last when that was restarted.
func (w *witness) observe(t *testing.T, o *operator, steps func()) *load {
	t.Helper()
	w.settle(t)
	l := startLoad(t, o.cluster)
	steps()
	l.stop()
	leaders, notReady := w.settle(t)
	t.Logf("%v; %d changes of leader", l, len(leaders))
	assert.Empty(t, l.wrong)
	assert.Empty(t, notReady)
	for _, leader := range leaders {
		if assert.True(t, o.restartedUnder(t, leader), "%s lost %s; its last renewal was at %v", leader.holder, leader.election, leader.lastRenewal) {
			t.Logf("%s on host%d lost its Lease while the only kube-apiserver that it calls was restarted", leader.election, hostOf(leader.holder))
		}
	}
	return l
}

func (o *operator) restartedUnder(t *testing.T, leader deposed) bool {
	const retryPeriod = 2 * time.Second
	host := hostOf(leader.holder)
	return !o.leadersUseTheBalancer(t) && slices.ContainsFunc(o.restarts, func(r restart) bool {
		return r.host == host && leader.lastRenewal.After(r.began.Add(-retryPeriod)) && leader.lastRenewal.Before(r.end)
	})
}
