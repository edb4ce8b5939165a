package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestRequestsAreLabelledAsInKubeAPIServer(t *testing.T) {
	registry := prometheus.NewRegistry()
	d := openDoor(t, func(c *Config) { c.Metrics = registry })
	const json, apply, patch = "application/json", "application/apply-patch+yaml", "application/merge-patch+json"
	for _, c := range []struct {
		method, path, contentType, body string
		want                            string // verb, resource with subresource, scope, dry_run
	}{
		{"POST", leasesPath, json, `{"metadata":{"name":"a"}}`, "POST leases resource "},
		{"POST", leasesPath + "?dryRun=All", json, `{"metadata":{"name":"b"}}`, "POST leases resource All"},
		{"POST", leasesPath + "?dryRun=some", json, `{"metadata":{"name":"b"}}`, "POST leases resource invalid"},
		{"GET", leasesPath + "/a", "", "", "GET leases resource "},
		{"GET", leasesPath, "", "", "LIST leases namespace "},
		{"GET", "/apis/coordination.k8s.io/v1/leases", "", "", "LIST leases cluster "},
		{"PATCH", leasesPath + "/a", patch, `{}`, "PATCH leases resource "},
		{"PATCH", leasesPath + "/a?fieldManager=m", apply, `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease"}`, "APPLY leases resource "},
		{"DELETE", leasesPath, "", "", "DELETE leases namespace "},
		{"GET", namespacesPath + "/default/status", "", "", "GET namespaces/status resource "},
		{"HEAD", "/livez", "", "", "GET   "},
		{"BREW", leasesPath, "", "", "other   "},
	} {
		before := requestCounts(t, registry)
		got := d.do(t, c.method, c.path, c.body, "Content-Type", c.contentType)
		var raised []string
		require.Eventually(t, func() bool { // a request is counted only after its answer
			for labels, value := range requestCounts(t, registry) {
				if value > before[labels] {
					raised = append(raised, labels)
				}
			}
			return len(raised) > 0
		}, time.Minute, time.Millisecond)
		assert.Equal(t, []string{c.want}, raised, "%s %s: %d %s", c.method, c.path, got.StatusCode, got.body)
	}
}

// requestCounts returns apiserver_request_total by verb, resource with subresource, scope and dry_run.
func requestCounts(t *testing.T, registry *prometheus.Registry) map[string]float64 {
	counts := make(map[string]float64)
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, family := range families {
		if family.GetName() != "apiserver_request_total" {
			continue
		}
		for _, m := range family.Metric {
			labels := make(map[string]string)
			for _, label := range m.Label {
				labels[label.GetName()] = label.GetValue()
			}
			if labels["subresource"] != "" {
				labels["resource"] += "/" + labels["subresource"]
			}
			counts[strings.Join([]string{labels["verb"], labels["resource"], labels["scope"], labels["dry_run"]}, " ")] += m.Counter.GetValue()
		}
	}
	return counts
}

func TestRequestsThatTheServerGivesUpAreTerminations(t *testing.T) {
	m := newRequestMetrics()
	q := &request{http: httptest.NewRequest("PUT", leasesPath+"/a", nil), requestInfo: requestInfo{supported: true, verb: "update", group: "coordination.k8s.io", version: "v1"}}
	q.key.Resource, q.key.Name = "leases", "a"
	for _, code := range []int{200, 409, 429, 503, 504, 504} {
		m.observe(q, &recordingWriter{code: code}, time.Millisecond)
	}
	for code, want := range map[string]float64{"429": 1, "504": 2} {
		var told dto.Metric
		require.NoError(t, m.terminated.WithLabelValues(code, "PUT", "coordination.k8s.io", "v1", "leases", "", "resource", "apiserver").Write(&told))
		assert.Equal(t, want, told.Counter.GetValue(), code)
	}
}

func TestTheLifetimeOfClientCertificatesIsTold(t *testing.T) {
	a, now := newAuthMetrics(), time.Now()
	r := httptest.NewRequest("GET", "/", nil)
	a.observeCertExpiry(r, now)
	r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{NotAfter: now.Add(90 * time.Minute)}}}
	a.observeCertExpiry(r, now)
	var told dto.Metric
	require.NoError(t, a.certExpiry.Write(&told))
	assert.Equal(t, uint64(1), told.Histogram.GetSampleCount())
	assert.InDelta(t, 5400, told.Histogram.GetSampleSum(), 0.001)
}

