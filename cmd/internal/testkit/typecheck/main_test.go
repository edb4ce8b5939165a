package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

func TestATestThatNeedsLinuxCompilesOnlyForLinux(t *testing.T) {
	skip.Slow(t)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"go.mod":    "module example.org/a\n",
		"a_test.go": "package a\nimport \"syscall\"\nfunc f() int { return syscall.TIOCGPTN }\n",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	assert.NoError(t, check("linux/amd64", dir))
	assert.ErrorContains(t, check("darwin/arm64", dir), "undefined: syscall.TIOCGPTN")
}
