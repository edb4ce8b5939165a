package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
)

// kubectl is one version of kubectl that is installed here.
type kubectl struct {
	path  string
	minor int // of version 1
}

func (k kubectl) String() string { return fmt.Sprintf("1.%d", k.minor) }

// kubectls returns $KUBECTL if that is set. Otherwise it returns those that .ci/clients has put in bin/kubectl-*, the kubectl in the
// PATH, and those beside it with a version in their names, such as kubectl.1.27. It returns one of each version, oldest first. Without
// kubectl the test is skipped.
func kubectls(t *testing.T) []kubectl {
	t.Helper()
	needKubectl(t)
	paths := []string{kubectlName()}
	if os.Getenv("KUBECTL") == "" {
		first, err := exec.LookPath(paths[0])
		require.NoError(t, err)
		first, err = filepath.EvalSymlinks(first)
		require.NoError(t, err)
		// If there are several, the one in the PATH may be a wrapper that runs the version that fits the server.
		beside, err := filepath.Glob(filepath.Join(filepath.Dir(first), "kubectl.1.[0-9][0-9]"))
		require.NoError(t, err)
		bin, err := filepath.Abs("../../../../bin") // scripts run kubectl in other directories
		require.NoError(t, err)
		fixed, err := filepath.Glob(filepath.Join(bin, "kubectl-*", "bin", "kubectl"))
		require.NoError(t, err)
		paths = slices.Concat(fixed, beside, []string{first})
	}
	byVersion := map[int]kubectl{}
	for _, path := range paths {
		if k := askKubectl(t, path); byVersion[k.minor].path == "" {
			byVersion[k.minor] = k
		}
	}
	var all []kubectl
	for _, k := range byVersion {
		all = append(all, k)
	}
	slices.SortFunc(all, func(a, b kubectl) int { return cmp.Compare(a.minor, b.minor) })
	return all
}

func askKubectl(t *testing.T, path string) kubectl {
	t.Helper()
	out, err := exec.Command(path, "version", "--client", "-o", "json").Output()
	require.NoError(t, err, path)
	var told struct {
		ClientVersion struct{ Minor string }
	}
	require.NoError(t, json.Unmarshal(out, &told), path)
	minor, err := strconv.Atoi(strings.TrimRight(told.ClientVersion.Minor, "+")) // vendors add a plus
	require.NoError(t, err, path)
	return kubectl{path, minor}
}

// thorough returns the kubectls to test with: all of them if LEASEHOLD_E2E_KUBECTLS is set
// to all, or else the oldest, the newest and the one whose outputs were recorded.
func thorough(all []kubectl) []kubectl {
	if os.Getenv("LEASEHOLD_E2E_KUBECTLS") == "all" {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(k kubectl) bool {
		return k != all[0] && k != all[len(all)-1] && k.minor != recordedMinor
	})
}

// kubectlName returns the kubectl for tests that work with any version.
func kubectlName() string { return cmp.Or(os.Getenv("KUBECTL"), "kubectl") }

// needKubectl skips the test if there is no kubectl. Call it before starting a cluster.
func needKubectl(t *testing.T) {
	t.Helper()
	if _, err := exec.LookPath(kubectlName()); err == nil {
		return
	}
	t.Skip("kubectl is not on the PATH: this test shows nothing here")
}

// turn is one kubectl that connects to the leader, to a follower or to the balancer.
type turn struct {
	kubectl
	door    string // leader, follower or balancer
	context string
}

func (t turn) String() string { return t.kubectl.String() + "-" + t.door }

// turns returns the fewest turns in which each kubectl and each door occurs.
func (c *cluster) turns(all []kubectl) []turn {
	c.t.Helper()
	leader, follower := c.leader()
	doors := []turn{
		{door: "follower", context: nodeName(follower)},
		{door: "leader", context: nodeName(leader)},
		{door: "balancer", context: "cluster"},
	}
	var turns []turn
	for i := range max(len(all), len(doors)) {
		one := doors[i%len(doors)]
		one.kubectl = all[i%len(all)]
		turns = append(turns, one)
	}
	return turns
}

// writeKubeconfig writes to a file the cluster's kubeconfig, with a current context and its namespace.
func (c *cluster) writeKubeconfig(path, context, namespace string) error {
	config, err := clientcmd.LoadFromFile(c.path("kubeconfig"))
	if err != nil {
		return err
	}
	config.CurrentContext = context
	config.Contexts[context].Namespace = namespace
	return clientcmd.WriteToFile(*config, path)
}
