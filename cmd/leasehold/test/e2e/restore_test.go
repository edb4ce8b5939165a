package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sort"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"
)

// A cluster is lost twice. It is restored first from a backup and then from the data of one node. A client-go informer runs during the
// restore from the backup, and afterwards shows exactly the objects of the new cluster, without later changes of the old one.
func TestAnInformerFollowsAClusterThatIsRestoredAndAnotherIsRecovered(t *testing.T) {
	t.Parallel()
	c := startCluster(t, unpublished)
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	make1 := func(name string) {
		_, err := c.leases(t, 1, informed).Create(ctx, newLease(name, "me"), metav1.CreateOptions{})
		require.NoError(t, err)
	}
	for i := range 3 {
		make1(fmt.Sprintf("saved-%d", i))
	}
	factory := informers.NewSharedInformerFactoryWithOptions(clientset(t, c.config(t, "cluster")), 0, informers.WithNamespace(informed))
	leases := factory.Coordination().V1().Leases()
	lister := leases.Lister().Leases(informed)
	require.NoError(t, leases.Informer().SetWatchErrorHandler(func(*cache.Reflector, error) {})) // the cluster is away meanwhile
	factory.Start(ctx.Done())
	factory.WaitForCacheSync(ctx.Done())
	shows := func(names ...string) {
		t.Helper()
		require.Eventually(t, func() bool {
			found, err := lister.List(labels.Everything())
			require.NoError(t, err)
			var have []string
			for _, lease := range found {
				have = append(have, lease.Name)
			}
			sort.Strings(have)
			return fmt.Sprint(have) == fmt.Sprint(names)
		}, patience, 20*time.Millisecond)
	}
	shows("saved-0", "saved-1", "saved-2")

	saved := c.path("saved.backup")
	run(t, "snapshot", "save", saved, "--kubeconfig", c.path("kubeconfig"))
	require.Contains(t, run(t, "snapshot", "inspect", saved), "3 objects")
	make1("later")
	require.NoError(t, c.leases(t, 2, informed).Delete(ctx, "saved-1", metav1.DeleteOptions{}))
	shows("later", "saved-0", "saved-2")
	list, err := c.leases(t, 1, informed).List(ctx, metav1.ListOptions{})
	require.NoError(t, err)
	known := list.ResourceVersion

	initial := fmt.Sprintf("node-1=127.0.0.1:%d,node-2=127.0.0.1:%d,node-3=127.0.0.1:%d", c.port+100, c.port+101, c.port+102)
	lose := func() (kept string) {
		c.stop()
		kept = filepath.Join(t.TempDir(), "kept")
		require.NoError(t, os.Rename(c.path("node-2", "data"), kept))
		for k := range 3 {
			require.NoError(t, os.RemoveAll(c.path(fmt.Sprintf("node-%d", k+1), "data")))
		}
		return kept
	}
	lose()
	run(t, "snapshot", "restore", saved, "--data-dir", c.path("node-1", "data"), "--id", "node-1", "--initial-cluster", initial)
	c.start()
	shows("saved-0", "saved-1", "saved-2")
	_, err = c.leases(t, 3, informed).List(ctx, metav1.ListOptions{ResourceVersion: known, ResourceVersionMatch: metav1.ResourceVersionMatchExact})
	require.True(t, apierrors.IsResourceExpired(err), err)
	watch, err := c.leases(t, 2, informed).Watch(ctx, metav1.ListOptions{ResourceVersion: known})
	if err == nil {
		event := <-watch.ResultChan()
		err = apierrors.FromObject(event.Object)
	}
	require.True(t, apierrors.IsResourceExpired(err), err)

	make1("only-one-node-has-it")
	_, err = c.leases(t, 2, informed).List(ctx, metav1.ListOptions{}) // so that this node has it
	require.NoError(t, err)
	kept := lose()
	run(t, "recover", "--from", kept, "--to", c.path("node-1", "data"), "--id", "node-1", "--initial-cluster", initial, "--the-others-are-lost")
	c.start()
	make1("new")
	list, err = c.leases(t, 3, informed).List(ctx, metav1.ListOptions{})
	require.NoError(t, err)
	require.Len(t, list.Items, 5, "%v", list.Items)
}

// run runs the server's binary, which must succeed, and returns what it printed.
func run(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(leasehold, args...).CombinedOutput()
	require.NoError(t, err, "%v: %s", args, out)
	return string(out)
}
