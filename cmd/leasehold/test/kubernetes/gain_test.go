package kubernetes

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	gainElections = 10
	gainWindow    = time.Minute
	stallTime     = 30 * time.Second
)

// TestGain prints what a cluster costs its main etcd, and how it bears a stall of it, before and after the move.
func TestGain(t *testing.T) {
	kubelets := number(t, "LEASEHOLD_KUBETEST_NODES", 0)
	if kubelets == 0 {
		t.Skip("a measurement: run make gain")
	}
	p := startControlPlane(t, "kube-apiserver", 1)
	kube := p.servers[0]
	kube.flags = append(kube.flags, "--etcd-compaction-interval=0") // so that the database shows all that is written
	kube.start(t, p.flags(t, toEtcd))
	before := p.measure(t, kubelets)
	p.leasehold.move(t, "start")
	kube.stop()
	kube.start(t, p.flags(t, toLeasehold))
	p.leasehold.move(t, "cut")
	after := p.measure(t, kubelets)

	fmt.Printf("\n| %d nodes, %d elections | Leases in the main etcd | Leases in Leasehold |\n|---|---:|---:|\n", kubelets, gainElections)
	for i := range before {
		fmt.Printf("| %s | %s | %s |\n", before[i].name, before[i].value, after[i].value)
	}
	fmt.Println()
}

type figure struct{ name, value string }

func (p *controlPlane) measure(t *testing.T, kubelets int) []figure {
	kube := p.servers[0]
	electors := startContest(t, kube.config, gainElections)
	defer electors.stop()
	defer startKubelets(t, kube.config, kubelets, kubeletInterval)()
	time.Sleep(2 * kubeletInterval) // a kubelet's first heartbeat is a read and a write

	first := p.read(t)
	time.Sleep(gainWindow)
	last := p.read(t)
	rate := func(counter string) float64 {
		return (last[counter] - first[counter]) / (last["seconds"] - first["seconds"])
	}
	_, deposed := electors.results()
	if due := float64(kubelets) / kubeletInterval.Seconds(); len(deposed) > 0 || rate("renewals") < 0.9*due {
		t.Fatalf("this machine does not carry %d nodes: %.0f of %.0f renewals a second, and %d leaderships lost without a stall", kubelets, rate("renewals"), due, len(deposed))
	}

	renewals := kube.renewals(t)
	p.etcd.signal(t, syscall.SIGSTOP)
	time.Sleep(stallTime)
	renewals = kube.renewals(t) - renewals
	p.etcd.signal(t, syscall.SIGCONT)
	time.Sleep(kubeletInterval) // the stall's end might depose a leader too
	_, deposed = electors.results()

	return []figure{
		{"renewals a second", fmt.Sprintf("%.0f", rate("renewals"))},
		{"main etcd: writes a second", fmt.Sprintf("%.1f", rate("revision"))},
		{"main etcd: cores, all members", fmt.Sprintf("%.3f", rate("etcd"))},
		{"main etcd: growth of a member's database, MB a minute", fmt.Sprintf("%.1f", rate("database")*60/1e6)},
		{"Leasehold: cores, all nodes and the balancer", fmt.Sprintf("%.3f", rate("leasehold"))},
		{"kube-apiserver: cores", fmt.Sprintf("%.3f", rate("kube-apiserver"))},
		{"main etcd stalled: renewals a second", fmt.Sprintf("%.0f", renewals/stallTime.Seconds())},
		{"main etcd stalled: leaderships lost", fmt.Sprintf("%d of %d", len(deposed), gainElections)},
	}
}

// read returns counters by name. Those named after programs are seconds of CPU.
func (p *controlPlane) read(t *testing.T) map[string]float64 {
	response, err := http.Get(p.etcd.urls("http", memberMetricsOffset)[0] + "/metrics")
	require.NoError(t, err)
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	counters := map[string]float64{
		"seconds":        float64(time.Now().UnixMilli()) / 1000,
		"revision":       sum(t, string(metrics), `etcd_debugging_mvcc_current_revision`),
		"database":       sum(t, string(metrics), `etcd_mvcc_db_total_size_in_use_in_bytes`),
		"renewals":       p.servers[0].renewals(t),
		"kube-apiserver": cpuSeconds(t, p.servers[0].cmd.Process.Pid),
		"leasehold":      cpuSeconds(t, p.leasehold.pid(t, "etcd-balancer")),
	}
	for _, member := range p.etcd.members {
		counters["etcd"] += cpuSeconds(t, member.cmd.Process.Pid)
	}
	for k := 1; k <= nodes; k++ {
		counters["leasehold"] += cpuSeconds(t, p.leasehold.pid(t, nodeID(k)))
	}
	return counters
}

// renewals returns how many updates of Leases have succeeded.
func (a *apiserver) renewals(t *testing.T) float64 {
	return sum(t, get(t, a.Clientset, "/metrics"), `apiserver_request_total\{code="200".*resource="leases".*verb="PUT".*\}`)
}

// sum adds the values of the series that match a regular expression.
func sum(t *testing.T, metrics, series string) (total float64) {
	t.Helper()
	matches := regexp.MustCompile(`(?m)^`+series+` (\S+)$`).FindAllStringSubmatch(metrics, -1)
	require.NotEmpty(t, matches, "no series %s", series)
	for _, match := range matches {
		value, err := strconv.ParseFloat(match[1], 64)
		require.NoError(t, err)
		total += value
	}
	return total
}

// cpuSeconds adds utime and stime of proc_pid_stat(5).
func cpuSeconds(t *testing.T, pid int) float64 {
	const ticksPerSecond = 100
	_, afterName, _ := strings.Cut(readFile(t, fmt.Sprintf("/proc/%d/stat", pid)), ") ")
	var user, system float64
	_, err := fmt.Sscan(strings.Join(strings.Fields(afterName)[11:13], " "), &user, &system)
	require.NoError(t, err)
	return (user + system) / ticksPerSecond
}

// number returns the count in an environment variable, or a default.
func number(t *testing.T, variable string, unset int) int {
	text := os.Getenv(variable)
	if text == "" {
		return unset
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		t.Fatalf("%s: %q is not a count", variable, text)
	}
	return n
}
