package dev

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func stepsFor(dir string) string {
	var out strings.Builder
	(&devCluster{layout: Layout{Dir: dir, BasePort: 20000, Nodes: 1, Kubernetes: true}, out: &out}).sayReady()
	return out.String()
}

func TestThePrintedKubeconfigWorksInAnyDirectory(t *testing.T) {
	for _, dir := range []string{".leasehold", "Bob's $HOME files", "a\x1b\u009b"} {
		export := regexp.MustCompile(`export KUBECONFIG=.*`).FindString(stepsFor(dir))
		got, err := exec.Command("sh", "-c", export+`; printf %s "$KUBECONFIG"`).Output()
		require.NoError(t, err)
		want, err := filepath.Abs(filepath.Join(dir, "kubeconfig"))
		require.NoError(t, err)
		assert.Equal(t, want, string(got))
	}
	assert.NotContains(t, stepsFor("a:b"), "KUBECONFIG", "the variable cannot hold this path")
}

func TestDevEscapesControlCharacters(t *testing.T) {
	assert.NotRegexp(t, "[\x1b\u009b]", stepsFor("a\x1b\u009b"))
}
