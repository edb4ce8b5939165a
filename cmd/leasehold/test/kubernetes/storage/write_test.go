package storage

import (
	"context"
	"testing"

	"k8s.io/apiserver/pkg/features"
	"k8s.io/apiserver/pkg/storage/etcd3"
	storagetesting "k8s.io/apiserver/pkg/storage/testing"
)

// CreateWithTTL and GuaranteedUpdateWithTTL are left out: they need etcd's LeaseGrant, which kube-apiserver never calls
// for a Lease.
func TestWrites(t *testing.T) {
	drive(t, []upstream{
		{name: "Create", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestCreate(ctx, t, s, s.checkStored)
		}},
		{name: "CreateWithKeyExist", run: plain(storagetesting.RunTestCreateWithKeyExist)},
		{name: "KeySchema", run: plain(storagetesting.RunTestKeySchema)},
		{name: "UnconditionalDelete", run: plain(storagetesting.RunTestUnconditionalDelete)},
		{name: "ConditionalDelete", run: plain(storagetesting.RunTestConditionalDelete)},
		{name: "DeleteWithSuggestion", run: plain(storagetesting.RunTestDeleteWithSuggestion)},
		{name: "DeleteWithSuggestionAndConflict", run: plain(storagetesting.RunTestDeleteWithSuggestionAndConflict)},
		{name: "DeleteWithConflict", run: plain(storagetesting.RunTestDeleteWithConflict)},
		{name: "DeleteWithSuggestionOfDeletedObject", run: plain(storagetesting.RunTestDeleteWithSuggestionOfDeletedObject)},
		{name: "ValidateDeletionWithSuggestion", run: plain(storagetesting.RunTestValidateDeletionWithSuggestion)},
		{name: "ValidateDeletionWithOnlySuggestionValid", run: plain(storagetesting.RunTestValidateDeletionWithOnlySuggestionValid)},
		{name: "PreconditionalDeleteWithSuggestion", run: plain(storagetesting.RunTestPreconditionalDeleteWithSuggestion)},
		{name: "PreconditionalDeleteWithOnlySuggestionPass", run: plain(storagetesting.RunTestPreconditionalDeleteWithOnlySuggestionPass)},
		{name: "GuaranteedUpdate", only: direct, run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestGuaranteedUpdate(ctx, t, s, s.checkStored)
		}},
		{name: "GuaranteedUpdateWithConflict", run: plain(storagetesting.RunTestGuaranteedUpdateWithConflict)},
		{name: "GuaranteedUpdateWithSuggestionAndConflict", run: plain(storagetesting.RunTestGuaranteedUpdateWithSuggestionAndConflict)},
		{name: "GuaranteedUpdateChecksStoredData", only: direct, run: plain(storagetesting.RunTestGuaranteedUpdateChecksStoredData)},
		{name: "TransformationFailure", only: direct, run: plain(storagetesting.RunTestTransformationFailure)},
	})
}

func TestCorruptObjects(t *testing.T) {
	setGate(t, features.AllowUnsafeMalformedObjectDeletion, true)
	drive(t, []upstream{
		{name: "DeleteWithConflictAndMissingExpectedTransformOrDecodeError", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestDeleteWithConflictAndMissingExpectedTransformOrDecodeError(ctx, t, s, s.transformer.failing.Store)
		}},
		{name: "DeleteExpectedTransformError", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestDeleteExpectedTransformOrDecodeError(ctx, t, s, s.transformer.failing.Store)
		}},
		{name: "DeleteExpectedDecodeError", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestDeleteExpectedTransformOrDecodeError(ctx, t, s, s.codec.failing.Store)
		}},
		{name: "DeleteWithSuggestionAndMissingExpectedTransformOrDecodeError", run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestDeleteWithSuggestionAndMissingExpectedTransformOrDecodeError(ctx, t, s)
		}},
		{name: "GetListWithErrorAggregation", only: direct, run: func(ctx context.Context, t *testing.T, s *store) {
			s.Interface = etcd3.NewStoreWithUnsafeCorruptObjectDeletion(s.Interface, pods)
			storagetesting.RunTestGetListWithErrorAggregation(ctx, t, s, corruptObjectError())
		}},
		{name: "WatchWithUnsafeDelete", only: direct, run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestWatchWithUnsafeDelete(ctx, t, s, corruptObjectError())
		}},
	})
}

func TestCorruptObjectsWithoutUnsafeDeletion(t *testing.T) {
	setGate(t, features.AllowUnsafeMalformedObjectDeletion, false)
	drive(t, []upstream{
		{name: "GetListWithoutErrorAggregation", only: direct, run: func(ctx context.Context, t *testing.T, s *store) {
			storagetesting.RunTestGetListWithoutErrorAggregation(ctx, t, s, corruptObjectError())
		}},
	})
}
