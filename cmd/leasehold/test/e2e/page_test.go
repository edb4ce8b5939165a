package e2e

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/leasecases"
)

// TestPageInABrowser runs the checks in javascript/page. With LEASEHOLD_E2E_PAGE=full, outages and terms take their real time.
// It is not parallel: a browser that gets no processor for seconds rightly says that it is not live.
func TestPageInABrowser(t *testing.T) {
	s := browserScript(t)
	page, err := filepath.Abs(filepath.Join("javascript", "page"))
	require.NoError(t, err)
	inputs := writePageInputs(t)
	s.env = append(s.env, "LEASEHOLD_E2E_PAGE_INPUTS="+inputs)
	c := startCluster(t, "--history-bytes", "1048576", "--rbac-path", filepath.Join(page, "rights.yaml"), unpublished,
		"--authentication-config", filepath.Join(page, "authentication.yaml"), "--jwks-file", "https://login.example.org="+filepath.Join(inputs, "keys.json"))
	nightly, slow := 0, 0
	if os.Getenv("LEASEHOLD_E2E_PAGE") == "full" {
		nightly, slow = 2, 4 // the checks of these names in using.js and outages.js
	}
	s.check(t, c, 16+nightly, "page/loading", "page/rules", "page/access", "page/signin", "page/using")
	s.check(t, c, 10, "page/history", "page/jobs", "page/monitored")
	s.check(t, c, 6+slow, "page/outages", "page/many")
}

func TestPageLoadsOverHTTP1(t *testing.T) {
	s := browserScript(t)
	c := newCluster(t, t.TempDir(), devtest.Ports(t))
	c.size = 1
	c.start("--prefer-http2=false", unpublished)
	s.check(t, c, 1, "page/loading")
}

// writePageInputs returns a directory with the shared cases of Leases, and the keys of an OIDC issuer.
func writePageInputs(t *testing.T) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	point, err := key.PublicKey.Bytes() // a tag, x and y
	require.NoError(t, err)
	encode := base64.RawURLEncoding.EncodeToString
	public := map[string]string{"kty": "EC", "crv": "P-256", "x": encode(point[1:33]), "y": encode(point[33:])}
	dir := t.TempDir()
	for name, content := range map[string]any{
		"cases.json":       leasecases.All(t),
		"signing-key.json": private,
		"keys.json":        map[string]any{"keys": []any{public}},
	} {
		data, err := json.Marshal(content)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), data, 0o600))
	}
	return dir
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