// The rules of kube-prometheus select these series and add them up. If one is missing, so is the result. So all must exist before the
// first list and the first error.
func TestRulesForErrorBudgetsHaveAllTheirTerms(t *testing.T) {
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool, of Prometheus, evaluates the rules: it is not installed")
	}
	registry := prometheus.NewRegistry()
	d := openDoor(t, func(c *Config) { c.Metrics = registry })
	first := samples(t, d)
	require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, `{"metadata":{"name":"a"}}`).StatusCode)
	require.Equal(t, http.StatusOK, d.do(t, "GET", leasesPath+"/a", "").StatusCode)
	require.Eventually(t, func() bool { return requestCounts(t, registry)["GET leases resource "] == 1 }, time.Minute, time.Millisecond)
	type series struct {
		Series string `json:"series"`
		Values string `json:"values"`
	}
	type sample struct {
		Labels string  `json:"labels"`
		Value  float64 `json:"value"`
	}
	type expression struct {
		Expr string   `json:"expr"`
		At   string   `json:"eval_time"`
		Want []sample `json:"exp_samples"`
	}
	var input []series
	for name, value := range samples(t, d) {
		input = append(input, series{name, fmt.Sprintf("%v %v %v", first[name], value, value)})
	}
	require.NotEmpty(t, input)
	const (
		requests = `sum(rate(apiserver_request_total{verb=~"%s"}[5m]))`
		failed   = `sum(rate(apiserver_request_total{code=~"5..",verb=~"%s"}[5m]))`
		all      = `sum(rate(apiserver_request_sli_duration_seconds_count{verb=~"%s"}[5m]))`
		inTime   = `sum(rate(apiserver_request_sli_duration_seconds_bucket{verb=~"%s",scope="%s",le="%d"}[5m]))`
		reads    = "GET|LIST"
		writes   = "POST|PUT|PATCH|DELETE"
	)
	in := func(verbs, scope string, seconds int) string { return fmt.Sprintf(inTime, verbs, scope, seconds) }
	of := func(format, verbs string) string { return fmt.Sprintf(format, verbs) }
	var tests []expression
	for _, bad := range []string{
		// The share of requests that failed or took too long.
		"(" + of(all, writes) + " - " + in(writes, "resource", 1) + " + " + of(failed, writes) + ") / " + of(requests, writes),
		"(" + of(all, reads) + " - " + in(reads, "resource|", 1) + " - " + in(reads, "namespace", 5) + " - " + in(reads, "cluster", 30) + " + " + of(failed, reads) + ") / " + of(requests, reads),
		`sum(rate(apiserver_request_terminations_total[5m])) / sum(rate(apiserver_request_total[5m]))`,
		`sum(apiserver_client_certificate_expiration_seconds_count)`,
	} {
		bad = strings.Replace(bad, `scope="resource|"`, `scope=~"resource|"`, 1)
		tests = append(tests, expression{bad, "2m", []sample{{"{}", 0}}})
	}
	file, err := json.Marshal(map[string]any{"evaluation_interval": "1m", "tests": []any{map[string]any{"interval": "1m", "input_series": input, "promql_expr_test": tests}}})
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "rules.yaml")
	require.NoError(t, os.WriteFile(path, file, 0o600))
	output, err := exec.Command(promtool, "test", "rules", path).CombinedOutput()
	require.NoError(t, err, "%s", output)
}

// samples returns the samples of request metrics from /metrics.
func samples(t *testing.T, d *door) map[string]float64 {
	found := make(map[string]float64)
	for _, line := range metricsOf(t, d, "apiserver_") {
		at := strings.LastIndexByte(line, ' ')
		var value float64
		_, err := fmt.Sscan(line[at+1:], &value)
		require.NoError(t, err)
		require.False(t, math.IsNaN(value))
		found[line[:at]] = value
	}
	return found
}
