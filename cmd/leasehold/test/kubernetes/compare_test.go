package kubernetes

import (
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

const (
	comparedLeases    = 1000
	comparedNamespace = "bench-1000" // leasehold bench names it after the number of Leases
	comparedWarmup    = 500 * time.Millisecond
)

// TestCompare prints the tables of docs/reference/measurements.md that compare Leasehold with kube-apiserver and with etcd. It asserts no time.
func TestCompare(t *testing.T) {
	c := &comparison{rounds: number(t, "LEASEHOLD_KUBETEST_ROUNDS", 0)}
	if c.rounds == 0 {
		t.Skip("a measurement: run make compare")
	}
	c.window = time.Duration(number(t, "LEASEHOLD_KUBETEST_SECONDS", 0)) * time.Second
	require.Positive(t, c.window, "LEASEHOLD_KUBETEST_SECONDS")
	c.idleWindow = 2 * c.window // Linux counts CPU in steps of 10 ms
	c.describe(t)
	t.Run("KubeAPIServer", c.withKubeAPIServer)
	t.Run("Etcd", c.withEtcd)
	t.Run("Memory", c.memoryUnderRenewals)
	if !t.Failed() {
		fmt.Println(c.page.String())
	}
}

type comparison struct {
	rounds             int
	window, idleWindow time.Duration
	page               strings.Builder // Markdown
}

func (c *comparison) describe(t *testing.T) {
	processor := runtime.GOARCH
	if model := regexp.MustCompile(`model name\s*: (.*)`).FindStringSubmatch(readFile(t, "/proc/cpuinfo")); model != nil {
		processor = model[1]
	}
	disk, err := exec.Command("df", "--output=fstype", t.TempDir()).Output()
	require.NoError(t, err)
	fmt.Fprintf(&c.page, "\nLeasehold %s, kube-apiserver %s, etcd %s. Servers and client share %d cores (%s), and the data are on %s.\n",
		versionOf(t, "leasehold"), versionOf(t, "kube-apiserver"), versionOf(t, "etcd"), runtime.NumCPU(), processor, strings.Fields(string(disk))[1])
	fmt.Fprintf(&c.page, "Medians and ranges of %d rounds of %s, and of %s when idle. CPU and memory are those of all servers, without the client.\n",
		c.rounds, c.window, c.idleWindow)
}

// versionOf returns the version that a program prints, or that of its module: a kube-apiserver from go build prints v0.0.0.
func versionOf(t *testing.T, program string) string {
	printed := regexp.MustCompile(`\d+\.\d+\.\d+\S*`).FindString(run(t, program, "--version"))
	if !strings.HasPrefix(printed, "0.0.0") {
		return printed
	}
	info, err := buildinfo.ReadFile(programs[program])
	require.NoError(t, err)
	return strings.TrimPrefix(info.Main.Version, "v")
}

// withKubeAPIServer starts each setup anew in each round, so that only one runs at a time. The setups take turns to go first.
func (c *comparison) withKubeAPIServer(t *testing.T) {
	setups := []struct {
		name  string
		start func(*testing.T) *setup
	}{
		{"Leasehold alone", startAlone},
		{"kube-apiserver with etcd", func(t *testing.T) *setup { return startBehindAPIServer(t, toEtcd, true) }},
		{"kube-apiserver with Leasehold", func(t *testing.T) *setup { return startBehindAPIServer(t, toLeasehold, true) }},
		{"kube-apiserver with etcd without TLS", func(t *testing.T) *setup { return startBehindAPIServer(t, toEtcd, false) }},
	}
	var found [4][][]reading // by setup and round
	for round := range c.rounds {
		for turn := range setups {
			i := (round + turn) % len(setups)
			t.Run(setups[i].name, func(t *testing.T) { found[i] = append(found[i], c.measure(t, setups[i].start(t))) })
			require.Len(t, found[i], round+1, "%s was not measured", setups[i].name)
		}
	}
	fmt.Fprintf(&c.page, "\n| | A: %s | B: %s | C: %s | D: %s | A / B | C / B | A / D |\n|---|---:|---:|---:|---:|---:|---:|---:|\n",
		setups[0].name, setups[1].name, setups[2].name, setups[3].name)
	for row, r := range found[0][0] {
		var of [4]series
		for i := range of {
			for _, readings := range found[i] {
				of[i] = append(of[i], readings[row].value)
			}
		}
		c.row(r.name, of[0].spread(r.format), of[1].spread(r.format), of[2].spread(r.format), of[3].spread(r.format),
			of[0].ratio(of[1]), of[2].ratio(of[1]), of[0].ratio(of[3]))
	}
}

func (c *comparison) row(cells ...string) {
	fmt.Fprintf(&c.page, "| %s |\n", strings.Join(cells, " | "))
}

// series has one value for each round.
type series []float64

// spread returns the median and the range. Like leasehold bench, it takes the lower one of two middle values.
func (s series) spread(format string) string {
	sorted := slices.Sorted(slices.Values(s))
	number, _, _ := strings.Cut(format, " ")
	return fmt.Sprintf(format+" ("+number+" to "+number+")", sorted[(len(s)-1)/2], sorted[0], sorted[len(s)-1])
}

// ratio divides within each round, since the machine's speed changes between rounds.
func (s series) ratio(other series) string {
	ratios := make(series, len(s))
	for round := range s {
		ratios[round] = s[round] / other[round]
	}
	return ratios.spread("%.2f")
}

type reading struct {
	name, format string
	value        float64
}

// measure begins with the steady load, so that every setup has made the same number of renewals when its memory is read.
func (c *comparison) measure(t *testing.T, s *setup) []reading {
	steady := s.renew(t, 2*time.Second, c.window, "--protobuf", "--workers=64", "--rate=500")
	time.Sleep(comparedWarmup)
	began, used := time.Now(), s.cpuSeconds(t)
	time.Sleep(c.idleWindow)
	idle := (s.cpuSeconds(t) - used) / time.Since(began).Seconds()
	lone := s.renew(t, comparedWarmup, c.window, "--protobuf", "--workers=1", "--connections=3") // to each node in turn, whichever leads
	busy := s.renew(t, comparedWarmup, c.window, "--protobuf", "--workers=64")
	inJSON := s.renew(t, comparedWarmup, c.window, "--workers=64")
	s.checkStore(t)

	readings := []reading{
		{"64 workers: renewals a second", "%.0f", busy.Rate},
		{"64 workers: p99", "%.1f ms", busy.P99 / 1e6},
		{"64 workers: CPU of a renewal", "%.0f µs", busy.CPUPerOperation / 1e3},
		{"64 workers in JSON: renewals a second", "%.0f", inJSON.Rate},
		{"one worker: p50", "%.2f ms", lone.P50 / 1e6},
		{"500 a second: renewals a second reached", "%.0f", steady.Rate},
		{"500 a second: p50", "%.2f ms", steady.P50 / 1e6},
		{"500 a second: CPU of a renewal", "%.0f µs", steady.CPUPerOperation / 1e3},
		{"500 a second: resident memory with 1,000 Leases", "%.0f MB", steady.MemoryPeak / 1e6},
		{"idle: cores", "%.3f", idle},
	}
	for _, r := range readings {
		t.Logf("%s: "+r.format, r.name, r.value)
	}
	return readings
}

// setup is the running servers of one column.
type setup struct {
	kubeconfig string
	pids       []int
	checkStore func(*testing.T) // requires that the Leases are where the column says
}

func startAlone(t *testing.T) *setup {
	l := newLeasehold(t)
	l.start(t)
	s := &setup{checkStore: func(*testing.T) {}}
	var urls []string
	for k := 1; k <= nodes; k++ {
		urls, s.pids = append(urls, "https://"+loopback(l.port+k-1)), append(s.pids, l.pid(t, nodeID(k)))
	}
	s.kubeconfig = l.adminKubeconfig(t, urls...)
	return s
}

// startBehindAPIServer counts the main etcd on both routes, since kube-apiserver needs it for all other objects.
func startBehindAPIServer(t *testing.T, r route, etcdTLS bool) *setup {
	l, s, leasesInEtcd := newLeasehold(t), &setup{}, 0
	p := &controlPlane{leasehold: l, etcd: newEtcdMembers(t, l)}
	l.start(t)
	if r == toEtcd {
		l.stop() // it has only made the certificates
		leasesInEtcd = comparedLeases
	} else {
		s.pids = []int{l.pid(t, nodeID(1)), l.pid(t, nodeID(2)), l.pid(t, nodeID(3)), l.pid(t, "etcd-balancer")}
	}
	if p.etcd.plain = !etcdTLS; etcdTLS {
		p.etcd.start(t, "--peer-auto-tls")
	} else {
		p.etcd.start(t)
	}
	t.Cleanup(func() { p.etcd.signal(t, syscall.SIGKILL) }) // after SIGTERM, a leader waits for a successor
	kube := newAPIServer(t, l.path("kube-apiserver.kubeconfig"), p.etcd.endpoints())
	kube.start(t, append(p.flags(t, r), "--etcd-compaction-interval=5m")) // its default
	_, err := kube.CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: comparedNamespace}}, metav1.CreateOptions{})
	require.NoError(t, err)

	for _, server := range append([]*process{kube.process}, p.etcd.members...) {
		s.pids = append(s.pids, server.cmd.Process.Pid)
	}
	s.kubeconfig = l.adminKubeconfig(t, kube.config.Host)
	s.checkStore = func(t *testing.T) {
		keys, err := p.etcd.Get(t.Context(), "/registry/leases/"+comparedNamespace+"/", clientv3.WithPrefix(), clientv3.WithCountOnly())
		require.NoError(t, err)
		require.EqualValues(t, leasesInEtcd, keys.Count, "Leases in the main etcd")
	}
	return s
}

