package e2e

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// With LEASEHOLD_E2E_ALERTS=real, the rules and the scrape interval are used as shipped.
func TestLeaseAlertsFireOnlyWhenNobodyIsWorking(t *testing.T) {
	t.Parallel()
	needKubectl(t)
	if _, err := exec.LookPath("prometheus"); err != nil {
		lackClient(t, "prometheus is not installed")
	}
	c := startCluster(t)
	commands := func(heading string, block int) string {
		return section(t, "leases.md", heading).Blocks("sh")[block].Text
	}
	lock := func(lease string, command ...string) *exec.Cmd {
		return exec.Command(leasehold, append([]string{"lock", lease, "--kubeconfig", c.path("kubeconfig"), "--"}, command...)...)
	}
	serve := func(lease string) *devtest.Process {
		service := devtest.Start(t, lock(lease, "sh", "-c", "echo leading; exec sleep 3600"))
		t.Cleanup(func() { _ = service.Command.Process.Kill() }) // fails if it has exited
		return service
	}
	awaitLead := func(service *devtest.Process) *devtest.Process {
		require.Eventually(t, func() bool { return strings.Contains(service.Output(), "leading") }, patience, 10*time.Millisecond)
		return service
	}
	stop := func(service *devtest.Process) {
		require.NoError(t, service.Command.Process.Signal(syscall.SIGTERM))
		<-service.Ended
	}

	dying, scheduler := awaitLead(serve("dying")), awaitLead(serve("scheduler"))
	require.NoError(t, lock("backup", "true").Run())
	c.bash(commands("Select a Lease", 0) + commands("Monitor a job", 0))
	c.label("dying", "true")
	p := c.watchLeaseAlerts()
	p.awaitValue("min(leasehold_monitored_leases) == 3 and sum(leasehold_ready) == 3")

	t.Log("a rolling deployment, a failover of Leasehold, and 40 cron jobs")
	for range 6 {
		next := serve("scheduler")
		require.Eventually(t, func() bool { return strings.Contains(next.Output(), "waiting, the holder is") }, patience, 10*time.Millisecond)
		stop(scheduler)
		scheduler = awaitLead(next)
	}
	leader, _ := c.leader()
	c.kill(leader)
	for range 40 {
		require.NoError(t, lock("backup", "true").Run())
	}
	c.restart(leader)
	p.awaitValue(`max(leasehold_lease_holder_changes_total{reason="released"}) >= 47 and sum(leasehold_ready) == 3`)
	p.awaitAlerts()
	var fired struct{ Result []any }
	p.call(t, "query?query="+url.QueryEscape(`count_over_time(ALERTS{alertstate="firing", alertname=~"LeaseholdLease.*|LeaseholdJob.*"}[1h])`), &fired)
	require.Empty(t, fired.Result)

	t.Log("a leader dies, one is stopped, a service keeps crashing, and the job fails")
	require.NoError(t, dying.Command.Process.Kill())
	stop(scheduler)
	for _, lease := range append(strings.Fields(strings.Repeat("crashing ", 5)), "backup") {
		require.EqualError(t, lock(lease, "sh", "-c", "exit 3").Run(), "exit status 3")
	}
	lasting := []string{"LeaseHasNoHolder default/dying", "LeaseFlapping default/crashing", "JobIncomplete default/backup", "BackupMissing"}
	p.awaitAlerts(append(lasting, "LeaseHasNoHolder default/scheduler")...)
	assert.Regexp(t, `"default/crashing" reason=released .* result=failed exit_status=3`, c.file(nodeName(leader), "log"))

	t.Log("a Lease is deleted, and all nodes restart")
	c.bash("kubectl -n default delete lease scheduler")
	p.awaitValue("count(leasehold_lease_label_lost) == 3")
	c.killAll()
	killed := time.Now().Unix()
	c.restartAll()
	p.awaitValue(fmt.Sprintf("count(leasehold_lease_label_lost and on (instance) process_start_time_seconds > %d) == 3", killed-2))
	p.awaitAlerts("LeaseHasNoHolder default/dying", "JobIncomplete default/backup", "BackupMissing",
		"LeaseHasNoHolder default/scheduler", "LeaseLabelLost default/scheduler")

	t.Log("everything is fixed or retired")
	c.bash(commands("Stop monitoring a Lease", 1) + strings.ReplaceAll(commands("Stop monitoring a Lease", 0), "scheduler", "dying"))
	require.NoError(t, lock("backup", "true").Run())
	p.awaitAlerts()
}

