package workload

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/leaderelection"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

const (
	// CoordinatedSpan is how long candidates stay as they are at the end. It is longer than the checkers give the server to elect the right one.
	CoordinatedSpan = 55 * time.Second
	// watchTimeout bounds each request of a candidate, watches included, so that it leaves a node that hangs.
	watchTimeout = 10 * time.Second
	// withdrawTime is how long a candidate tries to delete its LeaseCandidate. After that the server must notice by itself that it left.
	withdrawTime = 5 * time.Second
	// versions is the number of minor versions.
	versions = 4
	// crashPercent is the percentage of lives that end like a crash.
	crashPercent = 25
)

// coordinatedTiming is the timing of electors for coordinated leases. The server replaces a holder that has not renewed for LeaseDuration.
var coordinatedTiming = Timing{LeaseDuration: 6 * time.Second, RenewDeadline: 4 * time.Second, RetryPeriod: time.Second, Timeout: 2 * time.Second}

// coordinated runs client-go's candidates and electors for leases whose holder the server elects. One of their hosts is paused at times.
// Candidates come and go, each time with other versions. When ctx ends, all stay for Standstill, which shows whom the server elects.
func coordinated(ctx context.Context, p *part) {
	if !p.ClientGo {
		return
	}
	var all sync.WaitGroup
	defer all.Wait()
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	for n, fault := range [rivals]hostFault{pause, noFault, noFault} {
		h := newElectorHost(p, n, fault, coordinatedTiming)
		all.Go(func() { h.disturb(ctx) })
		for lease := range max(1, p.clients/rivals) {
			c := &candidate{host: h, lease: fmt.Sprintf("c%03d", lease), churn: ctx}
			all.Go(func() { c.run(running) })
		}
	}
	<-ctx.Done()
	time.Sleep(cmp.Or(p.Standstill, CoordinatedSpan))
}

// candidate is a host's candidate for one coordinated lease.
type candidate struct {
	host  *electorHost
	lease string
	churn context.Context // ends when candidates must stop coming and going
}

// run starts one life after another until ctx ends.
//
// Each life has a new name, for two reasons. A LeaseCandidate that was left behind has the old versions, and client-go only renews it. And
// a paused node may execute a create or delete of the last life late, which must not affect the next life.
func (c *candidate) run(ctx context.Context) {
	for life := 0; ctx.Err() == nil; life++ {
		name := fmt.Sprintf("%s.%s.%d", c.host.name, c.lease, life)
		rng := c.host.part.random(name)
		c.live(ctx, name, rng)
		wait.For(c.churn, time.Duration(2+rng.IntN(6))*time.Second)
	}
}

// live stands for the lease, and leads when it is elected, until its time is over. Some lives end like a crash: they neither release the
// lease nor delete their LeaseCandidate.
func (c *candidate) live(ctx context.Context, name string, rng *rand.Rand) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	e := c.host.elector(name, c.lease)
	e.coordinated, e.release = true, rng.IntN(100) >= crashPercent
	// The patch version is the number of the host, so that no two candidates for a lease have the same versions.
	semver := func(minor int) string { return fmt.Sprintf("1.%d.%d", minor, c.host.number) }
	minor := rng.IntN(versions)
	s := history.Standing{Key: e.lock.Describe(), Binary: semver(minor), Emulation: semver(max(0, minor-rng.IntN(2)))}
	controller, caches, err := leaderelection.NewCandidate(c.host.clientset(watchTimeout), c.host.part.namespace(0), name, c.lease,
		s.Binary, s.Emulation, coordinationv1.OldestEmulationVersion)
	if err != nil {
		panic(err) // only an informer that has stopped causes one, and this one is new
	}
	var running sync.WaitGroup
	running.Go(func() { controller.Run(ctx) })
	running.Go(func() {
		if wait.For(c.churn, time.Duration(20+rng.IntN(40))*time.Second) {
			cancel()
		}
	})
	caches.WaitForCacheSync(ctx.Done())
	c.host.announce(history.Stand, name, s)
	for ctx.Err() == nil {
		e.run(ctx)
	}
	c.host.announce(history.Leave, name, s)
	running.Wait()
	if e.release {
		c.withdraw(name)
	}
}

// withdraw deletes a LeaseCandidate, which client-go leaves to its caller.
func (c *candidate) withdraw(name string) {
	ctx, cancel := context.WithTimeout(context.Background(), withdrawTime)
	defer cancel()
	for {
		err := c.host.clients.CoordinationV1beta1().LeaseCandidates(c.host.part.namespace(0)).Delete(ctx, name, metav1.DeleteOptions{})
		if err == nil || apierrors.IsNotFound(err) || !wait.For(ctx, time.Second/2) {
			return
		}
	}
}
