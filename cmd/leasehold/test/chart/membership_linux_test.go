package chart

import (
	"encoding/json"
	"errors"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	batchv1 "k8s.io/api/batch/v1"
)

const noDelay = "config: {shutdown-delay: 0s}"

// running returns a release that has the Lease "lock".
func running(t *testing.T, values ...string) *cluster {
	t.Parallel()
	c := newCluster(t)
	c.apply(t, append([]string{noDelay}, values...)...)
	c.startNodes(t)
	c.awaitVoters(t, len(c.nodes))
	c.createLock(t, "admin")
	c.awaitLock(t, http.StatusOK)
	return c
}

// awaitLock waits until each Pod is a voter, and responds with this status for the Lease "lock".
func (c *cluster) awaitLock(t *testing.T, status int) {
	for _, node := range c.nodes[:*c.set.Spec.Replicas] {
		node.answers(t, leases(t, c.user(t, "admin"), "/lock"), status, "")
	}
	c.awaitVoters(t, int(*c.set.Spec.Replicas))
}

func (c *cluster) revision(t *testing.T) uint64 {
	c.nodes[0].exec(t, "snapshot", "save", "/var/lib/leasehold/.saved")
	var saved struct{ Revision uint64 }
	require.NoError(t, json.Unmarshal(c.nodes[0].exec(t, "snapshot", "inspect", "-o=json", "/var/lib/leasehold/.saved"), &saved))
	return saved.Revision
}

func (p *pod) config() string { return "--config=/etc/leasehold/" + p.name + ".yaml" }

func (p *pod) keptData(t *testing.T) []string {
	kept, err := filepath.Glob(filepath.Join(p.root, "var/lib/leasehold/*/raft.db"))
	require.NoError(t, err)
	return kept
}

func TestAReleaseShrinksAndGrowsAgainWithItsOldVolumes(t *testing.T) {
	c := running(t, "replicas: 1")
	c.apply(t, noDelay, "replicas: 5")
	c.startNodes(t)
	c.awaitLock(t, http.StatusOK)

	c.nodes[3].kill()
	c.check(t, nil, noDelay).succeeds(t)
	c.nodes[4].succeeds(t)
	c.nodes[4].start(t, c.nodes[4].spec) // the kubelet restarts its container, and it must not join again
	c.nodes[4].succeeds(t)
	c.awaitVoters(t, 3)

	c.startNode(t, 3)
	c.startNode(t, 4)
	c.awaitLock(t, http.StatusOK)
	assert.Empty(t, c.nodes[4].keptData(t))
}

func TestTheHookRejectsAChangeThatWouldCostTheQuorum(t *testing.T) {
	c := running(t)
	c.nodes[0].kill()
	for values, want := range map[string]string{
		"replicas: 1": "none of the remaining Pods is ready",
		restoring:     "would stop the running nodes: set restore.enabled=false",
	} {
		c.nodes[1].await(t, func() error { // during an election, the hook fails for another reason
			hook := c.check(t, []string{"--wait=0"}, noDelay, values)
			require.Error(t, hook.wait(t), values)
			if !strings.Contains(hook.log.String(), want) {
				return errors.New(hook.log.String())
			}
			return nil
		})
	}
	c.apply(t, noDelay, "image: {tag: next}") // the rollout waits for the first Pod
}

// A Pod that starts during an election finds no ready Pod, and does not wait. So the test replaces the followers, and a long election
// timeout keeps the leader.
func TestReplacedPodsWaitForDNSButLeaveTheServiceAnEndpoint(t *testing.T) {
	c := running(t, "config: {shutdown-delay: 40s, election-timeout: 3s}")
	ready := request{scheme: "https", port: "https", path: "/readyz", tls: clientTLS(t, "localhost", c.user(t, "admin"))}
	probe := ready
	probe.path = c.nodes[0].spec.Containers[0].ReadinessProbe.HTTPGet.Path
	members := c.nodes[0].exec(t, "cluster", "members")
	at := slices.IndexFunc(c.nodes, func(p *pod) bool { return regexp.MustCompile(`(?m)^` + p.name + ` +\S+ +leader`).Match(members) })
	require.NotEqual(t, -1, at, "no leader:\n%s", members)
	leader := c.nodes[at]
	leader.answers(t, probe, http.StatusOK, "")

	var replaced []*pod
	for _, ordinal := range []int{(at + 1) % 3, (at + 2) % 3} {
		c.nodes[ordinal].kill()
		next := c.startNode(t, ordinal)
		next.answers(t, ready, http.StatusOK, "")
		replaced = append(replaced, next)
	}
	for _, next := range replaced {
		require.NoError(t, next.answersOnce(t, probe, http.StatusServiceUnavailable, "DNS caches"))
	}

	require.NoError(t, leader.process.Signal(syscall.SIGTERM)) // it still responds, but is no endpoint
	replaced[0].await(t, func() error {
		for _, next := range replaced {
			if strings.Contains(next.log.String(), "skipping the wait for DNS caches") {
				return next.answersOnce(t, probe, http.StatusOK, "")
			}
		}
		return errors.New("no Pod has ended its wait early")
	})
}

func TestAPodWithAnEmptyVolumeReplacesItsMember(t *testing.T) {
	c := running(t)
	for i := range c.nodes {
		c.loseVolumes(t, i)
		c.awaitLock(t, http.StatusOK)
	}
}

