package kubernetes

import (
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestAnAPIServerWithoutItsFlagRaisesTheAlarmAndWinsNoSealedElection(t *testing.T) {
	inBothReleases(t, func(t *testing.T, r release) {
		t.Parallel() // it mostly waits
		p := startControlPlane(t, r.apiserver, 2, "--unsafe-no-fsync")
		right, stray, l := p.servers[0], p.servers[1], p.leasehold
		right.start(t, p.flags(t, toEtcd))
		l.move(t, "start")
		right.stop()
		right.start(t, p.flags(t, toLeasehold))
		rightful, strays := newContest(t), newContest(t)
		rightful.enter(right.config, "election", "rightful")
		rightful.awaitElected(t, 1)
		l.move(t, "cut")
		l.move(t, "status")
		require.Zero(t, l.metric(t, "leasehold_move_alarm"))

		unseal := append([]string{"move", "unseal"}, p.etcd.clientFlags("--")...)
		run(t, "leasehold", unseal...)
		stray.start(t, p.flags(t, toEtcd))
		strays.enter(stray.config, "election", "stray")
		l.awaitAlarm(t)
		strays.awaitElected(t, 1) // a second leader: the harm that the seal prevents

		l.move(t, "cut")
		require.Eventually(t, func() bool { _, deposed := strays.results(); return len(deposed) == 1 }, patience, poll, "the second leader stays")
		stray.stop()
		stray.launch(t, p.flags(t, toEtcd)) // whether it becomes ready depends on its version
		stray.awaitPath(t, "/api/v1/namespaces/kube-system")
		l.awaitAlarm(t)
		leases := stray.CoordinationV1().Leases(metav1.NamespaceSystem)
		_, errGet := leases.Get(t.Context(), "election", metav1.GetOptions{})
		_, errCreate := leases.Create(t.Context(), newLease("election"), metav1.CreateOptions{})
		_, errPatch := setHolder(t.Context(), leases, "election", "stray")
		for _, err := range []error{errGet, errCreate, errPatch, leases.Delete(t.Context(), "election", metav1.DeleteOptions{})} {
			assert.Error(t, err)
			t.Log(err)
		}
		elected, _ := strays.results()
		assert.Len(t, elected, 1, "the stray's only win was without the seal")
		_, deposed := rightful.results()
		assert.Empty(t, deposed)

		rightful.stop()
		right.stop()
		l.stop()
		t.Log(run(t, "leasehold", unseal...))
		stray.awaitPath(t, "/readyz")
		strays.awaitElected(t, 2)
		assert.Contains(t, names(list(t, leases, metav1.ListOptions{})), "election")
	})
}

// awaitAlarm waits for a further direct write, and requires the metric and move status to show the alarm.
func (l *leasehold) awaitAlarm(t *testing.T) {
	t.Helper()
	const writes = "leasehold_move_direct_writes_total"
	before := l.metric(t, writes)
	l.await(t, func() error {
		if l.metric(t, writes) == before || l.metric(t, "leasehold_move_alarm") == 0 {
			return errors.New("the metrics show no direct write, or no alarm")
		}
		return nil
	})
	out, err := try(t, "leasehold", l.moveArgs("status")...)
	t.Logf("leasehold move status:\n%s", out)
	var exit *exec.ExitError
	require.ErrorAs(t, err, &exit)
	assert.Equal(t, 1, exit.ExitCode())
	assert.Contains(t, strings.ToLower(out), "alarm")
}

// metric adds the values of all nodes.
func (l *leasehold) metric(t *testing.T, name string) (total float64) {
	for k := 1; k <= nodes; k++ {
		total += sum(t, get(t, l.client(t, k), "/metrics"), name+`(?:\{.*\})?`)
	}
	return total
}
