package relay

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/move"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/operate"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

const (
	leases  = "/registry/leases/"
	gateKey = "/registry/leasehold/gate"
	// quiet stands in for the 30 s that the commands wait.
	quiet = 1500 * time.Millisecond
)

var program = commandtest.Of(move.Command, func() *cobra.Command {
	snapshot := operate.SnapshotCommand()
	snapshot.AddCommand(move.FromEtcdCommand(), move.ToEtcdCommand())
	return snapshot
})

// options shape a world.
type options struct {
	etcdMembers  int    // default 1
	loneMember   bool   // the nodes also know a member that has no leader
	etcdMaxBytes uint   // etcd's limit for a request
	etcdVersion  string // if set, the version that etcd reports
	seed         *fsm.State
	quota        int64
	shortRound   time.Duration
	otherPrefix  int  // the number of a node with another --etcd-prefix
	unconfigured int  // the number of a node without the main etcd
	serial       bool // the test sets environment variables
}

// world is a main etcd and three nodes of Leasehold.
type world struct {
	*clustertest.Cluster
	t       *testing.T
	options options
	etcd    *mainEtcd
	nodes   [3]atomic.Pointer[node]
	ports   [3]string
	// direct calls the main etcd, via the etcd ports.
	direct, via *clientv3.Client
	api         *httptest.Server
	kubeconfig  string
	hook        atomic.Pointer[hook]
	blind       atomic.Int32 // the number of a node that cannot reach the main etcd
	released    atomic.Bool  // the nodes reject a request with the field seal, as v0.7.0 does
}

// hook stands between the nodes and the main etcd. It sends a request by calling send.
type hook func(node int, request any, send func() error) error

// node is what serve runs around a cluster.Node.
type node struct {
	*cluster.Node
	mover *etcd.Mover
	api   http.Handler
	stop  func()
}

func newWorld(t *testing.T, o options) *world {
	if !o.serial {
		t.Parallel()
	}
	w := &world{t: t, options: o, etcd: startEtcd(t, max(1, o.etcdMembers), o.etcdMaxBytes)}
	w.direct = dial(t, w.etcd.urls)
	w.put("/registry/namespaces/default", "a namespace")
	if o.loneMember {
		w.etcd.urls = append(w.etcd.urls, loneMember(t))
	}
	w.Cluster = clustertest.New(t, 3, clustertest.Options{Memory: true, Logger: hclog.NewNullLogger(), Change: func(c *cluster.Config) {
		number := int(c.ID[len(c.ID)-1] - '0')
		if number == 1 {
			c.Seed = o.seed
		}
		c.Answer = func(ctx context.Context, question string) ([]byte, error) {
			if n := w.nodes[number-1].Load(); n != nil {
				answer, _ := n.mover.Answer(ctx, question)
				return answer, nil
			}
			return nil, errors.New("not running")
		}
	}})
	port := devtest.Ports(t)
	for number := 1; number <= 3; number++ {
		w.ports[number-1] = devtest.Loopback(port + number)
		w.serve(number)
		t.Cleanup(func() { w.unserve(number) })
	}
	w.WaitReady()
	w.via = dial(t, w.ports[:])
	w.serveAPI()
	return w
}

func (w *world) serve(number int) {
	connect := func() hooked {
		client := dial(w.t, w.etcd.urls)
		if w.options.loneMember { // or a call may find only that member connected
			w.Eventually(func() error { _, err := client.Get(clientv3.WithRequireLeader(w.t.Context()), gateKey); return err })
		}
		return hooked{client.ActiveConnection(), w, number}
	}
	n, calls, bulk := &node{Node: w.Node(number)}, connect(), connect()
	var main *etcd.Main
	switch number {
	case w.options.unconfigured:
	case w.options.otherPrefix:
		main = etcd.NewMain(calls, bulk, "/other")
	default:
		main = etcd.NewMain(calls, bulk, "")
	}
	port := etcd.New(etcd.Config{Main: main}, n.Node)
	n.mover = etcd.NewMover(etcd.MoveConfig{
		Node: n.Node, Etcd: main, Keys: etcd.NewKeyspace(""), WatchCaches: port.WatchCaches, Quiet: quiet, Quota: w.options.quota,
		ShortRound: cmp.Or(w.options.shortRound, time.Minute), // tests share their processors
		Logger:     hclog.New(&hclog.LoggerOptions{Name: fmt.Sprint("node-", number), Output: w.t.Output()}),
	})
	tokens, _, err := auth.ReadTokens([]byte("secret,admin,1,system:masters\n"))
	require.NoError(w.t, err)
	n.api, err = httpapi.New(httpapi.Config{Authenticator: auth.New(tokens, false), Extra: map[string]httpapi.Extra{
		admin.MovePath:     admin.Move(n.mover),
		admin.SnapshotPath: {Method: http.MethodGet, Stream: admin.StreamSnapshot(n.Node, "node", n.Node.Ancestry)},
	}}, n.Node)
	require.NoError(w.t, err)
	listener, err := net.Listen("tcp", w.ports[number-1])
	for deadline := time.Now().Add(10 * time.Second); err != nil && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond) // another test's child process holds the previous listener until its exec
		listener, err = net.Listen("tcp", w.ports[number-1])
	}
	require.NoError(w.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = port.Serve(listener) })
	running.Go(func() { controllers.WhileLeading(ctx, n.Node, n.mover) })
	n.stop = func() {
		cancel()
		port.Shutdown(ctx)
		running.Wait()
	}
	w.nodes[number-1].Store(n)
}