// adminKubeconfig writes a kubeconfig with a context for each URL. Its client certificate is in system:masters, which priority and
// fairness exempts.
func (l *leasehold) adminKubeconfig(t *testing.T, urls ...string) string {
	config := api.NewConfig()
	config.AuthInfos["admin"] = &api.AuthInfo{ClientCertificate: l.path("admin.crt"), ClientKey: l.path("admin.key")}
	for i, url := range urls {
		name := nodeID(i + 1)
		config.Clusters[name] = &api.Cluster{Server: url, CertificateAuthority: l.path("ca.crt")}
		config.Contexts[name] = &api.Context{Cluster: name, AuthInfo: "admin"}
	}
	config.CurrentContext = nodeID(1)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, clientcmd.WriteToFile(*config, file))
	return file
}

// benchResult is the JSON of leasehold bench, in nanoseconds and bytes.
type benchResult struct {
	Rate, P50, P99, CPUPerOperation, MemoryPeak float64
	Errors                                      int
	FirstError                                  string
}

// renew renews the Leases. Kubelets use protobuf, and clients in other languages JSON.
func (s *setup) renew(t *testing.T, warmup, window time.Duration, flags ...string) (result benchResult) {
	for _, pid := range s.pids {
		flags = append(flags, fmt.Sprint("--pids=", pid))
	}
	out, _ := bench(t, append(flags, "--mode=renew", "--output=json", "--kubeconfig", s.kubeconfig,
		"--leases", strconv.Itoa(comparedLeases), "--warmup", warmup.String(), "--duration", window.String())...)
	require.NoError(t, json.Unmarshal([]byte(out), &result))
	require.Zero(t, result.Errors, "failed requests, the first: %s", result.FirstError)
	require.Positive(t, result.CPUPerOperation, "no renewal has ended, or a server has: %s", out)
	return result
}