func TestTheMonitoringOfALeakEndsWhetherOrNotItWasDeleted(t *testing.T) {
	t.Parallel()
	needKubectl(t)
	c := newCluster(t, t.TempDir(), devtest.Ports(t))
	c.size = 1
	c.start(unpublished, "--quota-bytes=2097152")
	cleanUp := section(t, "leases.md", "Clean up after a leak").Blocks("sh")
	deleteAll := section(t, "leases.md", "Delete expired Leases").Blocks("sh")[0].Text
	create := func(namespace, prefix string, count int) {
		config := c.config(t, "node-1")
		config.QPS = -1
		leases := clientset(t, config).CoordinationV1().Leases(namespace)
		var creates errgroup.Group
		creates.SetLimit(16)
		for i := range count {
			creates.Go(func() error {
				meta := metav1.ObjectMeta{Name: fmt.Sprint(prefix, i), Labels: map[string]string{"leasehold/monitor": "true"}}
				_, err := leases.Create(t.Context(), &coordinationv1.Lease{ObjectMeta: meta}, metav1.CreateOptions{})
				return err
			})
		}
		require.NoError(t, creates.Wait())
	}
	awaitMetrics := func(lines ...string) {
		t.Helper()
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			metrics := c.bash("kubectl get --raw /metrics")
			for _, line := range lines {
				assert.True(collect, strings.Contains(metrics, "\nleasehold_"+line+"\n"), line)
			}
		}, patience, 200*time.Millisecond)
	}
	const other = `lease_has_holder{lease="city/leader-0",monitor="true"} 0`
	create("city", "leader-", 1)
	create("ci", "namespace-deleted-", 50)
	c.bash("kubectl delete namespace ci")
	create("ci", "deleted-", 950)
	c.bash(deleteAll)
	create("ci", "stored-", 49)
	c.bash(`kubectl apply -f - <<<'{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "spec": {"leaseDurationSeconds": 15},
		"metadata": {"namespace": "ci", "name": "applied", "labels": {"leasehold/monitor": "true"}}}'`)
	awaitMetrics(other, "monitored_leases 1051", "monitored_leases_omitted 51", `leases{namespace="ci"} 50`)

	c.bash(cleanUp[1].Text)
	awaitMetrics(other, "monitored_leases 1", `leases{namespace="ci"} 50`)
	assert.Equal(t, "15", c.bash("kubectl -n ci get lease applied -o jsonpath={.spec.leaseDurationSeconds}"), "the Lease has lost a field")

	// This leak fills the quota.
	create("ci", "second-", 20)
	for size := 250 << 10; size > 0; {
		meta := metav1.ObjectMeta{GenerateName: "large-", Annotations: map[string]string{"a": strings.Repeat("x", size)}}
		if _, err := c.leases(t, 1, "ci").Create(t.Context(), &coordinationv1.Lease{ObjectMeta: meta}, metav1.CreateOptions{}); err != nil {
			require.ErrorContains(t, err, "exceeded quota")
			size /= 4
		}
	}
	awaitMetrics("monitored_leases 21")
	c.bash(cleanUp[0].Text)
	c.bash(deleteAll)
	awaitMetrics(other, "monitored_leases 1", "objects 1")
}

