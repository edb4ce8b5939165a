package kubernetes

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

func (c *cluster) electorsOfBothAPIsTakeTurns(t *testing.T) {
	lease := metav1.ObjectMeta{Namespace: c.kube.namespace(t), Name: "leader"}
	var leader *elector
	for i, client := range []kubernetes.Interface{c.kube, c.leasehold.client(t, 2), c.kube} {
		successor := startElector(t, client, lease, strconv.Itoa(i))
		if leader != nil {
			require.Eventually(t, func() bool { return successor.GetLeader() != "" }, patience, poll)
			require.Equal(t, strconv.Itoa(i-1), successor.GetLeader())
			leader.resign()
		}
		require.Eventually(t, successor.IsLeader, patience, poll)
		leader = successor
	}
}

type elector struct {
	*leaderelection.LeaderElector
	resign context.CancelFunc
}

func startElector(t *testing.T, client kubernetes.Interface, lease metav1.ObjectMeta, identity string) *elector {
	e, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Lock:          &resourcelock.LeaseLock{LeaseMeta: lease, Client: client.CoordinationV1(), LockConfig: resourcelock.ResourceLockConfig{Identity: identity}},
		LeaseDuration: time.Minute, RenewDeadline: 40 * time.Second, RetryPeriod: poll, ReleaseOnCancel: true,
		Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: func(context.Context) {}, OnStoppedLeading: func() {}},
	})
	require.NoError(t, err)
	ctx, resign := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { e.Run(ctx) })
	t.Cleanup(running.Wait)
	return &elector{e, resign}
}
