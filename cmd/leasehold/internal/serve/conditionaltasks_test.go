package serve

import (
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/controllers/controllertest"
	"github.com/leasehold/leasehold/httpapi/controllers/identity"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
)

// fakeEtcdPortDetector simulates a member whose etcd port the node learns about only through refreshPeerSettings.
type fakeEtcdPortDetector struct {
	statusReporter
	hasPort atomic.Bool
}

func (g *fakeEtcdPortDetector) refreshPeerSettings(context.Context) {
	g.peerSettings.compare(nodeSettings{}, map[string]cluster.Answer{"n2": {Body: []byte(`{"etcdPort":` + strconv.FormatBool(g.hasPort.Load()) + `}`)}})
}

// loneStore is a node without Raft.
type loneStore struct{ *controllertest.Store }

func (s loneStore) Propose(_ context.Context, c fsm.Command) (fsm.Result, error) {
	return s.Apply(c), nil
}
func (loneStore) Barrier(context.Context) error              { return nil }
func (loneStore) Ready() error                               { return nil }
func (loneStore) Serving() <-chan struct{}                   { return nil }
func (loneStore) WaitRevision(context.Context, uint64) error { return nil }

type alwaysLeading struct{}

func (alwaysLeading) AwaitLeading(ctx context.Context) (context.Context, error) {
	return ctx, ctx.Err()
}

// runOwnTasks runs the controllers and the publisher of a node with these flags until the test ends.
func runOwnTasks(t *testing.T, store httpapi.Store, g etcdPortDetector, flags ...string) {
	config, err := parse(t, append(flags, "--identity=n1"), nil, "")
	require.NoError(t, err)
	control, _, err := newControllers(alwaysLeading{}, store, g, &config, hclog.NewNullLogger())
	require.NoError(t, err)
	publish, err := newIdentityPublisher(store, g, &config, hclog.NewNullLogger())
	require.NoError(t, err)
	go control(t.Context())
	go publish(t.Context())
}

func TestControllersLeaveTheLeasesOfAKubernetesClusterAlone(t *testing.T) {
	type done struct{ emptied, elected, published bool }
	for name, c := range map[string]struct {
		hasEtcdPort bool
		flags       []string
		want        done
	}{
		"no etcd port":        {false, nil, done{true, true, true}},
		"an etcd port":        {true, nil, done{}},
		"asked for elections": {true, []string{"--coordinated-leader-election"}, done{elected: true}},
		"asked for identity":  {true, []string{"--publish-identity=true"}, done{published: true}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store, g := loneStore{controllertest.New(t)}, &fakeEtcdPortDetector{}
				g.hasPort.Store(c.hasEtcdPort)
				writer, err := httpapi.NewWriter(store, "test")
				require.NoError(t, err)
				ending := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "team"}}
				require.NoError(t, writer.Create(t.Context(), ending))
				require.NoError(t, writer.Create(t.Context(), &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "team", Name: "lock"}}))
				ending.ResourceVersion = strconv.FormatUint(store.State().Get(namespace.Key("team")).Revision, 10)
				require.NoError(t, writer.Delete(t.Context(), ending))
				require.NoError(t, writer.Create(t.Context(), &coordinationv1beta1.LeaseCandidate{
					ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "a"},
					Spec: coordinationv1beta1.LeaseCandidateSpec{
						LeaseName: "x", BinaryVersion: "1.37.0", EmulationVersion: "1.37.0", Strategy: coordinationv1.OldestEmulationVersion,
						RenewTime: new(metav1.NowMicro()),
					},
				}))
				before := store.State().Get(fsm.Key{Resource: "leasecandidates", Namespace: "default", Name: "a"})

				runOwnTasks(t, store, g, c.flags...)
				time.Sleep(time.Minute)
				state := store.State()
				assert.Equal(t, c.want, done{
					emptied:   state.Get(fsm.Key{Resource: "leases", Namespace: "team", Name: "lock"}) == nil,
					elected:   state.Get(before.Key).Revision != before.Revision,
					published: state.Get(fsm.Key{Resource: "leases", Namespace: identity.Namespace, Name: identity.Name("n1")}) != nil,
				})
			})
		})
	}
}

