package report

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/check"
)

// failedRun describes a run for browser/look.js.
type failedRun struct {
	Folder   string `json:"folder"`
	Sentence string `json:"sentence"`
	Timeline bool   `json:"timeline"` // it must show the violation
}

// TestAPersonSeesInABrowserWhatFailed makes browser/look.js open the pages of failed runs, which `jepsen serve` would serve.
func TestAPersonSeesInABrowserWhatFailed(t *testing.T) {
	chromium := browserAtHand(t)
	store := t.TempDir()
	var runs []failedRun
	for name, spoil := range map[string]func(*script) func(map[string]int64) check.Report{"stale-read": staleRead, "watch-gap": watchGap, "two-holders": twoHolders} {
		dir := filepath.Join(store, name)
		s := good(300)
		h, verdict := reported(t, dir, s, spoil(s))
		timeline, err := os.Create(filepath.Join(dir, "timeline.html"))
		require.NoError(t, err)
		require.NoError(t, check.WriteTimeline(h, verdict, timeline))
		require.NoError(t, timeline.Close())
		runs = append(runs, failedRun{name, verdict.Findings()[0].Sentence, name == "stale-read"})
	}
	root, err := os.OpenRoot(store)
	require.NoError(t, err)
	defer root.Close()
	server := httptest.NewServer(Handler(root))
	defer server.Close()

	task, err := json.Marshal(map[string]any{"url": server.URL, "browser": chromium, "runs": runs})
	require.NoError(t, err)
	command := exec.CommandContext(t.Context(), "node", filepath.Join("browser", "look.js"), string(task))
	var stderr bytes.Buffer
	command.Stderr = &stderr
	stdout, err := command.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, command.Start())
	checked := 0
	for lines := bufio.NewScanner(stdout); lines.Scan(); checked++ {
		var one struct{ Check, Fault string }
		require.NoError(t, json.Unmarshal(lines.Bytes(), &one), lines.Text())
		t.Run(one.Check, func(t *testing.T) { assert.Empty(t, one.Fault) })
	}
	require.NoError(t, command.Wait(), stderr.String())
	assert.Equal(t, 3*(len(runs)+2)+5, checked, "checks")
}

// browserAtHand returns the path of a Chromium. If that or its driver is missing, the test is skipped.
func browserAtHand(t *testing.T) string {
	t.Helper()
	lack := func(what string) {
		t.Skip(what + ": nobody looks at the pages here; .ci/clients installs it")
	}
	if _, err := exec.LookPath("node"); err != nil {
		lack("no Node.js")
	}
	if _, err := os.Stat(filepath.Join("browser", "node_modules", "playwright-core")); err != nil {
		lack("playwright-core is not in jepsen/report/browser/node_modules")
	}
	for _, name := range []string{cmp.Or(os.Getenv("CHROMIUM"), "chromium"), "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	lack("no Chromium")
	return ""
}
