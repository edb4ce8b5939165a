package staticpod

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestStatusWarnsOfAnUpgradeWithoutThePatches(t *testing.T) {
	const override, probe = "--etcd-servers-overrides=coordination.k8s.io/leases#https://127.0.0.1:7642\n", "path: /livez?exclude=etcd-override-0\n"
	for name, c := range map[string]struct {
		patch, manifest string
		warns           bool
	}{
		"lost":             {probe, override, true},
		"applied":          {probe, override + probe, false},
		"not yet migrated": {probe, "path: /livez\n", false},
		"static Pod":       {"", override, false},
	} {
		dir := t.TempDir()
		for file, text := range map[string]string{"patches/kube-apiserver-leasehold.yaml": c.patch, "manifests/kube-apiserver.yaml": c.manifest} {
			require.NoError(t, os.Mkdir(filepath.Dir(filepath.Join(dir, file)), 0o700))
			require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
		}
		var out strings.Builder
		warnOfLostProbes(&out, dir)
		assert.Equal(t, c.warns, strings.Contains(out.String(), "--patches"), name)
	}
}
