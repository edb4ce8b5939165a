package serve

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestWhatIsInForceIsKnownAndWhyFilesCannotBeUsed(t *testing.T) {
	open := func(file string) *accessControl {
		who, err := loadAccessControl(Config{TokenAuthFile: file}, hclog.NewNullLogger())
		require.NoError(t, err)
		return who
	}
	one, other := filepath.Join(t.TempDir(), "tokens.csv"), filepath.Join(t.TempDir(), "others.csv")
	rewrite(t, one, "first,alice,1\n", 0)
	rewrite(t, other, "first,alice,1\n", 0)
	who := open(one)
	before := who.inForce()
	assert.Equal(t, open(other).inForce(), before, "names of files do not count")
	assert.Empty(t, who.unusable())

	require.NoError(t, os.Remove(one))
	who.lookTwice()
	require.Len(t, who.unusable(), 1)
	assert.Equal(t, "token-auth-file", who.unusable()[0].Flag)
	assert.Contains(t, who.unusable()[0].Reason, one)
	assert.Equal(t, before, who.inForce())

	rewrite(t, one, "second,alice,1\n", 1)
	who.lookTwice()
	assert.Empty(t, who.unusable())
	assert.NotEqual(t, before, who.inForce())
}
