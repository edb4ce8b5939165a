package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

const monitoringDir = "../../../../docs/deploy/monitoring"

// Offsets from a cluster's base port, beside those that dev uses.
const (
	watchedEtcdPort = 60 + iota
	watchedBalancerPort
	watchedBalancerMetricsPort
	prometheusPort
)

// speedAlerts may fire at any time on a busy machine, so awaitAlerts ignores them.
var speedAlerts = []string{"DiskSlow", "WritesSlow", "WatchesLate", "FrequentElections", "RequestsFailing", "EtcdRequestsFailing"}

// prometheus is a running Prometheus that scrapes a cluster.
type prometheus struct {
	*cluster
	patience time.Duration
	groups   []string // of the rules that awaitAlerts looks at; nil for all
}

// startPrometheus runs the example configuration and the rules, with all their times cut to seconds. It reads the targets from files, so
// that they can vanish.
func (c *cluster) startPrometheus() prometheus {
	c.t.Helper()
	return c.startPrometheusWith(shortened(monitoringFile(c.t, "rules.yaml"), "1s"), "1s")
}

func shortened(rules, pending string) string {
	return regexp.MustCompile(`\[\d+[mhd]\]`).ReplaceAllString(regexp.MustCompile(`for: \w+`).ReplaceAllString(rules, "for: "+pending), "[5s]")
}

func (c *cluster) startPrometheusWith(rules, interval string) prometheus {
	c.t.Helper()
	p := prometheus{cluster: c, patience: patience}
	p.put("rules.yaml", rules)
	config := strings.ReplaceAll(monitoringFile(c.t, "prometheus.yaml"), "15s", interval)
	config = regexp.MustCompile(`(?s)(job_name: (\S+).*?)static_configs:.*?\}`).
		ReplaceAllString(config, "${1}file_sd_configs: [{files: [targets/$2.json], refresh_interval: 1s}]")
	require.NotContains(c.t, config, "targets:", "the hosts of the example must not be scraped")
	p.put("prometheus.yaml", config)
	require.NoError(c.t, os.Mkdir(c.path("targets"), 0o700))
	p.discover("leasehold", 0, 1, 2)
	p.discover("leasehold-balancer", watchedBalancerMetricsPort)
	c.ours("pki", "user", "--dir", c.dir, "--user", "prometheus", "--group", "system:monitoring", "--out", c.path("prometheus"))
	c.runBeside("prometheus", "--config.file", c.path("prometheus.yaml"), "--storage.tsdb.path", c.path("tsdb"),
		"--web.listen-address", c.addressAt(prometheusPort), "--scrape.discovery-reload-interval", "100ms")
	return p
}

// discover sets the targets of a job, by the offsets of their ports.
func (p prometheus) discover(job string, offsets ...int) {
	p.t.Helper()
	var groups []string
	for _, offset := range offsets {
		groups = append(groups, fmt.Sprintf(`{"targets": [%q], "labels": {"cluster": "main"}}`, p.addressAt(offset)))
	}
	p.put("targets/"+job+".json", "["+strings.Join(groups, ",")+"]")
}

// awaitValue waits until a query returns a number.
func (p prometheus) awaitValue(query string) {
	p.t.Helper()
	type sample struct{ Value [2]any }
	require.EventuallyWithT(p.t, func(t *assert.CollectT) {
		var data struct{ Result []sample }
		p.call(t, "query?query="+url.QueryEscape(query), &data)
		assert.True(t, slices.ContainsFunc(data.Result, func(s sample) bool { return s.Value[1] != "NaN" }), "no data: %s", query)
	}, p.patience, 200*time.Millisecond)
}

// awaitAlerts waits until all rules have been evaluated again, exactly these alerts fire, and no other is pending. An alert is given by
// its name without the prefix Leasehold, and its labels instance, lease, directory and certificate as far as it has them.
func (p prometheus) awaitAlerts(want ...string) {
	p.t.Helper()
	began := time.Now()
	type rule struct {
		Name, LastError string
		LastEvaluation  time.Time
		Alerts          []struct {
			State               string
			Labels, Annotations map[string]string
		}
	}
	require.EventuallyWithT(p.t, func(t *assert.CollectT) {
		var data struct {
			Groups []struct {
				Name  string
				Rules []rule
			}
		}
		p.call(t, "rules", &data)
		require.NotEmpty(t, data.Groups)
		var got []string
		for _, group := range data.Groups {
			if p.groups != nil && !slices.Contains(p.groups, group.Name) {
				continue
			}
			for _, rule := range group.Rules {
				require.Empty(t, rule.LastError, rule.Name)
				require.True(t, rule.LastEvaluation.After(began), "%s has not been evaluated", rule.Name)
				name := strings.TrimPrefix(rule.Name, "Leasehold")
				if slices.Contains(speedAlerts, name) {
					continue
				}
				for _, alert := range rule.Alerts {
					assert.Equal(t, "firing", alert.State, name)
					if name != rule.Name { // it is one of rules.yaml
						assert.Contains(t, alert.Annotations["description"], "cluster main")
					}
					got = append(got, strings.TrimSpace(name+" "+alert.Labels["instance"]+alert.Labels["lease"]+" "+alert.Labels["directory"]+alert.Labels["certificate"]))
				}
			}
		}
		assert.ElementsMatch(t, want, got)
	}, p.patience, 200*time.Millisecond)
	p.t.Logf("after %s: %q", time.Since(began).Round(time.Second), want)
}

// call decodes the data of an answer of Prometheus' API.
func (p prometheus) call(t require.TestingT, path string, data any) {
	response, err := (&http.Client{Timeout: patience}).Get("http://" + p.addressAt(prometheusPort) + "/api/v1/" + path)
	require.NoError(t, err)
	defer response.Body.Close()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	require.NoError(t, json.NewDecoder(response.Body).Decode(&answer))
	require.Empty(t, answer.Error)
}

// put replaces a file in one step.
func (p prometheus) put(name, text string) {
	p.t.Helper()
	require.NoError(p.t, os.WriteFile(p.path(name+".new"), []byte(text), 0o600))
	require.NoError(p.t, os.Rename(p.path(name+".new"), p.path(name)))
}

// runBeside runs a program until the end of the test.
func (c *cluster) runBeside(program string, args ...string) {
	c.t.Helper()
	beside := devtest.Start(c.t, exec.Command(program, args...))
	c.t.Cleanup(func() { _ = beside.Stop(0) })
}

func (c *cluster) addressAt(offset int) string { return fmt.Sprintf("127.0.0.1:%d", c.port+offset) }

func monitoringFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(monitoringDir, name))
	require.NoError(t, err)
	return string(text)
}
