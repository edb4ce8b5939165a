package kubernetes

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// contest is a set of elections with the times of Kubernetes' own controllers. A deposed elector stands again, as its pod would.
type contest struct {
	ctx  context.Context
	stop func()

	running sync.WaitGroup

	mu               sync.Mutex // guards what follows
	elected, deposed []string   // as election/identity, in order
}

func newContest(t *testing.T) *contest {
	ctx, cancel := context.WithCancel(t.Context())
	c := &contest{ctx: ctx}
	c.stop = func() { cancel(); c.running.Wait() }
	t.Cleanup(c.stop)
	return c
}

// startContest starts two electors for each election, and waits for the leaders.
func startContest(t *testing.T, config *rest.Config, elections int) *contest {
	c := newContest(t)
	for i := range elections {
		c.enter(config, fmt.Sprint("election-", i), "a")
		c.enter(config, fmt.Sprint("election-", i), "b")
	}
	c.awaitElected(t, elections)
	return c
}

func (c *contest) enter(config *rest.Config, election, identity string) {
	const duration, deadline, retry = 15 * time.Second, 10 * time.Second, 2 * time.Second
	config = rest.CopyConfig(config)
	config.Timeout = deadline / 2 // as resourcelock.NewFromKubeconfig sets it
	lock := &resourcelock.LeaseLock{
		LeaseMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: election},
		Client:    kubernetes.NewForConfigOrDie(config).CoordinationV1(), LockConfig: resourcelock.ResourceLockConfig{Identity: identity},
	}
	note := func(list *[]string) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.ctx.Err() == nil {
			*list = append(*list, election+"/"+identity)
		}
	}
	c.running.Go(func() {
		for c.ctx.Err() == nil {
			leaderelection.RunOrDie(c.ctx, leaderelection.LeaderElectionConfig{
				Lock: lock, LeaseDuration: duration, RenewDeadline: deadline, RetryPeriod: retry,
				Callbacks: leaderelection.LeaderCallbacks{
					OnStartedLeading: func(context.Context) { note(&c.elected) },
					OnStoppedLeading: func() { note(&c.deposed) },
				},
			})
		}
	})
}

func (c *contest) results() (elected, deposed []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.elected), slices.Clone(c.deposed)
}

func (c *contest) awaitElected(t *testing.T, times int) {
	t.Helper()
	require.Eventually(t, func() bool {
		elected, _ := c.results()
		return len(elected) >= times
	}, patience, poll, "no elector has won")
}
