package serve

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/filekind"
)

func TestAnAuditLogIsNotAppendedToAnotherFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, content := range []string{"token,alice,1", "\nnotes", `{"kind":"Pod"}`, "LEASEHOLD BACKUP 1\n" + eventStart, "\x00\x01"} {
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		_, _, _, err := startAudit(t.Context(), AuditConfig{Path: path, MaxSize: 1}, auditPatience, hclog.NewNullLogger())
		require.ErrorContains(t, err, "not an audit log", content)
		after, err := os.ReadFile(path)
		require.NoError(t, err)
		assert.Equal(t, content, string(after))
	}
}

func TestAnAuditLogIsKnownAfterRotationAndCrashes(t *testing.T) {
	path, event := filepath.Join(t.TempDir(), "audit.log"), eventStart+"v1\"}\n"
	for name, content := range map[string]string{
		"copytruncate": strings.Repeat("\x00", 3*filekind.HeadBytes) + event,
		"a full disk":  "{\"ki\n{\"kind\n",
		"a power loss": "\x00\x00\x00",
		"a header":     "logfile turned over\n" + event,
	} {
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		assert.NoError(t, checkAuditContent(path), name)
	}
}
