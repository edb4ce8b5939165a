package leaseholdtest_test

import (
	"context"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
	"github.com/leasehold/leasehold/cmd/leasehold/leaseholdtest"
)

func TestServersShareNeitherLeasesNorCredentials(t *testing.T) {
	t.Parallel()
	one, other := leaseholdtest.Start(t), leaseholdtest.Start(t)
	require.NoError(t, hold(t.Context(), leasesOf(one), "a"))
	_, err := leasesOf(other).Get(t.Context(), "lock", metav1.GetOptions{})
	assert.True(t, apierrors.IsNotFound(err), "%v", err)
	other.BearerToken = one.BearerToken
	assert.True(t, apierrors.IsUnauthorized(hold(t.Context(), leasesOf(other), "a")))
}

func TestNoGoroutineOutlivesATestThatLeavesHooksInForce(t *testing.T) {
	goroutines := func() string {
		var profile strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&profile, 1)
		return profile.String()
	}
	const label = "started-by-the-subtest" // goroutines inherit it
	undo := func() {}
	t.Run("subtest", func(t *testing.T) {
		pprof.Do(context.Background(), pprof.Labels(label, "yes"), func(ctx context.Context) {
			server := leaseholdtest.NewServer(t)
			leases := leasesOf(server.Config("a"))
			require.NoError(t, hold(ctx, leases, "a"))
			watch, err := leases.Watch(ctx, metav1.ListOptions{})
			require.NoError(t, err)
			server.Hang()
			undo = server.Depose("default", "lock")
			go func() {
				_ = hold(ctx, leases, "a")
				watch.Stop()
			}()
		})
		require.Contains(t, goroutines(), label)
	})
	undo()
	assert.EventuallyWithT(t, func(t *assert.CollectT) { assert.NotContains(t, goroutines(), label) }, 30*time.Second, 10*time.Millisecond)
}

// Go ignores the replace directives of a dependency, so the guide must name each unpublished module. Package release runs the guide, but
// not in short mode.
func TestPageReplacesEachUnpublishedModule(t *testing.T) {
	page := manual.Read(t, "../../../docs/develop/test-a-controller.md")
	steps := page.Section("Create a separate test module").Code("sh", "")
	for _, dir := range []string{"", "/cmd/leasehold/leaselock"} {
		assert.Contains(t, steps, `-replace "github.com/leasehold/leasehold`+dir+`=$LEASEHOLD`+dir+`"`)
	}
}

// BenchmarkStart measures a start and the first write.
func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		require.NoError(b, hold(b.Context(), leasesOf(leaseholdtest.Start(b)), "a"))
	}
}
