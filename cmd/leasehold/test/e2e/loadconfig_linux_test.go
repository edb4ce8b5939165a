package e2e

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

func TestManagerAndInformerLeaveAFrozenNodeWithoutALoadBalancer(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	file, err := clientcmd.LoadFromFile(c.path("kubeconfig"))
	require.NoError(t, err)
	file.Clusters[file.Contexts[file.CurrentContext].Cluster].Server = "https://" + c.addressAt(5) // nothing listens there
	require.NoError(t, clientcmd.WriteToFile(*file, c.path("direct")))
	config, err := leaselock.LoadConfig(c.path("direct"))
	require.NoError(t, err)
	var server atomic.Value
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return serverRecorder{next, &server} })

	log.SetLogger(logr.Discard())
	options := manager.Options{LeaderElection: true, LeaderElectionID: "direct", LeaderElectionNamespace: "direct", LeaderElectionConfig: config}
	options.Metrics.BindAddress = "0"
	m, err := manager.New(c.config(t, nodeName(1)), options)
	require.NoError(t, err)
	stopped := make(chan error, 1)
	go func() { stopped <- m.Start(t.Context()) }()
	informer := cache.NewSharedInformer(
		cache.NewListWatchFromClient(clientset(t, config).CoordinationV1().RESTClient(), "leases", "direct", fields.Everything()), &coordinationv1.Lease{}, 0)
	go informer.RunWithContext(t.Context())
	awaitRenewal := func() {
		since := time.Now()
		require.Eventually(t, func() bool {
			leases := informer.GetStore().List()
			return len(leases) == 1 && leases[0].(*coordinationv1.Lease).Spec.RenewTime.After(since)
		}, patience, 20*time.Millisecond)
	}

	awaitRenewal()
	used := map[any]int{c.url(1): 1, c.url(2): 2, c.url(3): 3}[server.Load()]
	c.pause(used)
	defer c.resume(used)
	awaitRenewal()
	awaitRenewal()
	require.Empty(t, stopped)
}

// serverRecorder stores the URL of the server that responded last.
type serverRecorder struct {
	next   http.RoundTripper
	server *atomic.Value
}

func (s serverRecorder) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := s.next.RoundTrip(r)
	if err == nil {
		s.server.Store("https://" + response.Request.URL.Host)
	}
	return response, err
}
