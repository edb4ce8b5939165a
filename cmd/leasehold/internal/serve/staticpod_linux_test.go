package serve

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAFileThatWasReplacedBehindItsMountIsReported(t *testing.T) {
	file, err := os.Create(filepath.Join(t.TempDir(), "peer.crt"))
	require.NoError(t, err)
	defer file.Close()
	mounted := map[string]string{"peer-cert-file": fmt.Sprint("/dev/fd/", file.Fd()), "rbac-path": ""} // like a mount, it follows the inode
	assert.Empty(t, replacedFiles(mounted))
	require.NoError(t, os.Remove(file.Name()))
	assert.Equal(t, []string{mounted["peer-cert-file"]}, replacedFiles(mounted))
}
