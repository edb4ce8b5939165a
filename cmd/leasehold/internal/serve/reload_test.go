package serve

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
)

// No time passes in this test, so no poll can cause the changes.
func TestFilesAreReadAnewAtOnceWhenAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "tokens.csv")
		require.NoError(t, os.WriteFile(file, []byte("one,alice,1\n"), 0o600))
		var log commandtest.Text
		who, err := loadAccessControl(Config{TokenAuthFile: file}, hclog.New(&hclog.LoggerOptions{Output: &log}))
		require.NoError(t, err)
		t.Cleanup(who.start())
		known := func(token string) bool {
			request := httptest.NewRequest("GET", "/", nil)
			request.Header.Set("Authorization", "Bearer "+token)
			user, err := who.authenticator.Authenticate(request)
			return err == nil && user != nil
		}
		logged := func(says string) {
			t.Helper()
			synctest.Wait()
			require.Contains(t, log.String(), says)
		}

		who.files.Ask()
		logged("files are unchanged")
		require.NoError(t, os.WriteFile(file, []byte("two,bob,2\n"), 0o600))
		who.files.Ask()
		logged("reloaded changed files")
		require.True(t, known("two"))
		require.False(t, known("one"))
		require.NoError(t, os.WriteFile(file, []byte("three\n"), 0o600))
		who.files.Ask()
		logged("line 1")
		require.True(t, known("two"), "what cannot be used changes nothing")
	})
}
