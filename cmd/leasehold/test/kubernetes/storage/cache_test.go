package storage

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/apis/example"
	"k8s.io/apiserver/pkg/storage"
	"k8s.io/apiserver/pkg/storage/cacher"
	etcdfeature "k8s.io/apiserver/pkg/storage/feature"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/clock"

	"github.com/leasehold/leasehold/cluster/clustertest"
)

// addCache puts kube-apiserver's watch cache in front of the store.
func (s *store) addCache(t *testing.T, test upstream) {
	require.Eventually(t, func() bool {
		return etcdfeature.DefaultFeatureSupportChecker.Supports(storage.RequestWatchProgress)
	}, clustertest.Patience, poll, "the port's version must allow consistent lists from the cache")
	key := storage.NamespaceKeyFunc
	if test.clusterScoped {
		key = storage.NoNamespaceKeyFunc
	}
	config := cacher.Config{
		Storage: s.Interface, Versioner: s.Versioner(), Codec: s.codec, Clock: cacheClock{},
		GroupResource: pods, ResourcePrefix: podPrefix, EventsHistoryWindow: cacher.DefaultEventFreshDuration,
		KeyFunc:      func(o runtime.Object) (string, error) { return key(podPrefix, o) },
		GetAttrsFunc: podAttributes, NewFunc: newPod, NewListFunc: newPodList,
	}
	if test.indexed {
		config.IndexerFuncs = storage.IndexerFuncs{"spec.nodeName": func(o runtime.Object) string { return o.(*example.Pod).Spec.NodeName }}
		config.Indexers = &cache.Indexers{
			"f:spec.nodeName":      func(o any) ([]string, error) { return []string{o.(*example.Pod).Spec.NodeName}, nil },
			"f:metadata.namespace": cache.MetaNamespaceIndexFunc,
		}
	}
	watchCache, err := cacher.NewCacherFromConfig(config)
	require.NoError(t, err)
	t.Cleanup(watchCache.Stop)
	require.NoError(t, watchCache.Wait(t.Context()))
	delegator := cacher.NewCacheDelegator(watchCache, s.Interface)
	t.Cleanup(delegator.Stop)
	s.Interface, s.cached = delegator, true
}

func podAttributes(o runtime.Object) (labels.Set, fields.Set, error) {
	pod := o.(*example.Pod)
	return pod.Labels, fields.Set{
		"metadata.name": pod.Name, "metadata.namespace": pod.Namespace, "spec.nodeName": pod.Spec.NodeName,
		"spec.restartPolicy": string(pod.Spec.RestartPolicy), "status.phase": string(pod.Status.Phase),
	}, nil
}

// cacheClock is the real clock, but it shortens the 15 s after which the cache looks for a compaction.
type cacheClock struct{ clock.RealClock }

func (c cacheClock) NewTimer(d time.Duration) clock.Timer {
	if d == 15*time.Second {
		return shortTimer{c.RealClock.NewTimer(poll)}
	}
	return c.RealClock.NewTimer(d)
}

type shortTimer struct{ clock.Timer }

func (t shortTimer) Reset(time.Duration) bool { return t.Timer.Reset(10 * poll) }

// awaitingCreates is a storage whose Create returns only when the cache has the object.
type awaitingCreates struct{ storage.Interface }

func (s awaitingCreates) Create(ctx context.Context, key string, object, out runtime.Object, ttl uint64) error {
	if err := s.Interface.Create(ctx, key, object, out, ttl); err != nil {
		return err
	}
	return s.Get(ctx, key, storage.GetOptions{ResourceVersion: out.(*example.Pod).ResourceVersion}, newPod())
}
