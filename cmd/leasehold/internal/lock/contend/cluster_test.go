package contend

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
	"github.com/leasehold/leasehold/cmd/leasehold/leaseholdtest"
)

func connect(t *testing.T, token string, urls ...string) *Cluster {
	var contexts []kubeconfig.Context
	for _, url := range urls {
		file := filepath.Join(t.TempDir(), "kubeconfig")
		require.NoError(t, clientcmd.WriteToFile(api.Config{
			CurrentContext: "c",
			Contexts:       map[string]*api.Context{"c": {Cluster: "c", AuthInfo: "u"}},
			Clusters:       map[string]*api.Cluster{"c": {Server: url, InsecureSkipTLSVerify: true}},
			AuthInfos:      map[string]*api.AuthInfo{"u": {Token: token}},
		}, file))
		config, err := kubeconfig.Load(file)
		require.NoError(t, err)
		at, err := config.Context("")
		require.NoError(t, err)
		contexts = append(contexts, at)
	}
	c, err := Connect(contexts, "default", "x")
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func TestClusterReportsChangesAndNeverRevivesADeletedLease(t *testing.T) {
	config := leaseholdtest.Start(t)
	leases := coordination.NewForConfigOrDie(config).Leases("default")
	c := connect(t, config.BearerToken, config.Host)
	awaitVersion := func(want string) {
		for {
			select {
			case seen := <-c.Changes():
				if seen.ResourceVersion == want {
					return
				}
			case <-time.After(time.Minute):
				require.FailNow(t, "no event", "version %q", want)
			}
		}
	}
	missing, err := c.Read(t.Context())
	require.NoError(t, err)
	created, err := c.Write(t.Context(), missing)
	require.NoError(t, err)
	awaitVersion(created.ResourceVersion)
	_, err = c.Write(t.Context(), missing)
	assert.ErrorIs(t, err, errChanged)

	require.NoError(t, leases.Delete(t.Context(), "x", metav1.DeleteOptions{}))
	awaitVersion("")
	_, err = c.Write(t.Context(), created)
	assert.ErrorIs(t, err, errChanged)
}

func TestClusterLeavesAnAddressThatGivesNoAnswerOfTheAPI(t *testing.T) {
	config := leaseholdtest.Start(t)
	for name, handler := range map[string]http.HandlerFunc{
		"a gateway's 404": http.NotFound,
		"503":             func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Retry-After", "100"); w.WriteHeader(503) },
		"an empty object": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte("{}"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			broken := httptest.NewTLSServer(handler)
			defer broken.Close()
			c := connect(t, config.BearerToken, broken.URL, config.Host)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := c.Read(ctx)
			require.ErrorContains(t, err, broken.URL)
			require.NoError(t, ctx.Err())
			lease, err := c.Read(ctx)
			require.NoError(t, err)
			assert.Equal(t, coordinationv1.LeaseSpec{}, lease.Spec)
		})
	}
}
