package serve

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAnonymousRequestsAreKnownWhereThatIsWanted(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens.csv")
	require.NoError(t, os.WriteFile(file, []byte("secret,user,1\n"), 0o600))
	for _, tokens := range []string{"", file} {
		for _, wanted := range []bool{false, true} {
			who, err := loadAccessControl(Config{TokenAuthFile: tokens, AnonymousAuth: wanted}, hclog.NewNullLogger())
			require.NoError(t, err)
			user, err := who.authenticator.Authenticate(httptest.NewRequest("GET", "/", nil))
			require.NoError(t, err)
			assert.Equal(t, wanted, user != nil)
		}
	}
}

func TestTheElectionTimeoutIsTheNodes(t *testing.T) {
	config := Config{ElectionTimeout: 1234 * time.Millisecond}
	assert.Equal(t, config.ElectionTimeout, newNodeConfig(config, nil, nil, nil, hclog.NewNullLogger()).ElectionTimeout)
}
