package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
	"github.com/leasehold/leasehold/cmd/internal/testkit/manual"
)

type alertRule struct {
	Alert, For          string
	Labels, Annotations map[string]string
}

func TestEachAlertLinksToItsRunbook(t *testing.T) {
	skip.UnderRace(t)
	const page = "docs/operations/alerts.md"
	runbooks, rules := manual.Read(t, repository, page), alertRules(t)
	for _, rule := range rules {
		anchor := strings.ToLower(rule.Alert)
		assert.Equal(t, "https://"+module+"/blob/main/"+page+"#"+anchor, rule.Annotations["runbook_url"])
		assert.Contains(t, runbooks.Anchors(), anchor)
		runbook := runbooks.Part(rule.Alert).Prose()
		assert.Contains(t, runbook, "Severity: "+rule.Labels["severity"]+". Fires after "+rule.For+".", rule.Alert)
		for _, part := range []string{"Meaning", "Impact", "Diagnosis", "Action"} {
			assert.Contains(t, runbook, "**"+part+":**", rule.Alert)
		}
	}
	assert.Len(t, slices.DeleteFunc(runbooks.Parts(), func(s manual.Section) bool { return s.Level != 3 }), len(rules), "a runbook has no alert")
}

func TestEachAlertHasACaseThatFiresAndOneThatIsSilent(t *testing.T) {
	skip.UnderRace(t)
	var file struct {
		Tests []struct {
			Checks []struct {
				Expr    string
				Samples []any `json:"exp_samples"`
			} `json:"promql_expr_test"`
		}
	}
	require.NoError(t, yaml.Unmarshal(monitoringFile(t, "rules_test.yaml"), &file))
	for _, rule := range alertRules(t) {
		fires := map[bool]bool{}
		for _, test := range file.Tests {
			for _, check := range test.Checks {
				if strings.Contains(check.Expr, `alertname="`+rule.Alert+`"`) {
					fires[len(check.Samples) > 0] = true
				}
			}
		}
		assert.Len(t, fires, 2, rule.Alert)
	}
}

func TestAlertsPanelsAndRunbooksUseMetricsOfTheReference(t *testing.T) {
	skip.UnderRace(t)
	reference := manual.Read(t, repository, "docs", "reference", "metrics.md").Text
	metric := regexp.MustCompile(`\b(leasehold|apiserver)_\w+`)
	for _, file := range []string{
		"deploy/monitoring/rules.yaml", "deploy/monitoring/dashboard.json", "operations/alerts.md", "operations/monitoring.md",
	} {
		text, err := os.ReadFile(filepath.Join(repository, "docs", file))
		require.NoError(t, err)
		names := metric.FindAllString(string(text), -1)
		require.NotEmpty(t, names, file)
		for _, name := range names {
			assert.True(t, strings.Contains(reference, "| `"+strings.TrimSuffix(name, "_bucket")+"` |"), "%s: no metric %s", file, name)
		}
	}
}

func alertRules(t *testing.T) (rules []alertRule) {
	t.Helper()
	var file struct{ Groups []struct{ Rules []alertRule } }
	require.NoError(t, yaml.Unmarshal(monitoringFile(t, "rules.yaml"), &file))
	for _, group := range file.Groups {
		rules = append(rules, group.Rules...)
	}
	require.NotEmpty(t, rules)
	return rules
}

func monitoringFile(t *testing.T, name string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repository, "docs", "deploy", "monitoring", name))
	require.NoError(t, err)
	return text
}
