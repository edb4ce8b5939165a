package storage

import (
	"context"
	"path"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/apiserver/pkg/features"
	"k8s.io/apiserver/pkg/storage"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

func TestWatches(t *testing.T) {
	drive(t, []upstream{
		{name: "Watch", run: plain(storagetesting.RunTestWatch)},
		{name: "DeleteTriggerWatch", run: plain(storagetesting.RunTestDeleteTriggerWatch)},
		{name: "WatchFromNonZero", run: plain(storagetesting.RunTestWatchFromNonZero)},
		{name: "DelayedWatchDelivery", timed: true, run: plain(storagetesting.RunTestDelayedWatchDelivery)},
		{name: "WatcherTimeout", timed: true, run: plain(storagetesting.RunTestWatcherTimeout)},
		{name: "WatchDeleteEventObjectHaveLatestRV", run: plain(storagetesting.RunTestWatchDeleteEventObjectHaveLatestRV)},
		{name: "WatchInitializationSignal", timed: true, run: plain(storagetesting.RunTestWatchInitializationSignal)},
		{name: "ClusterScopedWatch", clusterScoped: true, indexed: true, run: plain(storagetesting.RunTestClusterScopedWatch)},
		{name: "NamespaceScopedWatch", indexed: true, run: plain(storagetesting.RunTestNamespaceScopedWatch)},
		{name: "WatchError", only: direct, run: plain(storagetesting.RunTestWatchError)},
		{name: "WatchContextCancel", only: direct, run: plain(storagetesting.RunTestWatchContextCancel)},
		{name: "WatchErrorIsBlockingFurtherEvents", only: direct, run: plain(storagetesting.RunWatchErrorIsBlockingFurtherEvents)},
		{name: "SendInitialEventsBackwardCompatibility", run: plain(storagetesting.RunSendInitialEventsBackwardCompatibility)},
		{name: "OptionalWatchBookmarksWithCorrectResourceVersion", timed: true, only: cached, run: plain(storagetesting.RunTestOptionalWatchBookmarksWithCorrectResourceVersion)},
		{name: "WatchFromZero", only: direct, run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestWatchFromZero(ctx, t, s, s.compact)
		}},
		// Without its second half, for which Kubernetes shortens the cache's own history through private fields.
		{name: "WatchFromZero", only: cached, run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestWatchFromZero(ctx, t, s, nil)
		}},
		{name: "ProgressNotify", only: direct, progress: time.Second, run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunOptionalTestProgressNotify(ctx, t, s, s.increaseRevision)
		}},
		{name: "WatchDispatchBookmarkEvents", timed: true, only: direct, progress: time.Second, run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestWatchDispatchBookmarkEvents(ctx, t, s, false)
		}},
		{name: "WatchDispatchBookmarkEvents", timed: true, only: cached, run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestWatchDispatchBookmarkEvents(ctx, t, s, true)
		}},
	})
}

func TestInitialEvents(t *testing.T) { drive(t, initialEvents("")) }

func TestInitialEventsWithoutRangeStream(t *testing.T) {
	setGate(t, features.EtcdRangeStream, false)
	drive(t, initialEvents(direct))
}

func initialEvents(only layer) []upstream {
	return []upstream{
		{name: "WatchSemantics", only: only, alone: true, run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunWatchSemantics(ctx, t, scopingWatches{awaitingCreates{s}})
		}},
		{name: "WatchSemanticInitialEventsExtended", only: only, alone: true, run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunWatchSemanticInitialEventsExtended(ctx, t, awaitingCreates{s})
		}},
		{name: "WatchListMatchSingle", only: only, alone: true, run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunWatchListMatchSingle(ctx, t, awaitingCreates{s})
		}},
	}
}

// scopingWatches tells the cache each watch's namespace, as kube-apiserver's handler does. Otherwise the cache queues the events of
// all parallel subtests for each watch, and closes a watch whose queue of ten is full.
type scopingWatches struct{ storage.Interface }

func (s scopingWatches) Watch(ctx context.Context, key string, options storage.ListOptions) (watch.Interface, error) {
	return s.Interface.Watch(request.WithNamespace(ctx, path.Base(key)), key, options)
}