func (s *setup) cpuSeconds(t *testing.T) (total float64) {
	for _, pid := range s.pids {
		total += cpuSeconds(t, pid)
	}
	return total
}

// withEtcd runs bench suite once for each row, so that no row finds the memory or the history of another.
func (c *comparison) withEtcd(t *testing.T) {
	fmt.Fprint(&c.page, "\n| row | figure | Leasehold's etcd port, with TLS | etcd, without TLS | ratio |\n|---|---|---:|---:|---:|\n")
	c.suiteRow(t, "etcd-renew", c.window, "ops/s", "p99", "CPU/op")
	c.suiteRow(t, "etcd-steady", c.window, "ops/s", "p50", "CPU/op")
	c.suiteRow(t, "etcd-idle", c.idleWindow, "cores")
	if version.MustParseGeneric(versionOf(t, "etcd")).LessThan(version.MajorMinor(3, 7)) {
		fmt.Fprint(&c.page, "\nThe row `etcd-list-large` is left out, because it needs etcd 3.7.\n")
		return
	}
	c.suiteRow(t, "etcd-list-large", c.window, "CPU/op", "memory before", "memory at peak")
}

// suiteRound matches the line that the suite prints for one side of a round.
var suiteRound = regexp.MustCompile(`(Leasehold|etcd) +(\d+) ops/s  p50 (\S+)  p99 (\S+)  CPU (\S+)/op  (\S+) cores`)

