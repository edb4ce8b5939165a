package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

func TestRecipeListsTheLiveMembers(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("jq"); err != nil {
		lackClient(t, "no jq")
	}
	page, dir := recipe(t, "Heartbeats and a list of live members"), t.TempDir()
	permissions := filepath.Join(dir, "reader.yaml")
	require.NoError(t, os.WriteFile(permissions, []byte(page.Code("yaml", "")), 0o600))
	c := newCluster(t, t.TempDir(), devtest.Ports(t))
	c.size = 1
	c.start("--rbac-path", permissions)
	run := func(script string) string {
		script = strings.ReplaceAll(script, "leasehold kubeconfig", "leasehold kubeconfig --dir "+c.dir+" --server "+c.url(1))
		shell := startRecipe(t, dir, `bash -o pipefail -ec "$SCRIPT"`, "SCRIPT="+script)
		require.NoError(t, shell.Wait(t))
		return shell.Output()
	}
	createReader, list, _ := strings.Cut(page.Code("sh", "leasehold kubeconfig --user reader"), "\n")
	run(createReader)
	live := func() []string { return strings.Fields(run(list)) }
	assert.Empty(t, live())

	writeExecutable(t, dir, "worker", "#!/bin/sh\necho working; exec sleep 600\n")
	workers := map[string]*devtest.Process{}
	for _, host := range []string{"host1", "host2"} {
		run(strings.ReplaceAll(page.Code("sh", "leasehold kubeconfig --user host1"), "host1", host))
		workers[host] = startRecipe(t, dir, strings.ReplaceAll(page.Code("sh", "leasehold lock"), "host1", host))
		workers[host].AwaitLine(t, "working")
	}
	assert.ElementsMatch(t, []string{"host1", "host2"}, live())

	t.Log("a worker exits")
	require.NoError(t, workers["host1"].Command.Process.Signal(syscall.SIGTERM))
	require.ErrorContains(t, workers["host1"].Wait(t), "exit status 143")
	assert.Equal(t, []string{"host2"}, live())
	leases := c.leases(t, 1, "members")
	released, err := leases.Get(t.Context(), "host1", metav1.GetOptions{})
	require.NoError(t, err)
	assert.NotNil(t, released.Spec.RenewTime, "--collect-expired needs it")
	assert.NotNil(t, released.Spec.LeaseDurationSeconds, "--collect-expired needs it")

	t.Log("two members have stopped renewing") // their Leases are backdated, so that the test need not wait
	for name, silence := range map[string]time.Duration{"late": 45 * time.Minute, "dead": 2 * time.Hour} {
		duration, renewed := int32(3600), metav1.NewMicroTime(time.Now().Add(-silence))
		spec := coordinationv1.LeaseSpec{HolderIdentity: &name, LeaseDurationSeconds: &duration, AcquireTime: &renewed, RenewTime: &renewed}
		_, err := leases.Create(t.Context(), &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: spec}, metav1.CreateOptions{})
		require.NoError(t, err)
	}
	assert.ElementsMatch(t, []string{"host2", "late"}, live())
}
