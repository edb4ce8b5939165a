package coresum_test

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/internal/coresum"
)

var checkout = fstest.MapFS{
	"fsm/apply.go":            {Data: []byte("package fsm\n")},
	"fsm/apply_test.go":       {Data: []byte("package fsm\n")},
	"cluster/store.go":        {Data: []byte("package cluster\n")},
	"cluster/store/log.go":    {Data: []byte("package store\n")},
	"cluster/testdata/old.go": {Data: []byte("package old\n")},
	"httpapi/watch.go":        {Data: []byte("package httpapi\n")},
}

func TestOnlySourcesOfTheCoreChangeTheHash(t *testing.T) {
	before, err := coresum.OfTree(checkout)
	require.NoError(t, err)
	for path, changes := range map[string]bool{
		"fsm/apply.go": true, "cluster/store/log.go": true, "cluster/new.go": true,
		"fsm/apply_test.go": false, "cluster/testdata/old.go": false, "httpapi/watch.go": false, "fsm/notes.txt": false, "fsm/.#apply.go": false,
	} {
		tree := maps.Clone(checkout)
		tree[path] = &fstest.MapFile{Data: []byte("changed\n")}
		after, err := coresum.OfTree(tree)
		require.NoError(t, err)
		assert.Equal(t, changes, after != before, path)
	}
	_, err = coresum.OfTree(fstest.MapFS{"httpapi/watch.go": {}})
	assert.ErrorIs(t, err, fs.ErrNotExist)
}

func TestACommitHasTheHashOfItsTreeWhateverIsChangedLater(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("git is not installed")
	}
	want, err := coresum.OfTree(checkout)
	require.NoError(t, err)
	t.Chdir(t.TempDir())
	require.NoError(t, os.CopyFS(".", checkout))
	shell := func(line string) string {
		command := exec.Command("sh", "-ec", line)
		command.Env = []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1"}
		out, err := command.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return strings.TrimSpace(string(out))
	}
	commit := shell("git init -q -b main; git add .; git -c user.name=test -c user.email=test@example.com commit -q -m test; git rev-parse HEAD")
	if _, err := exec.LookPath("sha256sum"); err == nil {
		assert.Equal(t, want+"  -", shell(`git ls-files 'fsm/*.go' 'cluster/*.go' ':!*_test.go' ':!*/testdata/*' | xargs sha256sum | sha256sum`))
	}
	shell("echo changed > fsm/apply.go")
	t.Chdir("httpapi")

	got, err := coresum.OfCommit(commit)
	require.NoError(t, err)
	assert.Equal(t, want, got)
	_, err = coresum.OfCommit(strings.Repeat("1", 40))
	assert.ErrorContains(t, err, "read commit 1111")
}
