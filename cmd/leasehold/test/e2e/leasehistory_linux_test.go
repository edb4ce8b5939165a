package e2e

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestEveryNodeLogsEachChangeOfHolderOnce(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	example := section(t, "leases.md", "Find out who held a Lease").Blocks("sh")[0]
	awaitLine := func(k int, text string) {
		require.Eventually(t, func() bool { return strings.Contains(c.file(nodeName(k), "log"), text) }, patience, 50*time.Millisecond)
	}
	// A node logs in order, so it has saved its position after all earlier changes when it logs the second marker.
	settle := func(name string) {
		for _, marker := range []string{name + "-1", name + "-2"} {
			c.setHolder(1, marker, marker, 0)
			for k := 1; k <= 3; k++ {
				awaitLine(k, marker)
			}
		}
	}
	settle("started")
	c.setHolder(1, "scheduler", "host1", 2*time.Hour)
	c.setHolder(2, "scheduler", "host2", 0)
	c.setHolder(3, "scheduler", "host2", 0)
	c.setHolder(3, "scheduler", "", 0)
	settle("written")
	c.killAll()
	c.restartAll()
	settle("restarted")
	for k := 1; k <= 3; k++ {
		// dev has no journal. On a busy machine, any line can be late.
		out := c.bash(`sudo() { sed 's/ late=true.*//' ` + c.path(nodeName(k), "log") + "; }\n" + example.Text)
		untimed := func(lines string) string { return steady(logTime.ReplaceAllString(lines, "")) }
		assert.Equal(t, untimed(example.Output), untimed(out))
	}
}

var logTime = regexp.MustCompile(`(?m)^\S+`)

func TestAStuckHolderStopsBeforeAStandbyStarts(t *testing.T) {
	t.Parallel()
	needKubectl(t)
	c := startCluster(t)
	electors := c.startCandidates("elected", 1)
	// The second job fails if the first one still has the file lock.
	job := func(id string) *candidate {
		return startCandidate(t, id, exec.Command(leasehold, "lock", "scheduler", "--kubeconfig", c.path("kubeconfig"), "--",
			"flock", "-n", c.path("running"), "sh", "-c", "echo leading; sleep 600"))
	}
	job("stuck").await(t, "leading")
	standby := job("standby")

	var script string
	for _, block := range section(t, "leases.md", "Take a Lease from a stuck holder").Blocks("sh") {
		script += block.Text
	}
	c.bash(script)
	c.bash(strings.NewReplacer("default", elections, "scheduler", "elected").Replace(script))

	require.Eventually(t, func() bool { return electors[2].hasSaid("leading") || electors[3].hasSaid("leading") }, patience, 10*time.Millisecond)
	assert.True(t, electors[1].hasSaid("lost"))
	standby.await(t, "leading")
}

// setHolder writes a Lease of one hour in the namespace default through node k.
func (c *cluster) setHolder(k int, name, holder string, age time.Duration) {
	c.t.Helper()
	leases := c.leases(c.t, k, "default")
	lease, err := leases.Get(c.t.Context(), name, metav1.GetOptions{})
	if !apierrors.IsNotFound(err) {
		require.NoError(c.t, err)
	}
	lease.Name = name
	lease.Spec = coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: new(int32(3600)), RenewTime: &metav1.MicroTime{Time: time.Now().Add(-age)}}
	_, err = leases.Update(c.t.Context(), lease, metav1.UpdateOptions{}) // creates a missing Lease
	require.NoError(c.t, err)
}

func (c *cluster) bash(script string) string {
	c.t.Helper()
	command := exec.Command("bash", "-eo", "pipefail", "-c", script)
	command.Env = append(os.Environ(), "KUBECONFIG="+c.path("kubeconfig"), "HOME="+c.dir)
	out, err := command.CombinedOutput()
	require.NoError(c.t, err, "%s\n%s", script, out)
	return string(out)
}
