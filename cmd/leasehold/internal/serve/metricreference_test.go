package serve

import (
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/backups"
	"github.com/leasehold/leasehold/cmd/internal/certfile"
	"github.com/leasehold/leasehold/cmd/internal/version"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/proxy"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve/holders"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve/memory"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/serve/nodemetrics"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/audit"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/controllers/coordinated"
	"github.com/leasehold/leasehold/httpapi/controllers/expired"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

var updateMetricReference = flag.Bool("update", false, "write docs/reference/metrics.md anew")

const (
	metricPage      = "../../../../docs/reference/metrics.md"
	writeMetricPage = "go test ./cmd/leasehold/internal/serve -run TestMetricReference -update"
)

// TestMetricReference compares the page with the collectors' descriptions. It starts no node, so the result does not depend on which
// series happen to exist.
func TestMetricReference(t *testing.T) {
	current := metricReference(t)
	if *updateMetricReference {
		require.NoError(t, os.WriteFile(metricPage, []byte(current), 0o644))
	}
	written, err := os.ReadFile(metricPage)
	require.NoError(t, err)
	require.Equal(t, current, string(written), "the page is not current: run `%s`", writeMetricPage)
}

func TestMetricReferenceOmitsNoCollector(t *testing.T) {
	page := metricReference(t)
	literal := regexp.MustCompile(`"((?:leasehold|apiserver)_[a-z_]+)"`)
	for _, dir := range []string{"../../..", "../../../../httpapi", "../../../../cluster"} {
		require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := os.ReadFile(path)
			for _, found := range literal.FindAllStringSubmatch(string(source), -1) {
				assert.True(t, strings.Contains(page, "| `"+found[1]), "%s: add the collector of %s to metricReference", path, found[1])
			}
			return err
		}))
	}
}

func metricReference(t *testing.T) string {
	t.Helper()
	api, node := prometheus.NewRegistry(), prometheus.NewRegistry()
	_, err := httpapi.New(httpapi.Config{Authenticator: &auth.Authenticator{}, Metrics: api}, emptyStore{machine: fsm.New(fsm.Options{})})
	require.NoError(t, err)
	node.MustRegister(nodemetrics.Status{Node: emptyStore{}}, nodemetrics.NewMeters(), newHandshakeFailures(nil), new(memory.Clients), version.Collector())
	node.MustRegister(nodemetrics.Quota(fsm.New(fsm.Options{}), 0)...)
	etcdPort := etcd.New(etcd.Config{}, nil)
	defer etcdPort.Shutdown(t.Context())
	saved := backups.New(nil, nil, backups.Config{}, nil)

	return "# Metrics\n\n<!-- Generated from the code by: " + writeMetricPage + " -->\n\n" +
		"This page lists the Prometheus metrics of a node and of `leasehold proxy`. [Monitoring](../operations/monitoring.md#metrics) shows\n" +
		"how to scrape them. Nodes and proxies also serve the standard `process_*` and `go_*` metrics. A metric with labels may be absent until its\n" +
		"first event.\n\n" +
		"Metrics ending in `_total` are counters and the rest are gauges, unless the description gives another type.\n" +
		metricTable("The node and its log", "A gauge whose description starts with \"Whether\" is 1 for yes and 0 for no.", describeMetrics(t, node)) +
		metricTable("Requests, objects and watches", "Metrics without the prefix `leasehold_` have the same names as in kube-apiserver.", describeMetrics(t, api)) +
		metricTable("Holders of Leases", "See [Find out who held a Lease](../operations/leases.md#find-out-who-held-a-lease) and [Alert on a missing leader or job](../operations/leases.md#alert-on-a-missing-leader-or-job).", describeMetrics(t, holders.New(nil, "", nil))) +
		metricTable("The etcd port", "These metrics require `--etcd-listen`.", describeMetrics(t, etcdPort)) +
		metricTable("Live migration", "These metrics require `--etcd-listen`.", describeMetrics(t, etcd.NewMover(etcd.MoveConfig{}))) +
		metricTable("Files, clocks, backups and the audit log", "The backup metrics require `--backup-dir`, and the audit metrics require `--audit-log-path`.",
			describeMetrics(t, append(saved.Collectors(), &statusReporter{}, &accessControl{}, &certfile.Keeper{}, nodemetrics.NewDisk("data", ""), audit.NewLog(nil, nil))...)) +
		metricTable("Controllers", "The leader runs [coordinated elections](../develop/coordinated-leader-election.md) and deletes [expired Leases](configuration.md#expired-leases).",
			describeMetrics(t, coordinated.NewMetrics(), expired.NewMetrics())) +
		raftSection() +
		metricTable("The load balancer", "`leasehold proxy` serves these metrics at `--metrics-listen`.", describeMetrics(t, &proxy.Proxy{}, version.Collector()))
}

