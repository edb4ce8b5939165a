package serve

import (
	"bytes"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/reload"
	"github.com/leasehold/leasehold/httpapi/auth"
)

const viewers = `{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: viewers},
  roleRef: {kind: ClusterRole, name: view}, subjects: [{kind: User, name: %}]}`

// lookTwice polls all files twice, since a change is read once it has stayed the same for one poll.
func (ac *accessControl) lookTwice() {
	ac.files.Poll()
	ac.files.Poll()
}

// rewrite writes a file and gives it a modification time that no earlier write had.
func rewrite(t *testing.T, file, text string, turn int) {
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	at := time.Now().Add(time.Duration(turn) * time.Minute)
	require.NoError(t, os.Chtimes(file, at, at))
}

// told returns the values of metrics that have a single series.
func told(t *testing.T, who *accessControl, names ...string) []float64 {
	registry := prometheus.NewRegistry()
	require.NoError(t, registry.Register(who))
	families, err := registry.Gather()
	require.NoError(t, err)
	var values []float64
	for _, name := range names {
		for _, family := range families {
			if family.GetName() == name {
				require.Len(t, family.Metric, 1)
				values = append(values, family.Metric[0].GetCounter().GetValue()+family.Metric[0].GetGauge().GetValue())
			}
		}
	}
	return values
}

func TestChangedTokensAreTakenUpAndBadOnesAreNot(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens.csv")
	rewrite(t, file, "first,alice,1\n", 0)
	var log bytes.Buffer
	who, err := loadAccessControl(Config{TokenAuthFile: file}, hclog.New(&hclog.LoggerOptions{Output: &log}))
	require.NoError(t, err)
	knows := func(token string) bool {
		r := httptest.NewRequest("GET", "/", nil)
		r.Header.Set("Authorization", "Bearer "+token)
		user, err := who.authenticator.Authenticate(r)
		return err == nil && user != nil
	}
	who.lookTwice()
	assert.True(t, knows("first"))

	rewrite(t, file, "second,alice,1\n", 1)
	who.files.Poll()
	assert.True(t, knows("first"), "somebody may still be writing")
	who.files.Poll()
	assert.False(t, knows("first"))
	assert.True(t, knows("second"))

	rewrite(t, file, "third-secret,alice\n", 2)
	who.lookTwice()
	assert.True(t, knows("second"), "a bad file changes nothing")
	assert.Contains(t, log.String(), file+": line 1")
	assert.NotContains(t, log.String(), "secret")
	assert.Equal(t, []float64{1, 1}, told(t, who, "leasehold_config_reload_failures_total", "leasehold_config_stale"))
	who.lookTwice()
	assert.Equal(t, 1, who.files.Statuses()[0].Failures, "told once for each change")

	require.NoError(t, os.Remove(file))
	who.lookTwice()
	assert.True(t, knows("second"), "a missing file too")
	assert.Equal(t, 2, who.files.Statuses()[0].Failures)

	rewrite(t, file, "second,alice,1\n", 3)
	who.lookTwice()
	assert.Empty(t, who.unusable(), "the file is as what is in force")

	at := time.Now().Add(3 * time.Minute)
	require.NoError(t, os.WriteFile(file, []byte("fourth,alice,1\n"), 0o600))
	require.NoError(t, os.Chtimes(file, at, at))
	who.lookTwice()
	assert.True(t, knows("fourth"), "the same size and time do not hide a change")
}

// A ConfigMap is mounted as links to links: an update replaces only the link ..data.
func TestExchangedConfigMapIsTakenUpWhole(t *testing.T) {
	dir := t.TempDir()
	mount := func(version string, files map[string]string) {
		require.NoError(t, os.Mkdir(filepath.Join(dir, version), 0o755))
		for name, text := range files {
			require.NoError(t, os.WriteFile(filepath.Join(dir, version, name), []byte(text), 0o600))
		}
		require.NoError(t, os.Symlink(version, filepath.Join(dir, "..next")))
		require.NoError(t, os.Rename(filepath.Join(dir, "..next"), filepath.Join(dir, "..data")))
	}
	binding := func(user string) string { return string(bytes.ReplaceAll([]byte(viewers), []byte("%"), []byte(user))) }
	mount("..1", map[string]string{"a.yaml": binding("alice")})
	require.NoError(t, os.Symlink("..data/a.yaml", filepath.Join(dir, "a.yaml")))
	var log bytes.Buffer
	who, err := loadAccessControl(Config{RBACPath: dir}, hclog.New(&hclog.LoggerOptions{Output: &log}))
	require.NoError(t, err)
	mayView := func(user string) bool {
		return who.localRBAC.Allows(&auth.User{Name: user}, &auth.Action{Verb: "get", Group: "coordination.k8s.io", Resource: "leases", Namespace: "ns", Name: "a"})
	}
	assert.True(t, mayView("alice"))

	mount("..2", map[string]string{"a.yaml": binding("carol")})
	who.lookTwice()
	assert.True(t, mayView("carol"))
	assert.False(t, mayView("alice"))

	mount("..3", map[string]string{"a.yaml": binding("dave") + "\n---\nkind: Role\n"})
	who.lookTwice()
	assert.True(t, mayView("carol"), "one bad document keeps all rules")
	assert.False(t, mayView("dave"))
	assert.Contains(t, log.String(), "a.yaml: document at line 4")

	mount("..4", map[string]string{"a.yaml": binding("erin")})
	who.lookTwice()
	assert.True(t, mayView("erin"))
}

