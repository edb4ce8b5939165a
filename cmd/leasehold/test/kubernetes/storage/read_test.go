package storage

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apiserver/pkg/features"
	"k8s.io/apiserver/pkg/storage"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
	"k8s.io/apiserver/pkg/util/feature"
)

func TestReads(t *testing.T) {
	drive(t, []upstream{
		{name: "Get", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestGet(ctx, t, withoutTTL{s})
		}},
		{name: "GetListRecursivePrefix", run: plain(storagetesting.RunTestGetListRecursivePrefix)},
		{name: "ListPaging", run: plain(storagetesting.RunTestListPaging)},
		{name: "NamespaceScopedList", indexed: true, run: plain(storagetesting.RunTestNamespaceScopedList)},
		{name: "ListResourceVersionMatch", only: direct, run: plain(storagetesting.RunTestListResourceVersionMatch)},
		{name: "ListContinuation", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestListContinuation(ctx, t, s, s.checkCalls)
		}},
		{name: "ListContinuationWithFilter", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestListContinuationWithFilter(ctx, t, s, s.checkCalls)
		}},
		{name: "ListPaginationRareObject", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestListPaginationRareObject(ctx, t, s, s.checkCalls)
		}},
		{name: "ListInconsistentContinuation", only: direct, run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestListInconsistentContinuation(ctx, t, s, s.compact)
		}},
		{name: "CompactRevision", run: func(ctx context.Context, t *testing.T, s *store) {
			s.increaseRevision(ctx, t) // the history of a new node begins at its current revision
			storagetesting.RunTestCompactRevision(ctx, t, s, s.increaseRevision, s.compact)
		}},
		{name: "Stats", run: func(ctx context.Context, t *testing.T, s *store) {
			if !s.cached {
				require.NoError(t, s.EnableResourceSizeEstimation(s.keys))
			}
			storagetesting.RunTestStats(ctx, t, s, s.codec, s.transformer, true)
		}},
	})
}

func TestStatsWithoutSizes(t *testing.T) {
	setGate(t, features.SizeBasedListCostEstimate, false)
	drive(t, []upstream{
		{name: "Stats", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestStats(ctx, t, s, s.codec, s.transformer, false)
		}},
	})
}

func TestLists(t *testing.T) { drive(t, lists()) }

func TestListsWithoutRangeStream(t *testing.T) {
	setGate(t, features.EtcdRangeStream, false)
	drive(t, lists())
}

func TestListsWithoutCacheSnapshots(t *testing.T) {
	setGate(t, features.ListFromCacheSnapshot, false)
	drive(t, lists())
}

func lists() []upstream {
	snapshots := feature.DefaultFeatureGate.Enabled(features.ListFromCacheSnapshot)
	return []upstream{
		{name: "List", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestList(ctx, t, s, s.compact, s.cached, s.lists)
		}},
		{name: "ConsistentList", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestConsistentList(ctx, t, s, s.increaseRevision, s.cached, true, s.cached && snapshots)
		}},
		{name: "GetListNonRecursive", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestGetListNonRecursive(ctx, t, s.increaseRevision, s)
		}},
	}
}

// withoutTTL drops the TTL of updates. The test Get sets one while it prepares an object, and does not check it.
type withoutTTL struct{ storage.Interface }

func (s withoutTTL) GuaranteedUpdate(ctx context.Context, key string, out runtime.Object, ignoreNotFound bool,
	preconditions *storage.Preconditions, update storage.UpdateFunc, suggestion runtime.Object) error {
	return s.Interface.GuaranteedUpdate(ctx, key, out, ignoreNotFound, preconditions,
		func(current runtime.Object, meta storage.ResponseMeta) (runtime.Object, *uint64, error) {
			next, _, err := update(current, meta)
			return next, nil, err
		}, suggestion)
}
