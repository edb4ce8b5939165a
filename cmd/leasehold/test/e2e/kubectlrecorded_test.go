package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// recordedMinor is the version of kubectl that the recorded outputs are from; the server was kube-apiserver 1.37.2.
const recordedMinor = 32

// recordedNamespace is the namespace in the recorded command lines and outputs.
const recordedNamespace = "km-test"

// recorded is a command line and its result.
type recorded struct {
	Name string
	Args []string
	printed
}

// printed is the exit status and the normalised output of a command.
type printed struct {
	Code     int
	Out, Err string
}

// TestKubectlPrintsWhatKubeAPIServerMakesItPrint runs the recorded command lines one after the other, with several versions of kubectl.
func TestKubectlPrintsWhatKubeAPIServerMakesItPrint(t *testing.T) {
	t.Parallel()
	some := thorough(kubectls(t))
	data, err := os.ReadFile(filepath.Join("testdata", "kubectl", "recorded", "commands.json"))
	require.NoError(t, err)
	var commands []recorded
	require.NoError(t, json.Unmarshal(data, &commands))
	require.NotEmpty(t, commands)
	c := startCluster(t, unpublished)
	for _, turn := range c.turns(some) {
		t.Run(turn.String(), func(t *testing.T) {
			t.Parallel()
			r := newReplay(t, c, turn)
			equal := 0
			for _, command := range commands {
				want, got := turn.expect(command), r.run(command)
				if assert.Equal(t, want, got, "%s: kubectl %s", command.Name, strings.Join(command.Args, " ")) {
					equal++
				}
			}
			t.Logf("%d of %d equal", equal, len(commands))
		})
	}
}

// expect returns the recorded result with the known differences of this version of kubectl.
func (k kubectl) expect(command recorded) printed {
	want := command.printed
	want.Out, want.Err = normal(want.Out), normal(want.Err)
	if command.Name == "annotate" && k.minor < 28 {
		want.Out = strings.Replace(want.Out, "annotated", "annotate", 1)
	}
	if k.minor >= 34 && command.Args[0] == "delete" {
		want.Out = regexp.MustCompile(`(?m)^lease\S+ "\S+" deleted`).ReplaceAllString(want.Out, "$0 from "+recordedNamespace+" namespace")
	}
	return want
}

// replay runs recorded command lines in a directory and a namespace of its own.
type replay struct {
	t         *testing.T
	kubectl   kubectl
	dir       string
	namespace string
	own       []substitution
}

func newReplay(t *testing.T, c *cluster, turn turn) *replay {
	t.Helper()
	r := &replay{t: t, kubectl: turn.kubectl, dir: t.TempDir(), namespace: "recorded-" + strings.ReplaceAll(turn.String(), ".", "-")}
	r.own = []substitution{
		{regexp.MustCompile(r.namespace), recordedNamespace},
		{regexp.MustCompile(regexp.QuoteMeta(r.dir) + `\S*`), "PATH"},
	}
	require.NoError(t, c.writeKubeconfig(filepath.Join(r.dir, "kubeconfig"), turn.context, ""))
	manifests, err := filepath.Glob(filepath.Join("testdata", "kubectl", "recorded", "*.yaml"))
	require.NoError(t, err)
	for _, manifest := range manifests {
		data, err := os.ReadFile(manifest)
		require.NoError(t, err)
		data = bytes.ReplaceAll(data, []byte(recordedNamespace), []byte(r.namespace))
		require.NoError(t, os.WriteFile(filepath.Join(r.dir, filepath.Base(manifest)), data, 0o600))
	}
	// The recorded server had the namespace from the beginning.
	created := r.run(recorded{Args: []string{"create", "namespace", recordedNamespace}})
	require.Zero(t, created.Code, created.Err)
	return r
}

func (r *replay) run(command recorded) printed {
	r.t.Helper()
	var args []string
	for _, arg := range command.Args {
		arg = strings.ReplaceAll(arg, recordedNamespace, r.namespace)
		if manifest, is := strings.CutPrefix(arg, "@"); is {
			arg = filepath.Join(r.dir, manifest)
		}
		args = append(args, arg)
	}
	var out, stderr bytes.Buffer
	run := exec.CommandContext(r.t.Context(), r.kubectl.path, args...)
	run.Env = append(os.Environ(), "KUBECONFIG="+filepath.Join(r.dir, "kubeconfig"), "HOME="+r.dir)
	run.Stdout, run.Stderr = &out, &stderr
	if err := run.Run(); err != nil && !errors.As(err, new(*exec.ExitError)) {
		require.NoError(r.t, err)
	}
	got := printed{run.ProcessState.ExitCode(), out.String(), stderr.String()}
	switch command.Name {
	case "version": // the output has the versions of the server and of kubectl
		got.Out = map[bool]string{true: "ok", false: got.Out}[strings.Contains(got.Out, "serverVersion")]
	case "api-versions": // the recorded server has more groups
		got.Out = strings.Join(regexp.MustCompile(`(?m)^coordination\.k8s\.io/.*$`).FindAllString(got.Out, -1), "\n")
	}
	got.Out, got.Err = normal(got.Out, r.own...), normal(got.Err, r.own...)
	return got
}
