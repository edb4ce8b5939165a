package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

func TestAlertsPassTheirCasesInPromtool(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("promtool"); err != nil {
		lackClient(t, "promtool is not installed")
	}
	out, err := exec.Command("promtool", "test", "rules", filepath.Join(monitoringDir, "rules_test.yaml")).CombinedOutput()
	assert.NoError(t, err, "%s", out)
	out, err = exec.Command("promtool", "check", "config", "--syntax-only", filepath.Join(monitoringDir, "prometheus.yaml")).CombinedOutput()
	assert.NoError(t, err, "%s", out)
}

// Each step lists all alerts. So it also shows that those of later steps are silent, and that those of a repaired fault end.
func TestAlertsFireOnFaultsAndPanelsHaveData(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("prometheus"); err != nil {
		lackClient(t, "prometheus is not installed")
	}
	c := startWatchedCluster(t)
	first, second, third := c.addressAt(0), c.addressAt(1), c.addressAt(2)
	c.setHolder(1, "cron", "", 0) // a rate needs an earlier sample
	c.witness(c.newestRevision(), []int{3})
	p := c.startPrometheus()
	p.awaitValue("sum(up) == 4 and sum(leasehold_is_voter) == 3")
	c.renewThroughEtcdPort()
	for i := range 4 { // enough for the panel, but not for the alert
		c.setHolder(1, "leader", fmt.Sprint("replica-", i), 0)
	}
	for i := range 20 { // cron jobs
		for _, name := range []string{"cron", fmt.Sprint("cron-", i)} {
			c.setHolder(1, name, fmt.Sprint("job-", i), 0)
			c.setHolder(1, name, "", 61*time.Minute)
		}
	}
	c.label("leader", "true")
	c.label("cron", "job")
	p.awaitValue(`min(leasehold_lease_holder_changes_total{reason="released"}) >= 40`)
	panels := panelQueries(t)
	for _, query := range slices.Concat(slices.Collect(maps.Values(panels))...) {
		p.awaitValue(query)
	}
	awaitPanel := func(title, condition string) {
		require.Len(t, panels[title], 1, "queries of the panel %q", title)
		p.awaitValue("(" + panels[title][0] + ") " + condition)
	}
	awaitPanel("Changes of holder per minute", `> 0 and on (reason) leasehold_lease_holder_changes_total{reason="released"}`)
	awaitPanel("Takeovers and failed runs in 30 minutes", `== 3 and on (lease) leasehold_lease_recent_takeovers{lease="default/leader"}`)
	awaitPanel("Leases that expired in 10 minutes", "< 10")
	awaitPanel("Leases in the largest namespaces", `== 22 and on (namespace) leasehold_leases{namespace="default"}`)
	p.awaitValue(`leasehold_coordinated_elections_total{decision="trouble"} == 0`)
	p.awaitAlerts()

	t.Log("a disk fills")
	filler := c.path("node-3", "data", "filler")
	fillUpTo(t, filler, 20<<20)
	p.awaitAlerts("DiskLow "+third+" data", "DiskAlmostFull "+third+" data")
	require.NoError(t, os.Remove(filler))

	t.Log("a certificate nears its end")
	devtest.AgeCertificate(t, c.path("node-3", "server"), c.path("ca"), 20)
	devtest.AgeCertificate(t, c.path("node-3", "peer"), c.path("peer-ca"), 20)
	p.awaitAlerts("CertificateExpiring "+third+" server", "CertificateExpiring "+third+" peer")
	c.ours("pki", "node", "--dir", c.dir, "--id", "node-3", "--force", "--days", "365")

	t.Log("backups fail")
	mountInMemory(t, c.path("backups"), "1m", syscall.MS_RDONLY)
	p.awaitAlerts("BackupFailing " + third)

	t.Log("a node is killed, a leader flaps, and many Leases expire")
	for i := range 10 {
		c.setHolder(1, "leader", fmt.Sprint("replica-", i), 0)
		c.setHolder(1, fmt.Sprint("heartbeat-", i), "host", 61*time.Minute)
	}
	c.kill(1)
	const flapping = "LeaseFlapping default/leader"
	p.awaitAlerts("BackupFailing "+third, "NodeDown "+first, "QuorumAtRisk", flapping, "ManyLeasesExpired")
	awaitPanel("Leases that expired in 10 minutes", ">= 10 < 20") // each counts once, not once per node
	for i := range 10 {
		c.setHolder(2, fmt.Sprint("heartbeat-", i), "host", 0)
	}
	require.NoError(t, syscall.Unmount(c.path("backups"), syscall.MNT_DETACH))

	t.Log("it vanishes from service discovery")
	p.discover("leasehold", 1, 2)
	p.awaitAlerts("MemberMissing", "QuorumAtRisk", flapping)

	t.Log("the majority is lost")
	c.kill(2)
	p.awaitAlerts("Unavailable", flapping, "NodeDown "+second, "NodeNotReady "+third, "BalancerHasNoNode "+c.addressAt(watchedBalancerMetricsPort))
}

