package move

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
	"github.com/leasehold/leasehold/httpapi/media"
)

// loneNode is a machine without Raft.
type loneNode struct {
	*fsm.Machine
	mu    sync.Mutex // guards index
	index uint64
}

func (n *loneNode) Propose(_ context.Context, command fsm.Command) (fsm.Result, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.index++
	command.Session = fsm.SessionID{1}
	if command.Op != fsm.OpOpenSession {
		command.Seq, command.Mark = n.index, n.index-1
	}
	return n.Apply(&raft.Log{Index: n.index, Term: 1, Data: fsm.AppendCommand([]byte{fsm.EntryHeader}, &command)}).([]fsm.Result)[0], nil
}

func (n *loneNode) Barrier(context.Context) error { return nil }
func (n *loneNode) Ready() error                  { return nil }
func (n *loneNode) Serving() <-chan struct{}      { return nil }
func (n *loneNode) Summary() cluster.Status       { return cluster.Status{Ready: true} }

// testEtcd is Leasehold's own etcd port, which here stores any value under any key.
type testEtcd struct {
	*etcdClient
	t    *testing.T
	node *loneNode
}

// startEtcd also points etcdctl's variables to the new server.
func startEtcd(t *testing.T) testEtcd {
	node := &loneNode{Machine: fsm.New(fsm.Options{})}
	_, err := node.Propose(t.Context(), fsm.Command{Op: fsm.OpOpenSession, Node: "lone"})
	require.NoError(t, err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server, served := etcd.New(etcd.Config{Opaque: true}, node), make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	t.Cleanup(func() {
		server.Shutdown(t.Context())
		assert.NoError(t, <-served)
	})

	var flags etcdFlags
	flags.register(pflag.NewFlagSet("", pflag.ContinueOnError))
	flags.etcdctl.VisitAll(func(flag *pflag.Flag) { t.Setenv(etcdctlVariable(flag), "") })
	t.Setenv("ETCDCTL_ENDPOINTS", listener.Addr().String())
	client, err := openEtcd(&flags)
	require.NoError(t, err)
	t.Cleanup(func() { client.Close() })
	return testEtcd{client, t, node}
}

func (e testEtcd) create(key string, value []byte) {
	require.NoError(e.t, e.write(e.t.Context(), etcdChange{key: []byte(key), value: value}))
}

func (e testEtcd) createLease(name string) {
	e.create("/registry/leases/ns/"+name, storedValue(e.t, "v1", "Lease", name))
}

func (e testEtcd) values() map[string]string {
	values := map[string]string{}
	for o := range e.node.State().All() {
		values[o.Key.Name] = string(o.Data)
	}
	return values
}

func storedValue(t *testing.T, version, kind, name string) []byte {
	data, err := (&metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: name, UID: "uid"}}).Marshal()
	require.NoError(t, err)
	return media.AppendEnveloped(nil, "coordination.k8s.io/"+version, kind, data)
}

func TestFromEtcdKeepsVersionsAndRaisesTheRevision(t *testing.T) {
	e, file := startEtcd(t), filepath.Join(t.TempDir(), "backup")
	e.createLease("a")
	revision := e.node.State().Revision()
	e.create("/registry/pods/ns/a", []byte("pod"))
	program.MustRun(t, "snapshot", "from-etcd", file)

	_, state, err := backup.Read(file)
	require.NoError(t, err)
	require.Equal(t, 1, state.Len())
	assert.Equal(t, revision, state.Get(fsm.Key{Resource: "leases", Namespace: "ns", Name: "a"}).Revision)
	assert.Equal(t, revision+1+1e9, state.Revision())
}

func TestFromEtcdKeepsTheFormerBackupIfItFindsNoLeases(t *testing.T) {
	e, file := startEtcd(t), filepath.Join(t.TempDir(), "backup")
	e.createLease("a")
	e.create("/other/leasecandidates/ns/c", storedValue(t, "v1beta1", "LeaseCandidate", "c"))
	program.MustRun(t, "snapshot", "from-etcd", file)
	former := contentOf(t, file)
	for _, prefix := range []string{"/other", "/unused"} {
		_, err := program.Run(t, "snapshot", "from-etcd", file, "--etcd-prefix", prefix, "--force")
		assert.ErrorContains(t, err, "has no Leases under "+prefix+"/leases/")
		assert.Equal(t, former, contentOf(t, file))
	}
}

func TestPathsAndPrefixesArePrintedEscaped(t *testing.T) {
	startEtcd(t).createLease("a")
	file := filepath.Join(t.TempDir(), "a\u009b\n")
	assert.Contains(t, program.MustRun(t, "snapshot", "from-etcd", file), `a\u009b\n: 1 objects`)
	_, err := program.Run(t, "snapshot", "from-etcd", file, "--etcd-prefix", "/p\u009b")
	assert.ErrorContains(t, err, `/p\u009b/leases/`)
	said := program.MustRun(t, "snapshot", "restore", file, "--data-dir", file+"d", "--id", "n1", "--initial-cluster", "n1=h1:7543")
	assert.Contains(t, said, `a\u009b\nd`)
	assert.NotContains(t, said, "\u009b")
}

