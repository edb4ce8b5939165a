package process

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const nobody = 65534

// asRoot changes to a new directory, in which home and home/data are the user's, and etc/secret is root's.
func asRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	t.Chdir(t.TempDir())
	create(t, "etc/secret")
	mkdirOf(t, nobody, "home", "home/data")
}

func create(t *testing.T, paths ...string) {
	for _, path := range paths {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, nil, 0o600))
	}
}

func mkdirOf(t *testing.T, owner int, paths ...string) {
	for _, path := range paths {
		require.NoError(t, os.Mkdir(path, 0o700))
		require.NoError(t, os.Chown(path, owner, owner))
	}
}

func belongTo(t *testing.T, owner int, paths ...string) {
	t.Helper()
	for _, path := range paths {
		info, err := os.Stat(path)
		require.NoError(t, err)
		assert.EqualValues(t, owner, statOf(info).Uid, path)
	}
}

func TestOnlyWhatRootHasMadeIsGivenBack(t *testing.T) {
	asRoot(t)
	create(t, "home/data/key", "home/data/renamed", "home/old")
	require.NoError(t, os.Chtimes("home/old", time.Time{}, time.Now().Add(-time.Hour)))
	data := Borrow("home/data")
	beside := data.Beside("new/data", "")

	create(t, "home/data/a/b", "new/data/c")
	require.NoError(t, os.Rename("home/data/renamed", "home/data/moved"))
	require.NoError(t, os.Rename("home/old", "home/data/old"))
	require.NoError(t, os.Symlink("../../etc", "home/data/link"))
	require.NoError(t, os.Link("etc/secret", "home/data/hard"))
	require.NoError(t, data.GiveBack())
	require.NoError(t, beside.GiveBack())
	belongTo(t, nobody, "home/data/a", "home/data/a/b", "new", "new/data/c")
	belongTo(t, 0, "home/data/key", "home/data/moved", "home/data/old", "etc", "etc/secret")
}

func TestALinkInPlaceOfTheBorrowedDirectoryIsNotFollowed(t *testing.T) {
	asRoot(t)
	create(t, "home/roots/key")
	data, missing := Borrow("home/data"), Borrow("home/missing")
	create(t, "home/data/made")
	require.NoError(t, os.Rename("home/data", "home/aside"))
	require.NoError(t, os.Symlink("../etc", "home/data"))
	require.NoError(t, os.Symlink("roots", "home/missing"))
	require.NoError(t, data.GiveBack())
	require.NoError(t, missing.GiveBack())
	belongTo(t, nobody, "home/aside/made")
	belongTo(t, 0, "etc", "etc/secret", "home/roots/key")
}

func TestOnlyTheNodesPlacesAreBorrowed(t *testing.T) {
	asRoot(t)
	mkdirOf(t, nobody, "scratch", "backups")
	mkdirOf(t, nobody-1, "third")
	require.NoError(t, os.Chmod("scratch", 0o777|os.ModeSticky))
	require.NoError(t, os.Symlink("../etc", "home/link"))
	data := Borrow("home/data")
	assert.Nil(t, Borrow("etc/new"))
	assert.Nil(t, Borrow("scratch/new"))
	for _, path := range []string{"etc", "third", "third/audit", "home/link/new"} {
		assert.Nil(t, data.Beside(path, ""), path)
	}
	backups := data.Beside("backups", "leasehold-")
	create(t, "backups/leasehold-1", "backups/database")
	require.NoError(t, backups.GiveBack())
	belongTo(t, nobody, "backups/leasehold-1")
	belongTo(t, 0, "backups/database")
}