// startWatchedCluster runs three nodes and a balancer with metrics. Node 3 has a small disk, backups and a known etcd port. All files
// are in memory, so that the host's disk raises no alert.
func startWatchedCluster(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, t.TempDir(), devtest.Ports(t))
	mountInMemory(t, c.dir, "2g", 0)
	c.size = 2
	c.ours("pki", "init", "--dir", c.path("etcd"))
	etcdAt := func(address string) []string {
		return []string{"--etcd-listen", address, "--etcd-client-ca-file", c.path("etcd", "ca.crt"), "--etcd-client-names", "apiserver", "--coordinated-leader-election",
			"--etcd-cert-file", c.path("node-1", "server.crt"), "--etcd-key-file", c.path("node-1", "server.key")}
	}
	c.start(etcdAt("127.0.0.1:0")...) // or the nodes' configurations would differ
	mountInMemory(t, c.path("node-3", "data"), "192m", 0)
	c.joinNode(3, 1, append(etcdAt(c.addressAt(watchedEtcdPort)), unpublished, "--backup-dir", c.path("backups"), "--backup-interval", "1s")...)
	c.runBeside(leasehold, "proxy", "--listen", c.addressAt(watchedBalancerPort), "--metrics-listen", c.addressAt(watchedBalancerMetricsPort),
		"--ca-file", c.path("ca.crt"), "--backends", c.addressAt(0)+","+c.addressAt(1)+","+c.addressAt(2))
	c.awaitReady(3)
	return c
}

func (c *cluster) renewThroughEtcdPort() {
	c.t.Helper()
	c.ours("pki", "user", "--dir", c.path("etcd"), "--user", "apiserver", "--group", "etcd", "--out", c.path("apiserver"))
	// bench writes its Lease before it measures, so the port gets calls however short the run is.
	c.ours("bench", "--mode", "etcd-renew", "--workers", "1", "--leases", "1", "--warmup", "0s", "--duration", "1ms",
		"--etcd-endpoints", "https://"+c.addressAt(watchedEtcdPort), "--etcd-cafile", c.path("ca.crt"),
		"--etcd-certfile", c.path("apiserver.crt"), "--etcd-keyfile", c.path("apiserver.key"))
}

// panelQueries returns the dashboard's queries by the title of their panel, with the variables filled in.
func panelQueries(t *testing.T) map[string][]string {
	t.Helper()
	var dashboard struct {
		Panels []struct {
			Title, Type string
			Panels      []any
			Targets     []struct{ Expr string }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(monitoringFile(t, "dashboard.json")), &dashboard))
	require.NotEmpty(t, dashboard.Panels)
	queries := make(map[string][]string)
	variables := strings.NewReplacer("$cluster", "main", "$__rate_interval", "10m")
	for _, panel := range dashboard.Panels {
		require.Empty(t, panel.Panels, "the collapsed row %q hides its panels from this test", panel.Title)
		require.Equal(t, panel.Type == "row", len(panel.Targets) == 0, panel.Title)
		for _, target := range panel.Targets {
			require.Equal(t, strings.Count(target.Expr, "{"), strings.Count(target.Expr, `cluster="$cluster"`), "%q mixes clusters", panel.Title)
			queries[panel.Title] = append(queries[panel.Title], variables.Replace(target.Expr))
		}
	}
	return queries
}

// mountInMemory mounts a tmpfs until the end of the test.
func mountInMemory(t *testing.T, dir, size string, flags uintptr) {
	t.Helper()
	require.NoError(t, os.MkdirAll(dir, 0o700))
	if err := syscall.Mount("tmpfs", dir, "tmpfs", flags, "mode=700,size="+size); err != nil {
		t.Skip("only root can mount a small disk: ", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) }) // fails if the test has unmounted it
}

// fillUpTo creates a file that takes all but left bytes of the space on its file system.
func fillUpTo(t *testing.T, path string, left int64) {
	t.Helper()
	file, err := os.Create(path)
	require.NoError(t, err)
	defer file.Close()
	var disk syscall.Statfs_t
	require.NoError(t, syscall.Statfs(path, &disk))
	require.NoError(t, syscall.Fallocate(int(file.Fd()), 0, 0, int64(disk.Bavail)*int64(disk.Frsize)-left))
}
