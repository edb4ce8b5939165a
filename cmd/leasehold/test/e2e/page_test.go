package e2e

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// TestPageInABrowser runs the checks in javascript/page. With LEASEHOLD_E2E_PAGE=full, outages and terms take their real time.
// It is not parallel: a browser that gets no processor for seconds rightly says that it is not live.
func TestPageInABrowser(t *testing.T) {
	s := browserScript(t)
	rights, err := filepath.Abs(filepath.Join("javascript", "page", "rights.yaml"))
	require.NoError(t, err)
	c := startCluster(t, "--history-bytes", "1048576", "--rbac-path", rights, unpublished)
	s.check(t, c, 16, "page/loading", "page/rules", "page/access", "page/using", "page/history", "page/jobs")
	checks := 5
	if os.Getenv("LEASEHOLD_E2E_PAGE") == "full" {
		checks += 2 // those called slow in outages.js
	}
	s.check(t, c, checks, "page/outages", "page/many")
}

func TestPageLoadsOverHTTP1(t *testing.T) {
	s := browserScript(t)
	c := newCluster(t, t.TempDir(), devtest.Ports(t))
	c.size = 1
	c.start("--prefer-http2=false", unpublished)
	s.check(t, c, 1, "page/loading")
}

func browserScript(t *testing.T) script {
	t.Helper()
	node, err := exec.LookPath("node")
	if err != nil {
		lackClient(t, "no Node.js")
	}
	if _, err := os.Stat(filepath.Join("javascript", "node_modules", "playwright-core")); err != nil {
		lackClient(t, "playwright-core is not in javascript/node_modules")
	}
	for _, name := range []string{cmp.Or(os.Getenv("CHROMIUM"), "chromium"), "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return script{command: []string{node, filepath.Join("javascript", "main.js")}, env: []string{"CHROMIUM=" + path}}
		}
	}
	lackClient(t, "no Chromium")
	return script{}
}
