package contend

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/leasehold/leaseholdtest"
)

// contenderAt returns one whose Lease lasts so long that a test ends only if nobody waits for it.
func contenderAt(t *testing.T, server *leaseholdtest.Server, namespace, user string) *Contender {
	config, began := server.Config(user), time.Now()
	cluster, err := Connect(contextsFor(t, &api.AuthInfo{Token: config.BearerToken}, config.Host), namespace, "x", time.Minute)
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	return &Contender{Server: cluster, Identity: user, Duration: time.Hour, Now: func() time.Duration { return time.Since(began) }, Tell: ignore, Warn: ignore}
}

func TestExpireOfLeaseholdtestLetsAWaiterReplaceAProtectedHolder(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	server := leaseholdtest.NewServer(t)
	_, err := contenderAt(t, server, "default", "a").Acquire(ctx, Forever)
	require.NoError(t, err)
	b, waiting := contenderAt(t, server, "default", "b"), make(chan struct{}, 10)
	b.Tell = func(string, ...any) { waiting <- struct{}{} }
	go func() {
		<-waiting
		server.Expire("default", "x")
	}()
	_, err = b.Acquire(ctx, Forever)
	assert.NoError(t, err)
}

func TestDeletingANamespaceDeletesTheLeaseOfAProtectedHolder(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	server := leaseholdtest.NewServer(t)
	a, admin := contenderAt(t, server, "team", "a"), coordination.NewForConfigOrDie(server.Config("admin"))
	_, err := a.Acquire(ctx, Forever)
	require.NoError(t, err)
	require.ErrorContains(t, admin.Leases("team").Delete(ctx, "x", metav1.DeleteOptions{}), "--force")
	require.NoError(t, admin.RESTClient().Delete().AbsPath("/api/v1/namespaces/team").Do(ctx).Error())
	assert.ErrorIs(t, a.Keep(ctx, func(time.Duration) {}), ErrTaken)
}