func TestFaultyIdentityFilesStopTheStart(t *testing.T) {
	file := filepath.Join(t.TempDir(), "x.yaml")
	require.NoError(t, os.WriteFile(file, []byte("kind: Role"), 0o600))
	for flag, config := range map[string]Config{
		"--rbac-path":       {RBACPath: file},
		"--token-auth-file": {TokenAuthFile: file},
	} {
		_, err := loadAccessControl(config, hclog.NewNullLogger())
		require.ErrorContains(t, err, flag+": "+file)
	}
	_, err := loadAccessControl(Config{RBACPath: filepath.Join(filepath.Dir(file), "none")}, hclog.NewNullLogger())
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestFilesAreLookedAtUntilStopped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "rbac.yaml")
		rewrite(t, file, strings.ReplaceAll(viewers, "%", "alice"), 0)
		who, err := loadAccessControl(Config{RBACPath: file}, hclog.NewNullLogger())
		require.NoError(t, err)
		defer who.start()()
		rewrite(t, file, strings.ReplaceAll(viewers, "%", "carol"), 1)
		time.Sleep(3 * reload.PollEvery)
		assert.True(t, who.localRBAC.Allows(&auth.User{Name: "carol"}, &auth.Action{Verb: "get", Group: "coordination.k8s.io", Resource: "leases"}))
	})
}

// TestEmptyFilesChangeNothing replaces each file by an empty one, as a failed script may leave it. No user loses a right, and the metrics
// report the fault.
func TestEmptyFilesChangeNothing(t *testing.T) {
	rights := string(bytes.ReplaceAll([]byte(viewers), []byte("%"), []byte("alice")))
	issuers := string(bytes.ReplaceAll([]byte(issuersConfig), []byte("%"), []byte(`""`)))
	_, keys := issuerKey(t)
	const issuer = "https://issuer.example"
	dir := t.TempDir()
	file, other := filepath.Join(dir, "file.yaml"), filepath.Join(dir, "other.yaml")
	for name, c := range map[string]struct {
		config      Config
		good, other string
		bad         []string
	}{
		"tokens":              {Config{TokenAuthFile: file}, "first,alice,1\n", "", []string{"first,ali"}},
		"rights":              {Config{RBACPath: file}, rights, "", []string{"null"}},
		"rights in directory": {Config{RBACPath: dir}, rights, "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: a}}", nil},
		"issuers":             {Config{AuthenticationConfig: file}, issuers, "", []string{"apiVersion: apiserver.config.k8s.io/v1\nkind: AuthenticationConfiguration\njwt:\n", issuers + "---\n" + issuers, "# comment\n"}},
		"keys":                {Config{AuthenticationConfig: other, JWKSFiles: map[string]string{issuer: file}}, keys, issuers, []string{`{"keys":[]}`, "{}", "# comment\n"}},
	} {
		t.Run(name, func(t *testing.T) {
			defer os.Remove(other)
			if c.other != "" {
				rewrite(t, other, c.other, 0)
			}
			for turn, bad := range append(c.bad, "", "\n", "\uFEFF\r\n", "\x00\x00\x00") {
				rewrite(t, file, bad, 0)
				_, err := loadAccessControl(c.config, hclog.NewNullLogger())
				require.ErrorContains(t, err, file, "%q at a start", bad)

				rewrite(t, file, c.good, 1)
				var log bytes.Buffer
				var logging sync.Mutex // the issuers log in the background
				who, err := loadAccessControl(c.config, hclog.New(&hclog.LoggerOptions{Output: &log, Mutex: &logging}))
				require.NoError(t, err)
				rewrite(t, file, bad, 2+turn)
				who.lookTwice()
				logging.Lock()
				logged := log.String()
				logging.Unlock()
				assert.Equal(t, []float64{1, 1}, told(t, who, "leasehold_config_reload_failures_total", "leasehold_config_stale"), "%q", bad)
				assert.Contains(t, logged, "[ERROR] failed to reload changed files; still using their previous contents")
				assert.Contains(t, logged, file)
				if strings.HasPrefix(name, "rights") {
					assert.True(t, who.localRBAC.Allows(&auth.User{Name: "alice"}, &auth.Action{Verb: "get", Group: "coordination.k8s.io", Resource: "leases"}))
				}
				who.issuers.Close()
			}
		})
	}
}