func TestATaskRestsWhileAMemberHasAnEtcdPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Bool
		g := &fakeEtcdPortDetector{}
		go unlessEtcdPort{g, taskFunc(func(ctx context.Context) {
			running.Store(true)
			<-ctx.Done()
			running.Store(false)
		})}.Run(t.Context())
		synctest.Wait()
		for _, is := range []bool{false, true, false} {
			g.hasPort.Store(is)
			g.refreshPeerSettings(t.Context())
			synctest.Wait()
			assert.Equal(t, !is, running.Load())
		}
	})
}

// machineStore is a store that counts how often its state is read.
type machineStore struct {
	loneStore
	reads atomic.Int32
}

func (s *machineStore) State() *fsm.State {
	s.reads.Add(1)
	return s.loneStore.State()
}

func (s *machineStore) WaitRevision(ctx context.Context, revision uint64) error {
	for ctx.Err() == nil {
		events, more, err := s.History().After(revision-1, 1)
		if err != nil || len(events) > 0 || s.loneStore.State().Revision() >= revision {
			break
		}
		select {
		case <-more:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

func TestATaskRestsDuringAMoveWithoutPolling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Bool
		store := &machineStore{loneStore: loneStore{controllertest.New(t)}}
		store.Apply(fsm.Command{Op: fsm.OpLevel, Level: fsm.LevelMove})
		go unlessMigrating(store, taskFunc(func(ctx context.Context) {
			running.Store(true)
			<-ctx.Done()
			running.Store(false)
		})).Run(t.Context())
		for _, phase := range []fsm.Phase{fsm.Own, fsm.Relay, fsm.Own} {
			time.Sleep(time.Minute)
			require.Equal(t, fsm.Accepted, store.Apply(fsm.MoveCommand(store.State().Revision(), fsm.Move{Phase: phase}, nil)).Outcome)
			synctest.Wait()
			assert.Equal(t, phase == fsm.Own, running.Load(), phase)
		}
		assert.Less(t, store.reads.Load(), int32(20))
	})
}

func TestASilentMemberKeepsItsEtcdPort(t *testing.T) {
	var a settingsMonitor
	open, closed, silent := cluster.Answer{Body: []byte(`{"etcdPort":true}`)}, cluster.Answer{Body: []byte(`{}`)}, cluster.Answer{Err: cluster.ErrNotTold}
	for i, step := range []struct {
		answers map[string]cluster.Answer
		want    bool
	}{
		{map[string]cluster.Answer{"n2": closed, "n3": silent}, false},
		{map[string]cluster.Answer{"n2": closed, "n3": open}, true},
		{map[string]cluster.Answer{"n2": closed, "n3": silent}, true},
		{map[string]cluster.Answer{"n2": closed, "n3": closed}, false},
		{map[string]cluster.Answer{"n2": closed, "n3": open}, true},
		{map[string]cluster.Answer{"n2": closed}, false}, // n3 was removed
	} {
		a.compare(nodeSettings{Digest: map[string]string{}}, step.answers)
		assert.Equal(t, step.want, a.anyEtcdPort(), "step %d", i)
	}
}

func TestANodeWithAnEtcdPortDeletesNoNamespace(t *testing.T) {
	t.Parallel()
	j := newJoined(t)
	j.start()
	j.awaitEtcd(j.client("etcd-ca", "apiserver"))
	admin := j.client("ca", "admin", auth.Masters)
	code, body := j.send(admin, http.MethodPost, "/api/v1/namespaces", `{"metadata":{"name":"team"}}`)
	require.Equal(t, http.StatusCreated, code, body)
	code, body = j.send(admin, http.MethodDelete, "/api/v1/namespaces/team", "")
	assert.Equal(t, http.StatusForbidden, code)
	assert.Contains(t, body, "delete it through kube-apiserver")
}

func (j *joined) send(client *tls.Config, method, path, content string) (code int, body string) {
	request, err := http.NewRequest(method, "https://"+j.address("listen")+path, strings.NewReader(content))
	require.NoError(j.t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Transport{TLSClientConfig: client, DisableKeepAlives: true}).RoundTrip(request)
	require.NoError(j.t, err)
	defer response.Body.Close()
	data, err := io.ReadAll(response.Body)
	require.NoError(j.t, err)
	return response.StatusCode, string(data)
}
