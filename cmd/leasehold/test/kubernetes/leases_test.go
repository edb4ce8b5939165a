package kubernetes

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/cache"
)

type leaseClient = coordinationclient.LeaseInterface

// leases returns clients of a new namespace: through kube-apiserver, and of Leasehold's own API.
func (c *cluster) leases(t *testing.T) (kube, direct leaseClient) {
	namespace := c.kube.namespace(t)
	return c.kube.CoordinationV1().Leases(namespace), c.leasehold.client(t, 1).CoordinationV1().Leases(namespace)
}

func newLease(name string) *coordinationv1.Lease {
	return &coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"name": name}},
		Spec:       coordinationv1.LeaseSpec{HolderIdentity: new("first"), LeaseDurationSeconds: new(int32(40))},
	}
}

func newCandidate(name, lease string) *coordinationv1beta1.LeaseCandidate {
	return &coordinationv1beta1.LeaseCandidate{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       coordinationv1beta1.LeaseCandidateSpec{LeaseName: lease, BinaryVersion: "1.37.0", Strategy: "example.com/none"},
	}
}

func create(t *testing.T, leases leaseClient, name string) *coordinationv1.Lease {
	t.Helper()
	created, err := leases.Create(t.Context(), newLease(name), metav1.CreateOptions{})
	require.NoError(t, err)
	return created
}

func setHolder(ctx context.Context, leases leaseClient, name, holder string) (*coordinationv1.Lease, error) {
	return leases.Patch(ctx, name, types.MergePatchType, fmt.Appendf(nil, `{"spec":{"holderIdentity":%q}}`, holder), metav1.PatchOptions{})
}

func list(t *testing.T, leases leaseClient, options metav1.ListOptions) *coordinationv1.LeaseList {
	t.Helper()
	listed, err := leases.List(t.Context(), options)
	require.NoError(t, err)
	return listed
}

func names(listed *coordinationv1.LeaseList) (all []string) {
	for _, lease := range listed.Items {
		all = append(all, lease.Name)
	}
	return all
}

// watchFrom opens one watch, which does not resume if it breaks.
func watchFrom(t *testing.T, leases leaseClient, resourceVersion string) watch.Interface {
	t.Helper()
	w, err := leases.Watch(t.Context(), metav1.ListOptions{ResourceVersion: resourceVersion})
	require.NoError(t, err)
	t.Cleanup(w.Stop)
	return w
}

// next requires the next event of a watch to have a type, and returns its Lease.
func next(t *testing.T, w watch.Interface, want watch.EventType) *coordinationv1.Lease {
	t.Helper()
	select {
	case event, open := <-w.ResultChan():
		require.True(t, open, "the watch has ended")
		require.Equal(t, want, event.Type, "%v", event.Object)
		return event.Object.(*coordinationv1.Lease)
	case <-time.After(patience):
		t.Fatalf("the watch shows no %s event", want)
		return nil
	}
}

// informer is one of client-go's, which runs until the test ends.
type informer struct {
	cache.SharedInformer
	leases leaseClient
}

func startInformer(t *testing.T, leases leaseClient) informer {
	return startInformerOfKind(t, leases, false)
}

// pagedLists, if true, makes an informer list as older clients do. Otherwise it tries a streaming list first.
type pagedLists bool

func (p pagedLists) IsWatchListSemanticsUnSupported() bool { return bool(p) }

func startInformerOfKind(t *testing.T, leases leaseClient, kind pagedLists) informer {
	i := informer{leases: leases, SharedInformer: cache.NewSharedInformer(cache.ToListWatcherWithWatchListSemantics(&cache.ListWatch{
		ListWithContextFunc:  func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return leases.List(ctx, o) },
		WatchFuncWithContext: leases.Watch,
	}, kind), &coordinationv1.Lease{}, 0)}
	var running sync.WaitGroup
	running.Go(func() { i.RunWithContext(t.Context()) })
	t.Cleanup(running.Wait)
	require.Eventually(t, i.HasSynced, patience, poll)
	return i
}

// awaitCurrent waits until the informer has exactly the versions that a list shows.
func (i informer) awaitCurrent(t *testing.T) {
	t.Helper()
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		listed, err := i.leases.List(t.Context(), metav1.ListOptions{})
		require.NoError(c, err)
		want, have := map[string]string{}, map[string]string{}
		for _, lease := range listed.Items {
			want[lease.Name] = lease.ResourceVersion
		}
		for _, object := range i.GetStore().List() {
			lease := object.(*coordinationv1.Lease)
			have[lease.Name] = lease.ResourceVersion
		}
		assert.Equal(c, want, have)
	}, patience, poll)
}
