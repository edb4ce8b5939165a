package e2e

import (
	"context"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	"k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// noElections switches coordinated leader election off, for tests that use LeaseCandidates as ordinary objects.
const noElections = "--coordinated-leader-election=false"

// startInstance runs an instance of a component whose leader the server elects.
func (c *cluster) startInstance(lease, id, version string) *candidate {
	c.t.Helper()
	return startCandidate(c.t, id, exec.Command(coordinatedBinary, "--kubeconfig", c.path("kubeconfig"), "--id", id, "--lease", lease, "--version", version))
}

// leave interrupts an instance and waits until it has ended. It releases its Lease and deletes its LeaseCandidate.
func (one *candidate) leave(t *testing.T) {
	t.Helper()
	require.NoError(t, one.cmd.Process.Signal(os.Interrupt))
	require.True(t, one.out.await(func([]string) bool {
		_, ended := one.out.said()
		return ended
	}))
}

// elected waits until the newest holder is the instance id.
func (l *lock) elected(id string) {
	l.t.Helper()
	l.await(func() bool {
		holders := l.namedHolders()
		return len(holders) > 0 && holders[len(holders)-1] == id
	})
}

// namedHolders returns the holders, without the empty ones between a release and the next election.
func (l *lock) namedHolders() []string {
	return slices.Compact(slices.DeleteFunc(l.holders(), func(id string) bool { return id == "" }))
}

func (c *cluster) candidacies(t *testing.T) func(ctx context.Context, options metav1.ListOptions) (*coordinationv1beta1.LeaseCandidateList, error) {
	t.Helper()
	return clientset(t, c.config(t, "cluster")).CoordinationV1beta1().LeaseCandidates(elections).List
}

// TestOldestInstanceLeadsThroughARollingUpgrade upgrades three instances one by one. No newer instance leads while there is an older
// one. A new instance of an older version then takes the leadership over while the leader still runs.
func TestOldestInstanceLeadsThroughARollingUpgrade(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	lock := c.watchLock(t, 1, "component")
	a := c.startInstance("component", "a-1.2", "1.2.0")
	b := c.startInstance("component", "b-1.1", "1.1.0")
	oldest := c.startInstance("component", "c-1.0", "1.0.0")
	lock.elected("c-1.0")
	oldest.await(t, "leading")
	began := len(lock.namedHolders())

	oldest.leave(t)
	c.startInstance("component", "c-2.0", "2.0.0")
	b.await(t, "leading")
	b.leave(t)
	c.startInstance("component", "b-2.1", "2.1.0")
	a.await(t, "leading")
	a.leave(t)
	c.startInstance("component", "a-2.2", "2.2.0")
	lock.elected("c-2.0")
	assert.Equal(t, []string{"c-1.0", "b-1.1", "a-1.2", "c-2.0"}, lock.namedHolders()[began-1:])

	back := c.startInstance("component", "b-1.5", "1.5.0")
	back.await(t, "leading")
	lock.elected("b-1.5")
	versions := lock.versions()
	asked := slices.IndexFunc(versions, func(l coordinationv1.Lease) bool {
		return l.Spec.PreferredHolder != nil && *l.Spec.PreferredHolder == "b-1.5"
	})
	require.GreaterOrEqual(t, asked, 0, "the holder was asked to yield")
	assert.Equal(t, "c-2.0", *versions[asked].Spec.HolderIdentity)
	assert.Equal(t, coordinationv1.OldestEmulationVersion, *versions[asked].Spec.Strategy)
}

// TestElectionSurvivesTheHolderAndTheLeader kills the holder and, during the next election, the node that holds it.
func TestElectionSurvivesTheHolderAndTheLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	leader, follower := c.leader()
	lock := c.watchLock(t, follower, "component")
	first := c.startInstance("component", "a-1.0", "1.0.0")
	lock.elected("a-1.0")
	first.await(t, "leading")
	second := c.startInstance("component", "b-1.1", "1.1.0")
	third := c.startInstance("component", "c-1.2", "1.2.0")
	list := c.candidacies(t)
	require.Eventually(t, func() bool {
		all, err := list(t.Context(), metav1.ListOptions{})
		return err == nil && len(all.Items) == 3
	}, patience, 50*time.Millisecond)

	require.NoError(t, first.cmd.Process.Kill())
	second.await(t, "leading")
	assert.False(t, third.hasSaid("leading"))

	require.NoError(t, second.cmd.Process.Kill())
	require.Eventually(t, func() bool { // until the election has begun
		all, err := list(t.Context(), metav1.ListOptions{})
		return err == nil && slices.ContainsFunc(all.Items, func(one coordinationv1beta1.LeaseCandidate) bool {
			return one.Name == "b-1.1" && one.Spec.PingTime != nil && one.Spec.PingTime.After(one.Spec.RenewTime.Time)
		})
	}, patience, 50*time.Millisecond)
	c.kill(leader)
	third.await(t, "leading")
	lock.elected("c-1.2")
	lock.awaitRenewals(2)
	for _, holder := range lock.namedHolders()[1:] {
		assert.NotEqual(t, "a-1.0", holder, "the dead are not elected")
	}
}

// TestCoordinationIsSwitchedOff expects that LeaseCandidates are served, but that none is elected.
func TestCoordinationIsSwitchedOff(t *testing.T) {
	t.Parallel()
	c := newCluster(t, t.TempDir(), devtest.Ports(t))
	c.size = 1
	c.start(noElections)
	c.startInstance("component", "a-1.0", "1.0.0")
	list := c.candidacies(t)
	require.Eventually(t, func() bool {
		all, err := list(t.Context(), metav1.ListOptions{})
		return err == nil && len(all.Items) == 1
	}, patience, 50*time.Millisecond)
	_, err := c.leases(t, 1, elections).Get(t.Context(), "component", metav1.GetOptions{})
	assert.True(t, errors.IsNotFound(err), "%v", err)
	client := c.client()
	_, metrics, err := c.ask(client, 1, "GET", "/metrics", "")
	require.NoError(t, err)
	assert.False(t, strings.Contains(metrics, "leasehold_coordinated"))
}