func (w *world) unserve(number int) {
	if n := w.nodes[number-1].Swap(nil); n != nil {
		n.stop()
	}
}

func (w *world) kill(number int) {
	w.Crash(number)
	w.unserve(number)
}

func (w *world) restart(number int) {
	w.Start(number)
	w.serve(number)
	w.WaitReady()
}

// serveAPI starts a balancer before the nodes' API ports.
func (w *world) serveAPI() {
	w.api = httptest.NewTLSServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if w.released.Load() {
			body, _ := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(bytes.ReplaceAll(body, []byte(`"seal":`), []byte(`"none":`))))
		}
		for i := range w.nodes {
			if n := w.nodes[i].Load(); n != nil && n.Ready() == nil && int(w.blind.Load()) != i+1 {
				n.api.ServeHTTP(out, r)
				return
			}
		}
		out.WriteHeader(http.StatusServiceUnavailable)
	}))
	w.t.Cleanup(w.api.Close)
	w.kubeconfig = filepath.Join(w.t.TempDir(), "kubeconfig")
	require.NoError(w.t, os.WriteFile(w.kubeconfig, fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Config", "current-context": "c",
		"clusters": [{"name": "c", "cluster": {"server": %q, "insecure-skip-tls-verify": true}}], "users": [{"name": "u", "user": {"token": "secret"}}],
		"contexts": [{"name": "c", "context": {"cluster": "c", "user": "u"}}]}`, w.api.URL), 0o600))
}

// hooked is a node's connection to the main etcd.
type hooked struct {
	*grpc.ClientConn
	world  *world
	number int
}

func (h hooked) through(request any, send func() error) error {
	if int(h.world.blind.Load()) == h.number {
		return cluster.ErrUnavailable
	}
	if hook := h.world.hook.Load(); hook != nil {
		return (*hook)(h.number, request, send)
	}
	return send()
}

func (h hooked) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	err := h.through(request, func() error { return h.ClientConn.Invoke(ctx, method, request, response, options...) })
	if status, ok := response.(*pb.StatusResponse); ok {
		status.Version = cmp.Or(h.world.options.etcdVersion, status.Version)
	}
	return err
}

func (h hooked) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	stream, err := h.ClientConn.NewStream(ctx, desc, method, options...)
	return hookedStream{stream, h}, err
}

type hookedStream struct {
	grpc.ClientStream
	hooked hooked
}

func (s hookedStream) RecvMsg(response any) error {
	err := s.ClientStream.RecvMsg(response)
	if int(s.hooked.world.blind.Load()) == s.hooked.number {
		return cluster.ErrUnavailable
	}
	return err
}

// SendMsg passes each request of a watch to the hook.
func (s hookedStream) SendMsg(request any) error {
	return s.hooked.through(request, func() error { return s.ClientStream.SendMsg(request) })
}

func (w *world) intercept(h hook) { w.hook.Store(&h) }

// move runs a command of `leasehold move`.
func (w *world) move(args ...string) (string, error) {
	switch args[0] {
	case "back":
		args = append(args, "--settle=0")
	case "seal", "unseal":
		args = append([]string{args[0], "--endpoints", w.etcd.urls[0]}, args[1:]...)
	}
	if args[0] != "unseal" {
		args = append(args, "--kubeconfig", w.kubeconfig)
	}
	return program.Run(w.t, append([]string{"move"}, args...)...)
}

func (w *world) must(args ...string) string {
	w.t.Helper()
	out, err := w.move(args...)
	require.NoError(w.t, err, "move %s", args)
	return out
}

// refused expects a command to fail with a reason, and to leave the phase as it was.
func (w *world) refused(reason string, args ...string) {
	w.t.Helper()
	before := w.record()
	_, err := w.move(args...)
	require.ErrorContains(w.t, err, reason)
	after := w.record()
	require.Equal(w.t, []any{before.Phase, before.Epoch}, []any{after.Phase, after.Epoch})
}

// awaitStatus waits until `move status` prints a text, and returns the command's error.
func (w *world) awaitStatus(text string) (err error) {
	w.t.Helper()
	w.Eventually(func() error {
		var out string
		if out, err = w.move("status"); !strings.Contains(out, text) {
			time.Sleep(100 * time.Millisecond)
			return fmt.Errorf("no %q in %s, error %v", text, out, err)
		}
		return nil
	})
	return err
}

func (w *world) state() *fsm.State {
	var state *fsm.State
	w.Eventually(func() error {
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Second)
		defer cancel()
		leader := w.Node(w.Leader())
		err := leader.Barrier(ctx)
		state = leader.State()
		return err
	})
	return state
}

func (w *world) record() fsm.Move { return w.state().Move() }

// relaying returns a world after `move start`, with a kube-apiserver that renews its identity through the relay.
func relaying(t *testing.T, o options) *world {
	w := newWorld(t, o)
	w.putLease("default/idle", "nobody")
	w.must("start")
	w.apiServer("one", w.via)
	return w
}

// owning returns a world after `move cut`.
func owning(t *testing.T, o options) *world {
	w := relaying(t, o)
	w.must("cut")
	return w
}
