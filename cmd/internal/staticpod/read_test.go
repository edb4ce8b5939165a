package staticpod

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"sigs.k8s.io/yaml"
)

func TestAnEditedManifestIsReadOrItsErrorIsNamed(t *testing.T) {
	data, err := podOn("b", "a").Manifest()
	require.NoError(t, err)
	asJSON, err := yaml.YAMLToJSON(data)
	require.NoError(t, err)
	good := string(data)
	edit := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(good) }
	upTo := func(text string) string { return good[:strings.LastIndex(good, text)] }
	for name, c := range map[string]struct {
		text, problem string
		usable        bool
	}{
		"Windows":         {"\ufeff" + edit("\n", "\r\n"), "", true},
		"JSON":            {strings.ReplaceAll(string(asJSON), "/", `\/`), "", true},
		"documents":       {"---\n" + good + "---\n", "", true},
		"large":           {good + "#" + strings.Repeat("x", 2<<20), "", true},
		"unknown field":   {good + "  future: 1\n", "", true},
		"sidecar":         {edit("  containers:\n", "  containers:\n  - name: logs\n"), "", true},
		"flags":           {edit("LEASEHOLD_DATA_DIR", "DIR", "LEASEHOLD_SHARED_CA", "X", "- serve\n", "- serve\n    - --shared-ca\n    - --data-dir\n    - $(DIR)\n"), "", true},
		"wrong kind":      {edit("kind: Pod", "kind: Job"), `found "v1" and "Job"`, true},
		"unquoted value":  {edit(`"true"`, "true"), "cannot unmarshal bool", true},
		"no volumes":      {upTo("  volumes:"), "truncated", true},
		"no last volume":  {upTo("  - name: key"), `volume "key"`, true},
		"tab":             {edit("    - serve", "\t- serve"), "line 29", false},
		"aliases":         {good + "x: &x " + strings.Repeat("x", 100_000) + "\nz: [" + strings.Repeat("*x,", 100) + "]", "YAML aliases", false},
		"empty":           {"", "is empty", false},
		"other object":    {"apiVersion: v1\nkind: ConfigMap", "ConfigMap", false},
		"no container":    {upTo("  containers:"), "no container", false},
		"no variables":    {upTo("    env:"), "LEASEHOLD_SHARED_CA", false},
		"no key variable": {edit("PEER_KEY_FILE", "KEY"), "LEASEHOLD_PEER_KEY_FILE is not set", false},
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "leasehold.yaml")
			require.NoError(t, os.WriteFile(file, []byte(c.text), 0o600))
			local, err := fromManifest(file)
			if c.problem == "" {
				assert.NoError(t, err)
			} else {
				assert.ErrorContains(t, err, file)
				assert.ErrorContains(t, err, c.problem)
			}
			if require.Equal(t, c.usable, local != nil); c.usable {
				assert.Equal(t, "/var/lib/leasehold", local.DataDir)
			}
		})
	}
}

func TestOnlyAnAbsentManifestIsNoError(t *testing.T) {
	t.Chdir(t.TempDir())
	local, err := fromManifest("missing/leasehold.yaml")
	assert.NoError(t, err)
	assert.Nil(t, local)
	require.NoError(t, os.Symlink("missing", "link"))
	require.NoError(t, syscall.Mkfifo("pipe", 0o600))
	for file, want := range map[string]string{"link": "symbolic link", "link/leasehold.yaml": "symbolic link", "pipe": "not a regular file"} {
		_, err := fromManifest(file)
		assert.ErrorContains(t, err, want)
	}
}
