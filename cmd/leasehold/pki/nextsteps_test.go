package pki

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestGrowingFromOneNodeGivesThatNodeJoin(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init --no-package 127.0.0.1:7001")
	require.NoError(t, os.Mkdir("leasehold-n1", 0o700))
	require.NoError(t, os.WriteFile("leasehold-n1/serve.yaml", []byte("id: n1"), 0o600))
	step := strings.Split(run(t, "init --join [::1]:7002 127.0.0.1:7003"), "\n")[1]
	require.Contains(t, step, "join:")
	for range 2 {
		require.NoError(t, exec.Command("sh", "-c", step).Run())
	}
	assert.Equal(t, "id: n1\njoin: \"[::1]:7102,127.0.0.1:7103\"\n", string(fileData(t, "leasehold-n1/serve.yaml")))
	assert.NotContains(t, run(t, "init --join 127.0.0.1:7004"), "join:")

	t.Chdir(t.TempDir())
	run(t, "init a")
	assert.Regexp(t, `ssh -t a '.*"b:7543,c:7543" \| sudo tee -a /etc/leasehold/serve.yaml'`, run(t, "init --join b c"))
}