// TestFilesThatWereCutOffChangeNothing truncates a file, as a full disk does while it is written. The rest is a valid file with other
// rights.
func TestFilesThatWereCutOffChangeNothing(t *testing.T) {
	file := filepath.Join(t.TempDir(), "tokens.csv")
	const whole = "first,alice,1,ops\r\nsecond,bob,2,\"dev,ops\"\r\n"
	rewrite(t, file, whole, 0)
	var log bytes.Buffer
	who, err := loadAccessControl(Config{TokenAuthFile: file}, hclog.New(&hclog.LoggerOptions{Output: &log}))
	require.NoError(t, err)
	for turn, c := range []struct {
		text string
		good bool
	}{
		{whole[:13], false},          // first,alice,1
		{whole[:33], false},          // second,bob,2 without its groups
		{whole[:len(whole)-2], true}, // an editor that writes no last line end
		{whole, true},
		{"first,alice,1,ops\r\n", true},  // a line taken away
		{"first,alice,1\n", true},        // a group taken away
		{"first,alice,1,ops,more", true}, // not the beginning of the old content
		{"first,alice,1,ops", true},      // the old content did not end with a line end
	} {
		rewrite(t, file, c.text, 1+turn)
		who.lookTwice()
		assert.Equal(t, c.good, who.unusable() == nil, "%q: %s", c.text, log.String())
	}
	assert.Contains(t, log.String(), file+": the file appears to be truncated")
}

func TestAFileThatAToolMakesRightsFromIsRefusedWithTheTool(t *testing.T) {
	file := filepath.Join(t.TempDir(), "x.yaml")
	require.NoError(t, os.WriteFile(file, []byte("apiVersion: template.openshift.io/v1\nkind: Template"), 0o600))
	_, err := loadAccessControl(Config{RBACPath: file}, hclog.NewNullLogger())
	require.ErrorContains(t, err, "oc process")
}

func TestTheLastTokenCanBeRemoved(t *testing.T) {
	config := Config{TokenAuthFile: filepath.Join(t.TempDir(), "tokens.csv")}
	r := httptest.NewRequest("GET", "/", nil)
	r.Header.Set("Authorization", "Bearer first")
	for _, rest := range []string{"# none\n", "#first,alice,1\n", "token,user,uid\n"} {
		rewrite(t, config.TokenAuthFile, rest+"first,alice,1\n", 0)
		who, err := loadAccessControl(config, hclog.NewNullLogger())
		require.NoError(t, err)
		rewrite(t, config.TokenAuthFile, rest, 1)
		who.lookTwice()
		_, err = who.authenticator.Authenticate(r)
		assert.ErrorIs(t, err, auth.ErrUnknownToken, rest)
		_, err = loadAccessControl(config, hclog.NewNullLogger())
		assert.NoError(t, err, "%q at a start", rest)
	}
}

func (ac *accessControl) mayView(user string) bool {
	return ac.localRBAC.Allows(&auth.User{Name: user}, &auth.Action{Verb: "get", Group: "coordination.k8s.io", Resource: "leases"})
}

func TestTheLastBindingCanBeRemoved(t *testing.T) {
	for _, left := range []map[string]string{
		nil,
		{"a.yaml": "# kind: RoleBinding\n"},
		{"a.yaml": "---\n"},
		{"a.yaml": "apiVersion: v1\nkind: List\nitems: []\n"},
		{"a.yaml": "{apiVersion: v1, kind: ServiceAccount, metadata: {name: a}}"},
		{"kustomization.yaml": "resources: []\n"},
	} {
		dir := t.TempDir()
		rewrite(t, filepath.Join(dir, "a.yaml"), strings.ReplaceAll(viewers, "%", "alice"), 0)
		who, err := loadAccessControl(Config{RBACPath: dir}, hclog.NewNullLogger())
		require.NoError(t, err)
		require.True(t, who.mayView("alice"))
		require.NoError(t, os.Remove(filepath.Join(dir, "a.yaml")))
		for name, text := range left {
			rewrite(t, filepath.Join(dir, name), text, 1)
		}
		who.lookTwice()
		assert.False(t, who.mayView("alice"), left)
		_, err = loadAccessControl(Config{RBACPath: dir}, hclog.NewNullLogger())
		assert.NoError(t, err, "%q at a start", left)
	}
}

func TestReloadsThatRaceWithChangesOfADirectoryConverge(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "a.yaml")
	who, err := loadAccessControl(Config{RBACPath: dir}, hclog.NewNullLogger())
	require.NoError(t, err)
	for round := range 20 {
		var reloads sync.WaitGroup
		reloads.Go(func() {
			for range 10 {
				who.files.Poll()
				who.files.ReadNow()
			}
		})
		for range 10 {
			_ = os.Remove(file)
			rewrite(t, file, strings.ReplaceAll(viewers, "%", "alice"), 0)
		}
		kept := round%2 == 0
		if !kept {
			require.NoError(t, os.Remove(file))
		}
		reloads.Wait()
		who.lookTwice()
		require.Empty(t, who.unusable())
		require.Equal(t, kept, who.mayView("alice"))
	}
}
