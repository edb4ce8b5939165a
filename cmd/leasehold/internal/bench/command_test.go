package bench

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/ca"
)

func TestContextSelectsOneServerOfTheGivenKubeconfig(t *testing.T) {
	servers := []kubeconfig.Server{{Name: "node-1", URL: "https://one.invalid"}, {Name: "node-2", URL: "https://two.invalid"}}
	cert, _, err := ca.NewAuthority("ca", 1, time.Now())
	require.NoError(t, err)
	data, err := kubeconfig.Encode(servers, cert, "user", "token")
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(file, data, 0o600))

	target, err := serverFlags{kubeconfig: file, context: "node-2"}.target()
	require.NoError(t, err)
	assert.Equal(t, []string{"https://two.invalid"}, target.URLs)

	_, err = commandtest.Of(Command).Run(t, "bench", "--kubeconfig", file, "--context", "node-3")
	assert.ErrorContains(t, err, `"node-3"`)
	t.Setenv("KUBECONFIG", file)
	_, err = commandtest.Of(Command).Run(t, "bench", "--context", "node-2")
	assert.ErrorContains(t, err, "--context requires --kubeconfig")
}

func TestJSONEscapesAServersControlCharacters(t *testing.T) {
	var out strings.Builder
	require.NoError(t, printJSON(&out, Measurement{FirstError: "a\u009b"}))
	assert.Contains(t, out.String(), `"a\u009b"`)
}