func TestStatusInAPodWaitsForAPodThatIsNotAMember(t *testing.T) {
	c := running(t, "replicas: 1")
	c.apply(t, noDelay)
	_, err := c.nodes[0].execOnce(t, "status", "--wait=1ms")
	assert.ErrorContains(t, err, "timed out")

	require.NoError(t, c.nodes[0].host.ip("rule add sport 7543 prohibit"))
	c.startNode(t, 1)
	c.nodes[0].prints(t, "waiting to join", "status")
}

func TestOneCommandRecoversFromTwoLostVolumes(t *testing.T) {
	c := running(t)
	survivor, before := c.nodes[2], c.revision(t)
	survivor.exec(t, "status", "--wait=1m")
	_, err := survivor.execOnce(t, "recover", survivor.config())
	require.ErrorContains(t, err, "nothing was done")

	c.loseVolumes(t, 0, 1)
	command := "recover " + strings.Replace(survivor.config(), "=", " ", 1)
	for _, node := range c.nodes {
		node.prints(t, "kubectl exec "+survivor.name+" -- /leasehold "+command, "status")
	}
	_, err = survivor.execOnce(t, strings.Fields(command)...)
	require.NoError(t, err)
	c.awaitLock(t, http.StatusOK)
	assert.Greater(t, c.revision(t), before)
}

func TestTheFirstThreePodsFormNoClusterBesideSurvivorsWhichRejoinAfterARecovery(t *testing.T) {
	c := running(t, "replicas: 5")
	c.loseVolumes(t, 0, 1, 2)
	c.nodes[0].answers(t, leases(t, c.user(t, "admin"), ""), http.StatusServiceUnavailable, name+"-3, "+name+"-4) has no quorum")
	c.nodes[3].exec(t, "recover", "--force", c.nodes[3].config())
	c.awaitLock(t, http.StatusOK)
	kept := c.nodes[4].keptData(t)
	require.Len(t, kept, 1)
	assert.Contains(t, kept[0], "/replaced-")
}

func TestTokensRiseAndBackupsStayAfterAllVolumesAreLost(t *testing.T) {
	const backups = "backups: {enabled: true, retain: 1, volume: {persistentVolumeClaim: {claimName: backups}}}"
	c := running(t, backups)
	save := func() []string {
		log := c.run(t, ofKind[batchv1.CronJob](t, c.objects, "CronJob")[0].Spec.JobTemplate.Spec)
		return regexp.MustCompile(`(?m)^\S+\.backup$`).FindAllString(log, -1)
	}
	first, before := save(), c.revision(t)
	// The first Pod finds a quorum, which is lost before it can join.
	require.NoError(t, c.nodes[0].host.ip("rule add dport 7543 prohibit"))
	c.loseVolumes(t, 0)
	c.nodes[0].prints(t, "waiting to join", "status", "--data-dir=/var/lib/leasehold")
	c.loseVolumes(t, 1, 2)
	require.NoError(t, c.nodes[0].host.ip("rule delete dport 7543 prohibit"))
	c.nodes[0].answers(t, leases(t, c.user(t, "admin"), "/lock"), http.StatusServiceUnavailable, "the Leases of any former cluster can expire")
	c.awaitLock(t, http.StatusNotFound)
	assert.Greater(t, c.revision(t), before)

	second := save()
	c.createLock(t, "admin")
	third := save()
	assert.NotEqual(t, second, third)
	assert.Len(t, third, 2)
	assert.Subset(t, third, first)
}

func TestWithoutBootstrapEmptyPodsWaitForARestore(t *testing.T) {
	c := running(t)
	c.revision(t)
	c.nodes[1].write(t, "/", files{"backup": readFile(t, c.nodes[0].root, "/var/lib/leasehold/.saved")}, 0o644)
	c.apply(t, noDelay, "bootstrap: false")
	c.loseVolumes(t, 0, 1, 2)
	c.nodes[0].prints(t, "waiting to join", "status", "--data-dir=/var/lib/leasehold")
	c.nodes[1].exec(t, "snapshot", "restore", "/backup", c.nodes[1].config())
	c.awaitLock(t, http.StatusOK)
}

func TestWaitingPodsFormAClusterWhenBootstrapIsSetAndAKeptVolumeJoinsIt(t *testing.T) {
	c := running(t, "replicas: 4")
	c.apply(t, noDelay, "bootstrap: false")
	c.loseVolumes(t, 0, 1, 2)
	c.nodes[0].prints(t, "waiting to join", "status", "--data-dir=/var/lib/leasehold")
	c.apply(t, noDelay)
	c.awaitLock(t, http.StatusNotFound)

	c.apply(t, noDelay, "replicas: 4")
	c.startNode(t, 3)
	c.awaitLock(t, http.StatusNotFound)
	assert.Len(t, c.nodes[3].keptData(t), 1)
}

func TestAMajorityOfAFormerClusterYieldsToTheLaterOne(t *testing.T) {
	c := running(t)
	c.set.Spec.Replicas = nil // as after helm uninstall
	c.apply(t, noDelay, "replicas: 1")
	c.loseVolumes(t, 0)
	c.awaitLock(t, http.StatusNotFound)

	c.apply(t, noDelay)
	c.nodes[0].kill()
	c.startNode(t, 1)
	c.startNode(t, 2).answers(t, leases(t, c.user(t, "admin"), "/lock"), http.StatusOK, "")
	c.startNode(t, 0)
	c.awaitLock(t, http.StatusNotFound)
	assert.Len(t, c.nodes[2].keptData(t), 1)
}
