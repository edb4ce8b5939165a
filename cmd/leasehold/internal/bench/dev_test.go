package bench

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

func TestANodeThatIsDownGetsNoLoad(t *testing.T) {
	up, down := httptest.NewTLSServer(http.NotFoundHandler()), httptest.NewTLSServer(nil)
	defer up.Close()
	down.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: up.Certificate().Raw})
	data, err := kubeconfig.Encode([]kubeconfig.Server{{Name: "node-1", URL: down.URL}, {Name: "node-2", URL: up.URL}}, ca, "user", "token")
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(file, data, 0o600))
	target, err := targetIn(file, "")
	require.NoError(t, err)
	var warnings strings.Builder
	assert.Equal(t, []string{up.URL}, target.serving(t.Context(), &warnings).URLs)
	assert.Contains(t, warnings.String(), down.URL)
}
