package status

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

// The temporary directories of macOS are too long for the path of a socket.
func TestWaitRetriesOnlyErrorsThatAStartCanFix(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	for path, waits := range map[string]bool{dir: true, filepath.Join(dir, "not yet"): true, file: false} {
		_, err := admin.AskLocally(t.Context(), path)
		require.Error(t, err)
		assert.Equal(t, waits, !final(nil, err, ""), path)
	}
	assert.True(t, final(nil, errors.New("invalid manifest"), ""))
	for want, args := range map[string]string{"missing": "--wait 1h --kubeconfig missing", "negative": "--wait -1s", "--watch": "--wait 1h --watch"} {
		_, err := program.Run(t, strings.Fields("status "+args)...)
		assert.ErrorContains(t, err, want)
	}
}
