package e2e

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/client-go/tools/record"
)

func TestEventsOfClientGo(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	leader, follower := c.leader()
	config := c.config(t, nodeName(follower))
	config.QPS = -1
	writer, reader := clientset(t, config), clientset(t, c.config(t, nodeName(leader)))

	t.Run("an elector records that it leads, and counts a repetition", func(t *testing.T) {
		broadcaster := record.NewBroadcaster(record.WithContext(t.Context()))
		broadcaster.StartRecordingToSink(&typedcorev1.EventSinkImpl{Interface: writer.CoreV1().Events("")})
		lock := &resourcelock.LeaseLock{
			LeaseMeta: metav1.ObjectMeta{Namespace: "team", Name: "lock"}, Client: writer.CoordinationV1(),
			LockConfig: resourcelock.ResourceLockConfig{Identity: "one", EventRecorder: broadcaster.NewRecorder(scheme.Scheme, corev1.EventSource{Component: "elector"})},
		}
		for range 2 {
			leadOnce(t.Context(), lock)
		}
		awaitEvent(t, reader, "lock", func(e eventsv1.Event) bool { return e.Note == "one became leader" && e.DeprecatedCount == 2 })
	})

	t.Run("the newer recorder makes a series", func(t *testing.T) {
		lease, err := writer.CoordinationV1().Leases("team").Create(t.Context(), newLease("series", "one"), metav1.CreateOptions{})
		require.NoError(t, err)
		broadcaster := events.NewBroadcaster(&events.EventSinkImpl{Interface: writer.EventsV1()})
		defer broadcaster.Shutdown()
		require.NoError(t, broadcaster.StartRecordingToSinkWithContext(t.Context()))
		recorder := broadcaster.NewRecorder(scheme.Scheme, "elector")
		for _, repeated := range []bool{false, true} {
			recorder.Eventf(lease, nil, corev1.EventTypeWarning, "Late", "Renew", "renewed late")
			awaitEvent(t, reader, "series", func(e eventsv1.Event) bool { return repeated == (e.Series != nil) })
		}
	})

	t.Run("the leader removes the oldest of a flood", func(t *testing.T) {
		const writers, each, kept = 41, 100, 4000
		var flood sync.WaitGroup
		for w := range writers {
			flood.Go(func() {
				for i := range each {
					e := &corev1.Event{ObjectMeta: metav1.ObjectMeta{Name: strconv.Itoa(w*each + i)}, InvolvedObject: corev1.ObjectReference{Kind: "Lease"}}
					_, err := writer.CoreV1().Events("default").Create(t.Context(), e, metav1.CreateOptions{})
					for apierrors.IsTimeout(err) {
						_, err = writer.CoreV1().Events("default").Create(t.Context(), e, metav1.CreateOptions{})
					}
					assert.True(t, err == nil || apierrors.IsAlreadyExists(err), "%v", err)
				}
			})
		}
		flood.Wait()
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			list, err := reader.CoreV1().Events("").List(t.Context(), metav1.ListOptions{})
			require.NoError(collect, err)
			require.LessOrEqual(collect, len(list.Items), kept)
		}, patience, 200*time.Millisecond)
	})
}

// leadOnce runs an elector until it leads.
func leadOnce(ctx context.Context, lock resourcelock.Interface) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
		Lock: lock, LeaseDuration: 15 * time.Second, RenewDeadline: 10 * time.Second, RetryPeriod: 200 * time.Millisecond,
		Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: func(context.Context) { cancel() }, OnStoppedLeading: func() {}},
	})
}

// awaitEvent waits until a Lease has a wanted Event.
func awaitEvent(t *testing.T, client kubernetes.Interface, lease string, wanted func(eventsv1.Event) bool) {
	t.Helper()
	require.EventuallyWithT(t, func(collect *assert.CollectT) {
		list, err := client.EventsV1().Events("").List(t.Context(), metav1.ListOptions{FieldSelector: "regarding.name=" + lease})
		require.NoError(collect, err)
		require.True(collect, slices.ContainsFunc(list.Items, wanted), "%v", list.Items)
	}, patience, 50*time.Millisecond)
}
