package e2e

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/webhook"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/leasehold/leaselock"
)

// Two Leases of one cluster stand for the two servers of Both. The Leases outlast the test, so only a release lets the standby lead.
func TestManagerReleasesOnlyAfterItsWorkHasStopped(t *testing.T) {
	t.Parallel()
	log.SetLogger(logr.Discard())
	c := startCluster(t)
	config, err := leaselock.LoadConfig(c.path("kubeconfig"))
	require.NoError(t, err)
	client := clientset(t, config).CoordinationV1()

	for _, names := range [][]string{{"alone"}, {"old", "new"}} {
		holders := func() (all []string) {
			for _, name := range names {
				lease, err := client.Leases("default").Get(t.Context(), name, metav1.GetOptions{})
				require.NoError(t, err)
				all = append(all, ptr.Deref(lease.Spec.HolderIdentity, ""))
			}
			return all
		}
		start := func(shutdownTimeout time.Duration) *releasingManager {
			identity := string(uuid.NewUUID())
			var locks []resourcelock.Interface
			for _, name := range names {
				locks = append(locks, &resourcelock.LeaseLock{
					LeaseMeta: metav1.ObjectMeta{Namespace: "default", Name: name}, Client: client, LockConfig: resourcelock.ResourceLockConfig{Identity: identity},
				})
			}
			if len(locks) == 2 {
				locks[0] = leaselock.Both(locks[0], locks[1])
			}
			return startReleasingManager(t, c, leaselock.Releasing(locks[0]), shutdownTimeout)
		}

		first := start(patience)
		first.await(first.working)
		second := start(time.Millisecond)
		second.awaitServing()
		held := holders()
		first.stop()
		first.await(first.stopping)
		assert.Equal(t, held, holders(), "while the work is stopping")
		first.finish()
		require.NoError(t, <-first.result)

		second.await(second.working)
		held = holders()
		second.stop()
		assert.ErrorIs(t, <-second.result, context.DeadlineExceeded)
		assert.Equal(t, held, holders(), "after a shutdown that timed out")
		assert.NotContains(t, held, "")
	}
}

// releasingManager has work that returns only after finish.
type releasingManager struct {
	t                 *testing.T
	port              int // of the probes; the next is that of the webhooks
	stop, finish      func()
	working, stopping chan struct{}
	result            chan error
}

func startReleasingManager(t *testing.T, c *cluster, lock *leaselock.ReleasingLock, shutdownTimeout time.Duration) *releasingManager {
	r := &releasingManager{t: t, port: devtest.Ports(t), working: make(chan struct{}), stopping: make(chan struct{}), result: make(chan error, 1)}
	options := manager.Options{
		LeaderElection: true, LeaderElectionResourceLockInterface: lock, LeaseDuration: ptr.To(10 * patience), GracefulShutdownTimeout: &shutdownTimeout,
		HealthProbeBindAddress: fmt.Sprint("127.0.0.1:", r.port),
		WebhookServer:          webhook.NewServer(webhook.Options{Host: "127.0.0.1", Port: r.port + 1, CertDir: c.path(nodeName(1)), CertName: "server.crt", KeyName: "server.key"}),
	}
	options.Metrics.BindAddress = "0"
	m, err := manager.New(c.config(t, nodeName(1)), options)
	require.NoError(t, err)
	require.NoError(t, m.AddReadyzCheck("ping", healthz.Ping))
	m.GetWebhookServer().Register("/hook", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	finished := make(chan struct{})
	r.finish = sync.OnceFunc(func() { close(finished) })
	t.Cleanup(r.finish)
	require.NoError(t, m.Add(manager.RunnableFunc(func(ctx context.Context) error {
		close(r.working)
		<-ctx.Done()
		close(r.stopping)
		<-finished
		return nil
	})))
	var ctx context.Context
	ctx, r.stop = context.WithCancel(t.Context())
	go func() { r.result <- lock.Run(ctx, m.Start) }()
	return r
}

func (r *releasingManager) await(event <-chan struct{}) {
	select {
	case <-event:
	case err := <-r.result:
		require.FailNow(r.t, "the manager has stopped", "%v", err)
	case <-time.After(patience):
		require.FailNow(r.t, "the manager's work has not started or been canceled")
	}
}

func (r *releasingManager) awaitServing() {
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}}
	for _, url := range []string{fmt.Sprintf("http://127.0.0.1:%d/readyz", r.port), fmt.Sprintf("https://127.0.0.1:%d/hook", r.port+1)} {
		require.Eventually(r.t, func() bool {
			response, err := client.Get(url)
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
		}, patience, 20*time.Millisecond, url)
	}
}