func TestEtcdPagesShowOneRevision(t *testing.T) {
	e := startEtcd(t)
	for i := range firstPage + 1 {
		e.createLease(fmt.Sprint("a", i))
	}
	seen := 0
	_, err := e.list(t.Context(), func(*mvccpb.KeyValue) error {
		if seen++; seen == 1 {
			e.createLease("late")
		}
		return nil
	})
	require.NoError(t, err)
	assert.Equal(t, firstPage+1, seen)
}

func TestFromEtcdNamesTheCauseAndSavesNothing(t *testing.T) {
	e, file := startEtcd(t), filepath.Join(t.TempDir(), "backup")
	e.create("/registry/leases/ns/a", []byte("k8s:enc:aescbc:v1:key:..."))
	for flag, want := range map[string]string{
		"--etcd-prefix=/registry":                        `"/registry/leases/ns/a": leases must not be encrypted`,
		"--endpoints=https://" + e.endpoints:             "handshake",
		"--endpoints=" + e.endpoints + ";" + e.endpoints: "separate multiple endpoints with commas",
		"--endpoints=":         "--endpoints is required",
		"--cert=a.crt":         "--cert and --key must be used together",
		"--cacert=missing.crt": "--cacert: open missing.crt",
		"--command-timeout=0":  "must be positive",
	} {
		_, err := program.Run(t, "snapshot", "from-etcd", file, flag)
		assert.ErrorContains(t, err, want, flag)
		assert.NoFileExists(t, file)
	}
}

func TestToEtcdWritesTheSameBytesAndPrunesOnlyIfAsked(t *testing.T) {
	from, file := startEtcd(t), filepath.Join(t.TempDir(), "backup")
	from.createLease("a")
	from.create("/registry/leasecandidates/ns/c", storedValue(t, "v1alpha1", "LeaseCandidate", "c"))
	program.MustRun(t, "snapshot", "from-etcd", file)

	to := startEtcd(t)
	to.create("/registry/leases/ns/a", []byte("stale"))
	to.create("/registry/pods/ns/a", []byte("pod"))
	to.createLease("gone")
	assert.Regexp(t, "wrote 2 .*\nkept 1 .*\n.*restart every client", program.MustRun(t, "snapshot", "to-etcd", file, "--lease-candidates"))
	assert.Regexp(t, "wrote 0 .*\ndeleted 1 ", program.MustRun(t, "snapshot", "to-etcd", file, "--prune"))
	want := from.values()
	want["/registry/pods/ns/a"] = "pod"
	assert.Equal(t, want, to.values())
}

func TestToEtcdLeavesNamespacesAndEventsOut(t *testing.T) {
	e := startEtcd(t)
	state := e.node.State().With(&fsm.Object{Key: fsm.Key{Resource: "namespaces", Name: "ns"}, Data: []byte("ns")})
	state = state.With(&fsm.Object{Key: fsm.Key{Resource: "events", Namespace: "ns", Name: "a"}, Data: []byte("event")})
	require.NoError(t, copyToEtcd(t.Context(), t.Output(), e.etcdClient, state, etcdScope{}))
	assert.Empty(t, e.values())
}

func TestToEtcdDoesNotPruneByABackupWithoutLeases(t *testing.T) {
	e, file := startEtcd(t), filepath.Join(t.TempDir(), "backup")
	_, err := backup.Save(file, func(w io.Writer) error {
		_, err := backup.WriteAt(w, fsm.New(fsm.Options{}).State(), 1000, backup.Manifest{Node: "n1"})
		return err
	})
	require.NoError(t, err)
	e.createLease("a")
	_, err = program.Run(t, "snapshot", "to-etcd", file, "--prune")
	assert.ErrorContains(t, err, "the backup has no Lease")
	assert.Len(t, e.values(), 1)
	program.MustRun(t, "snapshot", "to-etcd", file, "--prune", "--force")
	assert.Empty(t, e.values())
}