func TestTheRuleForAJobIgnoresOtherClusters(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("promtool"); err != nil {
		lackClient(t, "promtool is not installed")
	}
	const cases = `
rule_files: [rules.yaml]
evaluation_interval: 10m
tests:
  - name: the job fails in main
    interval: 5m
    input_series:
      - {series: 'leasehold_lease_last_run_timestamp_seconds{cluster="main", lease="default/backup", result="failed"}', values: 0x12}
      - {series: 'leasehold_lease_last_run_timestamp_seconds{cluster="staging", lease="default/backup", result="succeeded"}', values: 0x12}
    alert_rule_test:
      - {alertname: BackupMissing, eval_time: 1h, exp_alerts: [{exp_labels: {severity: critical, cluster: main}}]}
  - name: the job stops running in main
    interval: 5m
    input_series:
      - {series: 'leasehold_lease_last_run_timestamp_seconds{cluster="main", lease="default/backup", result="succeeded"}', values: 0x324}
      - {series: 'leasehold_lease_last_run_timestamp_seconds{cluster="staging", lease="default/backup", result="succeeded"}', values: 0+300x324}
    alert_rule_test:
      - {alertname: BackupMissing, eval_time: 25h, exp_alerts: []}
      - {alertname: BackupMissing, eval_time: 27h, exp_alerts: [{exp_labels: {severity: critical, cluster: main}}]}
`
	dir, rule := t.TempDir(), section(t, "leases.md", "Monitor a job").Code("yaml", "groups:\n")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "rules.yaml"), []byte(rule), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "cases.yaml"), []byte(cases), 0o600))
	out, err := exec.Command("promtool", "test", "rules", filepath.Join(dir, "cases.yaml")).CombinedOutput()
	assert.NoError(t, err, "%s", out)
}

func TestElectorsKeepTheMonitoringLabel(t *testing.T) {
	t.Parallel()
	c, program := startCluster(t), buildContender(t)
	for _, library := range []string{"lock", "lead", "client-go", "releasing-manager"} {
		contest := newContest(t, program)
		leader := contest.start(library, c.path("kubeconfig"))
		require.Eventually(t, func() bool { return len(contest.entries()) > 0 }, patience, 10*time.Millisecond)
		labeled := c.label(contest.lease, "true")
		leases := c.leases(t, 1, "default")
		require.Eventually(t, func() bool {
			lease, err := leases.Get(t.Context(), contest.lease, metav1.GetOptions{})
			return err == nil && lease.ResourceVersion != labeled
		}, patience, 50*time.Millisecond, "%s renews", library)
		require.False(t, leader.exited(), library)
		leader.send(syscall.SIGTERM)
		<-leader.Ended
		lease, err := leases.Get(t.Context(), contest.lease, metav1.GetOptions{})
		require.NoError(t, err)
		assert.Equal(t, "true", lease.Labels["leasehold/monitor"], library)
	}
}

// watchLeaseAlerts starts a Prometheus that also has the page's rule for a job.
func (c *cluster) watchLeaseAlerts() prometheus {
	own := strings.TrimPrefix(section(c.t, "leases.md", "Monitor a job").Code("yaml", "groups:\n"), "groups:\n")
	rules, interval, wait := monitoringFile(c.t, "rules.yaml")+own, "15s", 12*time.Minute
	if os.Getenv("LEASEHOLD_E2E_ALERTS") != "real" {
		rules, interval, wait = shortened(rules, "4s"), "1s", patience
	}
	p := c.startPrometheusWith(rules, interval)
	p.patience, p.groups = wait, []string{"leasehold-leases", "jobs"}
	return p
}

// label selects a Lease of the namespace default for monitoring, and returns its resourceVersion.
func (c *cluster) label(name, value string) string {
	c.t.Helper()
	patch := fmt.Appendf(nil, `{"metadata":{"labels":{"leasehold/monitor":%q}}}`, value)
	lease, err := c.leases(c.t, 1, "default").Patch(c.t.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{})
	require.NoError(c.t, err)
	return lease.ResourceVersion
}
