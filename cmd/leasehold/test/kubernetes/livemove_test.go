package kubernetes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

const liveElections, liveWorkers = 2, 10

func TestALiveMoveThereAndBackFailsNoRequest(t *testing.T) {
	inBothReleases(t, func(t *testing.T, r release) { moveThereAndBack(t, r, "etcd") })
	t.Run("OldEtcd", func(t *testing.T) {
		if programs["old-etcd"] == "" {
			t.Skip("LEASEHOLD_KUBETEST_OLD_ETCD names no etcd 3.5")
		}
		t.Log(run(t, "old-etcd", "--version"))
		moveThereAndBack(t, built, "old-etcd")
	})
}

func moveThereAndBack(t *testing.T, r release, etcd string) {
	c := startBusyCluster(t, r, etcd, number(t, "LEASEHOLD_KUBETEST_LEASES", 1000))
	c.step(t, "before the move")

	c.leasehold.move(t, "start", fmt.Sprint("--lease-candidates=", c.candidates))
	c.step(t, "start")
	c.roll(t, toLeasehold)
	assert.Contains(t, c.leasehold.move(t, "cut"), "Lease requests were paused for")
	c.awaitInformers(t)
	c.requireSameLeases(t, c.leasehold.client(t, 1))
	c.step(t, "cut")

	c.roll(t, withoutCache)
	assert.Contains(t, c.leasehold.move(t, "back", "--settle", c.listTime.String()), "Lease requests were paused for")
	c.awaitInformers(t)
	c.step(t, "back")
	c.roll(t, toEtcd)
	c.leasehold.move(t, "finish")
	c.leasehold.stop()

	c.awaitInformers(t)
	c.workers.check(t)
	c.requireSameLeases(t, c.client)
	c.step(t, "finish")
	elected, deposed := c.electors.results()
	assert.Len(t, elected, liveElections)
	assert.Empty(t, deposed)
}

// busyCluster is a control plane with two kube-apiservers behind a balancer, and clients that never pause for the move.
type busyCluster struct {
	*controlPlane
	balancer   *balancer
	client     *kubernetes.Clientset // through the balancer
	candidates bool                  // whether kube-apiserver serves LeaseCandidates
	idle       int                   // Leases that nobody renews
	listTime   time.Duration         // allowed to the controller manager for its list after the way back
	counters   *counters
	informers  []informer
	electors   *contest
	workers    *workers
}

func startBusyCluster(t *testing.T, r release, etcd string, idle int) *busyCluster {
	c := &busyCluster{controlPlane: startControlPlaneOn(t, etcd, r.apiserver, 2, "--unsafe-no-fsync"), balancer: startBalancer(t), idle: idle}
	c.listTime = 5*time.Second + time.Duration(idle/3000)*time.Second
	c.etcd.fill(t, idle)
	for _, server := range c.servers {
		// A watch cache never fills if its list outlasts the interval.
		server.flags = append(server.flags, fmt.Sprint("--etcd-compaction-interval=", 6*c.listTime))
		server.launch(t, c.flags(t, toEtcd))
	}
	for _, server := range c.servers {
		server.awaitPath(t, "/readyz")
		server.awaitPath(t, "/api/v1/namespaces/"+corev1.NamespaceNodeLease)
		c.balancer.add(t, server)
	}
	version, err := c.servers[0].ServerVersion()
	require.NoError(t, err)
	_, err = c.servers[0].CoordinationV1beta1().LeaseCandidates("").List(t.Context(), metav1.ListOptions{})
	c.candidates = err == nil
	t.Logf("kube-apiserver %s.%s, %d idle Leases, LeaseCandidates: %t", version.Major, version.Minor, idle, c.candidates)

	c.client = kubernetes.NewForConfigOrDie(c.balancer.config)
	c.workers = startWorkers(t, c.balancer.config, r.manager, liveWorkers, 40*time.Second)
	c.electors = startContest(t, c.balancer.config, liveElections)
	c.counters = startCounters(t, c.client, c.servers[0].namespace(t), c.candidates)
	c.informers = []informer{startInformerOfKind(t, c.counters.leases, true), startInformerOfKind(t, c.counters.leases, false)}
	return c
}

// roll restarts the kube-apiservers one at a time.
func (c *busyCluster) roll(t *testing.T, r route) {
	for _, server := range c.servers {
		c.balancer.drain(t, server)
		server.stop()
		server.start(t, c.flags(t, r))
		c.balancer.add(t, server)
	}
	c.step(t, "restarts with "+string(r))
}

// step judges the requests since the last step. Only back changes versions, which each holder and informer learns by one refusal.
func (c *busyCluster) step(t *testing.T, name string) {
	t.Helper()
	seen, allowed := c.balancer.take(), 0
	delete(seen.conflicts, contested)
	t.Logf("%s: %d of %d requests failed, %d holders had a conflict, %d lists had an outdated version, the slowest took %s (%s)",
		name, len(seen.failures), seen.requests, len(seen.conflicts), seen.outdated, seen.slowest.Round(time.Millisecond), seen.slowestRequest)
	if len(seen.failures) > 0 {
		t.Errorf("%s: the first failures:\n%s", name, strings.Join(seen.failures[:min(10, len(seen.failures))], "\n"))
	}
	if name == "back" {
		allowed = 1
	}
	for lease, conflicts := range seen.conflicts {
		assert.LessOrEqual(t, conflicts, allowed, "%s: conflicts of %s", name, lease)
	}
}

// awaitInformers waits until each counter has risen, and then until the informers equal a list.
func (c *busyCluster) awaitInformers(t *testing.T) {
	t.Helper()
	c.counters.awaitProgress(t)
	c.counters.rest(func() {
		for _, i := range c.informers {
			i.awaitCurrent(t)
		}
	})
}

// requireSameLeases requires that a server has all idle Leases, and the counters as kube-apiserver shows them.
func (c *busyCluster) requireSameLeases(t *testing.T, server kubernetes.Interface) {
	t.Helper()
	page, err := server.CoordinationV1().Leases(metav1.NamespaceDefault).List(t.Context(), metav1.ListOptions{Limit: 1})
	require.NoError(t, err)
	found := len(page.Items)
	if page.RemainingItemCount != nil {
		found += int(*page.RemainingItemCount)
	}
	require.Equal(t, c.idle, found, "idle Leases")
	c.counters.rest(func() {
		want := list(t, c.counters.leases, metav1.ListOptions{}).Items
		require.Equal(t, want, list(t, server.CoordinationV1().Leases(want[0].Namespace), metav1.ListOptions{}).Items)
	})
}
