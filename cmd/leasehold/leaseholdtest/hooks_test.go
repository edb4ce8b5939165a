package leaseholdtest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"

	"github.com/leasehold/leasehold/cmd/leasehold/leaseholdtest"
)

func leasesOf(config *rest.Config) coordination.LeaseInterface {
	return coordination.NewForConfigOrDie(config).Leases("default")
}

// hold creates or renews the lock for holder.
func hold(ctx context.Context, leases coordination.LeaseInterface, holder string) error {
	body := fmt.Appendf(nil, `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"lock"},
		"spec":{"holderIdentity":%q,"leaseDurationSeconds":3600,"renewTime":%q}}`, holder, time.Now().Format(metav1.RFC3339Micro))
	_, err := leases.Patch(ctx, "lock", types.ApplyPatchType, body, metav1.PatchOptions{FieldManager: "test", Force: new(true)})
	return err
}

func lock(t *testing.T, leases coordination.LeaseInterface) coordinationv1.LeaseSpec {
	lease, err := leases.Get(t.Context(), "lock", metav1.GetOptions{})
	require.NoError(t, err)
	return lease.Spec
}

func TestStandbyTakesOverFromAnAffectedLeader(t *testing.T) {
	t.Parallel()
	for name, hook := range map[string]func(*leaseholdtest.Server, ...string) func(){
		"Hang": (*leaseholdtest.Server).Hang, "RefuseRenewals": (*leaseholdtest.Server).RefuseRenewals,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := leaseholdtest.NewServer(t)
			aLeads, aStopped := elect(t, server, "a", 2*time.Second)
			await(t, aLeads)
			bLeads, _ := elect(t, server, "b", 2*time.Second)
			hook(server, "a")
			await(t, aStopped)
			await(t, bLeads)
		})
	}
}

func TestDeposedLeaderHasNoSuccessorUntilUndo(t *testing.T) {
	t.Parallel()
	server := leaseholdtest.NewServer(t)
	aLeads, aStopped := elect(t, server, "a", time.Hour)
	await(t, aLeads)
	bLeads, _ := elect(t, server, "b", time.Hour)
	undo := server.Depose("default", "lock")
	await(t, aStopped)
	spec := lock(t, leasesOf(server.Config("test")))
	assert.Equal(t, "leaseholdtest", *spec.HolderIdentity)
	assert.EqualValues(t, 86400, *spec.LeaseDurationSeconds)
	undo()
	await(t, bLeads)
}

func TestUndoOfDeposeKeepsALaterHolder(t *testing.T) {
	t.Parallel()
	server := leaseholdtest.NewServer(t)
	leases := leasesOf(server.Config("a"))
	require.NoError(t, hold(t.Context(), leases, "a"))
	undo := server.Depose("default", "lock")
	require.NoError(t, hold(t.Context(), leases, "b"))
	undo()
	assert.Equal(t, "b", *lock(t, leases).HolderIdentity)
}

func TestExpireBarsTheHolderUntilUndo(t *testing.T) {
	t.Parallel()
	server := leaseholdtest.NewServer(t)
	leases := leasesOf(server.Config("test"))
	require.NoError(t, hold(t.Context(), leases, "a"))
	undo := server.Expire("default", "lock")
	err := hold(t.Context(), leases, "a")
	assert.True(t, apierrors.IsServiceUnavailable(err), "%v", err)
	assert.Greater(t, time.Since(lock(t, leases).RenewTime.Time), time.Hour)
	undo()
	assert.NoError(t, hold(t.Context(), leases, "a"))
}

func TestOverlappingRefusalsAreUndoneOneByOne(t *testing.T) {
	t.Parallel()
	server := leaseholdtest.NewServer(t)
	a, b := leasesOf(server.Config("a")), leasesOf(server.Config("b"))
	undoAll, undoA := server.RefuseRenewals(), server.RefuseRenewals("a")
	assert.True(t, apierrors.IsServiceUnavailable(hold(t.Context(), b, "b")))
	undoAll()
	undoAll()
	assert.NoError(t, hold(t.Context(), b, "b"))
	assert.ErrorContains(t, hold(t.Context(), a, "a"), "RefuseRenewals")
	assert.Equal(t, "b", *lock(t, a).HolderIdentity)
	undoA()
	assert.NoError(t, hold(t.Context(), a, "a"))
}

func TestHangHoldsWritesAndOpenWatchesBackUntilUndo(t *testing.T) {
	t.Parallel()
	server := leaseholdtest.NewServer(t)
	a, b := leasesOf(server.Config("a")), leasesOf(server.Config("b"))
	watch, err := a.Watch(t.Context(), metav1.ListOptions{})
	require.NoError(t, err)
	defer watch.Stop()

	undo := server.Hang("a")
	require.NoError(t, hold(t.Context(), b, "b"))
	written := make(chan error, 1)
	go func() { written <- hold(t.Context(), a, "a") }()
	select {
	case event := <-watch.ResultChan():
		t.Fatalf("the watch got %v", event)
	case <-time.After(200 * time.Millisecond):
	}
	assert.Equal(t, "b", *lock(t, b).HolderIdentity)

	undo()
	assert.NoError(t, <-written)
	assert.EqualValues(t, "ADDED", (<-watch.ResultChan()).Type)
}

// recorder collects the errors of a test.
type recorder struct {
	testing.TB
	errors []string
}

func (r *recorder) Errorf(format string, args ...any) {
	r.errors = append(r.errors, fmt.Sprintf(format, args...))
}

func TestBadArgumentsFailTheTestAndChangeNothing(t *testing.T) {
	t.Parallel()
	test := &recorder{TB: t}
	server := leaseholdtest.NewServer(test)
	leases := leasesOf(server.Config("a"))
	server.RefuseRenewals("a", "typo")
	server.Expire("default", "lock")()
	require.NoError(t, hold(t.Context(), leases, ""))
	server.Depose("default", "lock")()
	assert.Equal(t, []string{
		`leaseholdtest: unknown client "typo": use a name that was passed to Config`,
		"leaseholdtest: failed to expire default/lock: the Lease does not exist or has no holder",
		"leaseholdtest: failed to depose the holder of default/lock: the Lease does not exist or has no holder",
	}, test.errors)
}