// suiteRow adds figures of the suite's rounds. Those of memory are only in its table of medians.
func (c *comparison) suiteRow(t *testing.T, row string, window time.Duration, figures ...string) {
	table, rounds := bench(t, "suite", "--etcd-binary", programs["etcd"], "--rows", row, "--base-port", strconv.Itoa(devtest.Ports(t)),
		"--rounds", strconv.Itoa(c.rounds), "--warmup", comparedWarmup.String(), "--duration", window.String())
	require.NotContains(t, table, "errors", "the table has this figure only if requests have failed")
	for _, name := range figures {
		column := slices.Index([]string{"ops/s", "p50", "p99", "CPU/op", "cores"}, name)
		if column < 0 {
			cells := regexp.MustCompile(`(?m)  ` + name + ` +(\d+)MB +(\d+)MB +(\S+) *$`).FindStringSubmatch(table)
			require.NotNil(t, cells, "no %s of both servers in:\n%s", name, table)
			c.row("`"+row+"`", name, cells[1]+" MB", cells[2]+" MB", cells[3])
			continue
		}
		of, format := map[string]series{}, "%g"
		for _, line := range suiteRound.FindAllStringSubmatch(rounds, -1) {
			value, err := strconv.ParseFloat(line[2+column], 64)
			if err != nil {
				duration, err := time.ParseDuration(line[2+column])
				require.NoError(t, err)
				value, format = duration.Seconds()*1e3, "%.3g ms"
			}
			of[line[1]] = append(of[line[1]], value)
		}
		require.Len(t, of["Leasehold"], c.rounds, rounds)
		c.row("`"+row+"`", name, of["Leasehold"].spread(format), of["etcd"].spread(format), of["Leasehold"].ratio(of["etcd"]))
	}
}

// bench runs leasehold bench without a time limit, and returns its standard output and error. It logs the suite's rounds.
func bench(t *testing.T, args ...string) (string, string) {
	var progress strings.Builder
	cmd := exec.Command(programs["leasehold"], append([]string{"bench"}, args...)...)
	cmd.Env, cmd.Stderr = []string{"TMPDIR=" + os.TempDir()}, &progress
	out, err := cmd.Output()
	require.NoError(t, err, "leasehold bench %s\n%s", args, &progress)
	require.NotContains(t, progress.String(), "will receive no requests")
	for line := range strings.Lines(progress.String()) {
		if strings.Contains(line, " ops/s ") {
			t.Log(strings.TrimSpace(line))
		}
	}
	return string(out), progress.String()
}
