package devtest

import (
	"context"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// failures counts the errors of a holder instead of failing the test.
type failures struct {
	testing.TB
	count atomic.Int64
}

func (f *failures) Errorf(string, ...any) { f.count.Add(1) }

// holderOf starts a holder whose server responds with code, which is 200 at first.
func holderOf(t *testing.T, code *atomic.Int64, config HolderConfig) (*Holder, *failures) {
	code.Store(http.StatusOK)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(int(code.Load()))
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(server.Close)
	ca := base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	config.Kubeconfig = filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(config.Kubeconfig, fmt.Appendf(nil, `{current-context: a, contexts: [{name: a, context: {cluster: b}}],
  clusters: [{name: b, cluster: {server: %q, certificate-authority-data: %q}}]}`, server.URL, ca), 0o600))
	found := &failures{TB: t}
	return StartHolder(found, config), found
}

func TestAHolderFailsTheTestOnlyIfStatusSaysHealthyWhileItsRenewalsFail(t *testing.T) {
	const healthy, warning = "healthy: all 3 nodes are ready", "SERVING: all 3 nodes are ready; warning: ..."
	for name, c := range map[string]struct {
		code          int64
		verdict       string
		errorsMayLast time.Duration
		failures      int64
	}{
		"401":                {401, healthy, time.Hour, 1},
		"403":                {403, healthy, time.Hour, 1},
		"429":                {429, "a line on standard error\n" + healthy, time.Hour, 1},
		"403 with a warning": {403, warning, time.Nanosecond, 0},
		"503 for a moment":   {503, healthy, time.Hour, 0},
		"503 for long":       {503, healthy, time.Nanosecond, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var code atomic.Int64
			h, found := holderOf(t, &code, HolderConfig{Status: func(context.Context) string { return c.verdict }, errorsMayLast: c.errorsMayLast})
			code.Store(c.code)
			assert.Equal(t, c.verdict, h.AwaitComparison())
			h.AwaitComparison()
			assert.Equal(t, c.failures, found.count.Load())
		})
	}
}

func TestAHolderIgnoresAVerdictAfterWhichItIsServed(t *testing.T) {
	t.Parallel()
	var code atomic.Int64
	asked := make(chan struct{})
	h, found := holderOf(t, &code, HolderConfig{Status: func(context.Context) string {
		if code.Swap(http.StatusOK) != http.StatusForbidden {
			return "SERVING"
		}
		close(asked)
		return "healthy: all 3 nodes are ready"
	}})
	code.Store(http.StatusForbidden)
	<-asked
	h.AwaitRenewal()
	h.AwaitRenewal()
	h.Stop()
	assert.Zero(t, found.count.Load())
	assert.Zero(t, h.state().comparisons)
}