func TestToEtcdRefusesAPrefixThatNobodyUses(t *testing.T) {
	from, file := startEtcd(t), filepath.Join(t.TempDir(), "backup")
	from.createLease("a")
	program.MustRun(t, "snapshot", "from-etcd", file)
	empty := startEtcd(t)
	_, err := program.Run(t, "snapshot", "to-etcd", file)
	assert.ErrorContains(t, err, "this etcd is empty")
	assert.Empty(t, empty.values())
	program.MustRun(t, "snapshot", "to-etcd", file, "--force")
	assert.Len(t, empty.values(), 1)

	to := startEtcd(t)
	to.create("/tenant/one/namespaces/default", []byte("namespace"))
	for _, prefix := range []string{"/registry", "/tenant", "/"} {
		_, err := program.Run(t, "snapshot", "to-etcd", file, "--etcd-prefix", prefix)
		assert.ErrorContains(t, err, `such as "/tenant/one/namespaces/default". Check --endpoints, and set --etcd-prefix`)
	}
	assert.Len(t, to.values(), 1)
	program.MustRun(t, "snapshot", "to-etcd", file, "--etcd-prefix", "tenant/one/")
	assert.Contains(t, to.values(), "/tenant/one/leases/ns/a")
	program.MustRun(t, "snapshot", "to-etcd", file, "--force")
	assert.Contains(t, to.values(), "/registry/leases/ns/a")
}

func TestToEtcdLeavesLeaseCandidatesThatDidNotMove(t *testing.T) {
	const candidates = "/registry/leasecandidates/ns/"
	e, file := startEtcd(t), filepath.Join(t.TempDir(), "backup")
	e.createLease("a")
	e.create(candidates+"gone", storedValue(t, "v1beta1", "LeaseCandidate", "gone"))
	gone := e.node.State().Revision()
	program.MustRun(t, "snapshot", "from-etcd", file)
	saved := e.values()
	require.NoError(t, e.write(t.Context(), etcdChange{key: []byte(candidates + "gone"), revision: int64(gone)}))
	e.create(candidates+"new", storedValue(t, "v1beta1", "LeaseCandidate", "new"))
	live := e.values()

	assert.Contains(t, program.MustRun(t, "snapshot", "to-etcd", file, "--prune"), "skipped 2 LeaseCandidates")
	assert.Equal(t, live, e.values())
	program.MustRun(t, "snapshot", "to-etcd", file, "--prune", "--lease-candidates")
	assert.Equal(t, saved, e.values())
}

func TestToEtcdWritesLeaseCandidatesThatChangedInLeasehold(t *testing.T) {
	e, key := startEtcd(t), "/registry/leasecandidates/ns/a"
	o, err := e.keys.Decode([]byte(key), storedValue(t, "v1beta1", "LeaseCandidate", "a"))
	require.NoError(t, err)
	o.Revision = e.node.State().Revision() + 1e9
	require.NoError(t, copyToEtcd(t.Context(), t.Output(), e.etcdClient, e.node.State().With(o), etcdScope{}))
	assert.Contains(t, e.values(), key)
}

func TestToEtcdLeavesOutOnlyTheIdentitiesOfLeaseholdsNodes(t *testing.T) {
	e := startEtcd(t)
	state := e.node.State()
	for _, component := range []string{"leasehold", "kube-apiserver"} {
		meta := metav1.ObjectMeta{Labels: map[string]string{"apiserver.kubernetes.io/identity": component}}
		data, err := (&metav1.PartialObjectMetadata{ObjectMeta: meta}).Marshal()
		require.NoError(t, err)
		state = state.With(&fsm.Object{Key: fsm.Key{Resource: "leases", Namespace: "kube-system", Name: component}, Data: data})
	}
	require.NoError(t, copyToEtcd(t.Context(), t.Output(), e.etcdClient, state, etcdScope{}))
	assert.Equal(t, []string{"/registry/leases/kube-system/kube-apiserver"}, slices.Collect(maps.Keys(e.values())))
}

// kineForms refuses transactions as kine does: see isCreate, isUpdate and isDelete in its package server.
type kineForms struct{ pb.KVClient }

func (k kineForms) Txn(ctx context.Context, r *pb.TxnRequest, options ...grpc.CallOption) (*pb.TxnResponse, error) {
	if r.Compare[0].GetModRevision() != 0 && (len(r.Failure) != 1 || r.Failure[0].GetRequestRange() == nil) {
		return nil, errors.New("unsupported operations in txn request")
	}
	return k.KVClient.Txn(ctx, r, options...)
}

func TestUpdatesAndDeletesHaveTheFormsThatKineTakes(t *testing.T) {
	e := startEtcd(t)
	e.kv = kineForms{e.kv}
	e.createLease("a")
	for _, value := range [][]byte{[]byte("next"), nil} {
		assert.NoError(t, e.write(t.Context(), etcdChange{[]byte("/registry/leases/ns/a"), value, int64(e.node.State().Revision())}))
	}
}

func TestToEtcdStopsAtAnotherWriter(t *testing.T) {
	e := startEtcd(t)
	e.createLease("a")
	err := writeAll(t.Context(), e.etcdClient, []etcdChange{{key: []byte("/registry/leases/ns/a"), value: []byte("next")}})
	assert.ErrorContains(t, err, "another client changed /registry/leases/ns/a")
}
