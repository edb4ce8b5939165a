package process

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyWhatRootHasMadeIsGivenBack(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	t.Chdir(t.TempDir())
	const user = 65534
	create := func(path string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, nil, 0o600))
	}
	for _, path := range []string{"home/key", "home/renamed", "etc/secret", "etc/other", "tmp/planted"} {
		create(path)
	}
	require.NoError(t, os.Chown("home", user, user))
	require.NoError(t, os.Chown("tmp/planted", user, user))
	assert.Nil(t, Borrow("tmp/planted", nil))
	assert.Nil(t, Borrow("etc/new", nil))
	home := Borrow("home", nil)
	assert.Nil(t, Borrow("etc", home), "it exists, and is root's")
	beside := Borrow("new/data", home)

	create("home/a/b")
	create("new/data/c")
	require.NoError(t, os.Rename("home/renamed", "home/moved"))
	require.NoError(t, os.Symlink("../etc", "home/link"))
	require.NoError(t, os.Link("etc/other", "home/hard"))
	require.NoError(t, home.GiveBack())
	require.NoError(t, beside.GiveBack())
	for path, want := range map[string]uint32{
		"home/a": user, "home/a/b": user, "new": user, "new/data/c": user, "home/key": 0, "home/moved": 0, "etc": 0, "etc/secret": 0, "etc/other": 0,
	} {
		info, err := os.Stat(path)
		require.NoError(t, err)
		assert.Equal(t, want, statOf(info).Uid, path)
	}
}
