package leaseholdtest_test

import (
	"context"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/leasehold/leasehold/cmd/leasehold/leaseholdtest"
)

func TestStandbyTakesOverAnExpiredLease(t *testing.T) {
	t.Parallel()
	server := leaseholdtest.NewServer(t)
	aLeads, aStopped := elect(t, server, "a", time.Hour)
	await(t, aLeads)
	bLeads, _ := elect(t, server, "b", time.Hour)

	server.Expire("default", "lock")

	await(t, bLeads)
	await(t, aStopped)
}

// elect runs an elector until it loses the leadership or the test ends.
func elect(t *testing.T, server *leaseholdtest.Server, name string, duration time.Duration) (leads, stopped chan struct{}) {
	leads, stopped = make(chan struct{}), make(chan struct{})
	go leaderelection.RunOrDie(t.Context(), leaderelection.LeaderElectionConfig{
		Lock: &resourcelock.LeaseLock{
			LeaseMeta:  metav1.ObjectMeta{Namespace: "default", Name: "lock"},
			Client:     coordination.NewForConfigOrDie(server.Config(name)),
			LockConfig: resourcelock.ResourceLockConfig{Identity: name},
		},
		LeaseDuration: duration,
		RenewDeadline: time.Second,
		RetryPeriod:   100 * time.Millisecond,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(context.Context) { close(leads) },
			OnStoppedLeading: func() { close(stopped) },
		},
	})
	t.Cleanup(func() { <-stopped })
	return leads, stopped
}

func await(t *testing.T, event <-chan struct{}) {
	t.Helper()
	select {
	case <-event:
	case <-time.After(30 * time.Second):
		t.Fatal("timed out")
	}
}
