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
	deposed  []loss
	notReady []loss
}

// loss is a leader's loss of its Lease, at the first renewal that it missed, or a node's loss of its readiness.
type loss struct {
	what string
	host int
	at   time.Time
}

func (l loss) String() string {
	return fmt.Sprintf("%s: host%d %s", l.at.Format(time.TimeOnly), l.host, l.what)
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
		const retryPeriod = 2 * time.Second
		w.deposed = append(w.deposed, loss{"lost the Lease " + next.Name, hostOf(*current.Spec.HolderIdentity), current.Spec.RenewTime.Add(retryPeriod)})
	}
}

func (w *witness) nodeChanged(a, b any) {
	if current, next := a.(*corev1.Node), b.(*corev1.Node); isReady(current) && !isReady(next) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.notReady = append(w.notReady, loss{"became NotReady", hostOf(next.Name), time.Now()})
	}
}

func isReady(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
		return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
	})
}

// settle waits until both elections have a leader who renews, and each informer equals a list. It returns what has happened since the
// last call.
func (w *witness) settle(t *testing.T) (leaders, notReady []loss) {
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

// observe runs steps under load, and returns the load once it has ended. No write may be lost, no leader deposed and no node NotReady,
// except while the only kube-apiserver that it calls is restarted.
func (w *witness) observe(t *testing.T, o *operator, steps func()) *load {
	t.Helper()
	l, losses := w.endure(t, o, steps)
	for _, lost := range losses {
		if assert.True(t, o.restartedUnder(t, lost), "%v", lost) {
			t.Logf("%v, while the only kube-apiserver that it calls was restarted", lost)
		}
	}
	return l
}

// endure is observe for steps that may depose leaders or make nodes NotReady. It returns those losses.
func (w *witness) endure(t *testing.T, o *operator, steps func()) (*load, []loss) {
	t.Helper()
	w.settle(t)
	l := startLoad(t, o.cluster)
	steps()
	l.stop()
	leaders, notReady := w.settle(t)
	t.Logf("%v; %d changes of leader, %d nodes NotReady", l, len(leaders), len(notReady))
	assert.Empty(t, l.wrong)
	return l, slices.Concat(leaders, notReady)
}

func (o *operator) restartedUnder(t *testing.T, lost loss) bool {
	return !o.hostsUseTheBalancer(t) && slices.ContainsFunc(o.restarts, func(r restart) bool {
		return r.host == lost.host && lost.at.After(r.began) && lost.at.Before(r.end)
	})
}
