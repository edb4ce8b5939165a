package dev

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestDevReplacesItsOwnFiles(t *testing.T) {
	l := Layout{Dir: t.TempDir(), BasePort: 20000, Nodes: 2, Kubernetes: true}
	_, err := l.prepare(time.Now())
	require.NoError(t, err)
	closeControl, err := (&devCluster{layout: l}).serveControl(t.Context())
	require.NoError(t, err)
	defer closeControl()
	require.NoError(t, os.WriteFile(l.Path("node-1", "pid"), []byte("123\n"), 0o600))
	assert.NoError(t, l.checkFiles(false))
}

func TestOnlyADirectoryThatDevCreatesIsHiddenFromGit(t *testing.T) {
	existing := Layout{Dir: t.TempDir()}
	require.NoError(t, existing.makeDir())
	assert.NoFileExists(t, existing.Path(".gitignore"))

	created := Layout{Dir: existing.Path("new", "cluster")}
	require.NoError(t, created.makeDir())
	rules, err := os.ReadFile(created.Path(".gitignore"))
	require.NoError(t, err)
	assert.Equal(t, "*\n", string(rules))
}

func TestDevReplacesOtherFilesOnlyByForce(t *testing.T) {
	for name, content := range map[string]string{
		"tokens.csv": "secret,alice,1\n", "kubeconfig": "clusters:\n- name: production\n", "control": "Package: x\n", "node-1/pid": "notes",
		"ca.crt": "-----BEGIN CERTIFICATE-----\n", aggregatedFile: "kind: Pod\n", apiServerKubeconfig: "notes", apiServerFlagsFile: "--v=2\n",
	} {
		l := Layout{Dir: t.TempDir(), BasePort: 20000, Nodes: 1, Kubernetes: true}
		require.NoError(t, os.MkdirAll(filepath.Dir(l.Path(name)), 0o700))
		require.NoError(t, os.WriteFile(l.Path(name), []byte(content), 0o600))
		require.ErrorContains(t, l.checkFiles(false), "--force", name)
		assert.NoError(t, l.checkFiles(true), name)

		assert.ErrorContains(t, runDev(t.Context(), t.Output(), l, false, nil), l.Path(name)+" is ")
		entries, err := os.ReadDir(l.Dir)
		require.NoError(t, err)
		assert.Len(t, entries, 1, name)
	}
}
