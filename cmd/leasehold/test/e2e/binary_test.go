package e2e

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

// leasehold is the path of the binary under test. TestMain writes it.
var leasehold string

func TestMain(m *testing.M) {
	devtest.Main(m, buildCandidates, func() (err error) {
		leasehold, err = devtest.Server()
		return err
	})
}

func TestVersionTellsOursAndKubernetes(t *testing.T) {
	out, err := exec.Command(leasehold, "version").CombinedOutput()
	require.NoError(t, err, "%s", out)
	assert.Contains(t, string(out), "leasehold v0.8.0\n")
	assert.Contains(t, string(out), "Kubernetes API v1.37.2")
}