// raftSection only links to the Raft library's metrics, because no alert or panel uses them.
func raftSection() string {
	return fmt.Sprintf("\n## The Raft library\n\n"+
		"The library's `raft_*` metrics are described in `/metrics` and\n"+
		"[in the source](../../cmd/leasehold/internal/serve/nodemetrics/rafthelp.go). Each such metric disappears %.0f minutes after its last update.\n",
		nodemetrics.RaftKept.Minutes())
}

func metricTable(heading, introduction string, docs map[string]nodemetrics.Doc) string {
	var table strings.Builder
	fmt.Fprintf(&table, "\n## %s\n\n%s\n\n| Metric | Labels | Description |\n|---|---|---|\n", heading, introduction)
	for _, name := range slices.Sorted(maps.Keys(docs)) {
		if doc := docs[name]; !strings.HasPrefix(name, "go_") && !strings.HasPrefix(name, "process_") {
			fmt.Fprintf(&table, "| `%s` | %s | %s |\n", name, strings.ReplaceAll(doc.Labels, ",", ", "), metricDescription(name, doc))
		}
	}
	return table.String()
}

// metricDescription returns the help text, preceded by the type unless the name implies it.
func metricDescription(name string, doc nodemetrics.Doc) string {
	implied := "gauge"
	if strings.HasSuffix(name, "_total") {
		implied = "counter"
	}
	if doc.Kind == implied {
		return doc.Help
	}
	return "A " + doc.Kind + ". " + doc.Help
}

var (
	descFields = regexp.MustCompile(`help: ("(?:\\.|[^"])*"),.* constLabels: \{(.*)\}, variableLabels: \{(.*)\}\}$`)
	labelValue = regexp.MustCompile(`="[^"]*"`)
)

// describeMetrics documents the metrics of collectors by name. A description has no type, so a registry is gathered for its types. All
// other metrics count as gauges, unless their names end in _total or _request_duration_seconds.
func describeMetrics(t *testing.T, collectors ...prometheus.Collector) map[string]nodemetrics.Doc {
	t.Helper()
	kinds := make(map[string]string)
	descs := make(chan *prometheus.Desc, 1000)
	for _, collector := range collectors {
		collector.Describe(descs)
		if registry, ok := collector.(prometheus.Gatherer); ok {
			gathered, err := registry.Gather()
			require.NoError(t, err)
			for _, family := range gathered {
				kinds[family.GetName()] = strings.ToLower(family.GetType().String())
			}
		}
	}
	close(descs)
	docs := make(map[string]nodemetrics.Doc)
	for desc := range descs {
		fields := descFields.FindStringSubmatch(desc.String())
		require.NotNil(t, fields, desc.String())
		help, err := strconv.Unquote(fields[1])
		require.NoError(t, err)
		name, kind := metricName(desc), "gauge"
		if kinds[name] != "" {
			kind = kinds[name]
		} else if strings.HasSuffix(name, "_total") {
			kind = "counter"
		} else if strings.HasSuffix(name, "_request_duration_seconds") {
			kind = "histogram"
		}
		docs[name] = nodemetrics.Doc{Kind: kind, Labels: strings.Trim(labelValue.ReplaceAllString(fields[2], "")+","+fields[3], ","), Help: help}
	}
	return docs
}

// emptyStore has the methods that a scrape calls, and no objects.
type emptyStore struct {
	httpapi.Store
	machine *fsm.Machine
}

func (s emptyStore) Summary() cluster.Status { return cluster.Status{} }
func (s emptyStore) State() *fsm.State       { return s.machine.State() }
func (s emptyStore) History() *fsm.History   { return s.machine.History() }

// metricName returns the name in desc, which only its String method exposes.
func metricName(desc *prometheus.Desc) string {
	_, rest, _ := strings.Cut(desc.String(), `fqName: "`)
	name, _, _ := strings.Cut(rest, `"`)
	return name
}
