package bench

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const (
	// ownPrefix keeps the keys out of sight of a kube-apiserver that uses the same etcd. It is as long as registryPrefix.
	ownPrefix      = "/lh-bench"
	registryPrefix = "/registry"
	// fillWorkers create and remove the keys.
	fillWorkers = 256
)

var errConflict = errors.New("transaction conflict: the key's revision has changed")

// etcdLoad is the workload of the modes etcd-renew and etcd-list. Its Leases have a random namespace and stay until close, so it can
// run several times.
type etcdLoad struct {
	spec        Spec
	server      Etcd
	connections []*grpc.ClientConn
	namespace   string
	directory   string  // begins every key and ends with a slash; empty until the first write
	revisions   []int64 // of each Lease; written by the worker that has it
	scratch     []scratch
}

func newEtcdLoad(server Etcd, spec Spec) (*etcdLoad, error) {
	connections, err := server.dial(cmp.Or(spec.Connections, len(server.Endpoints)))
	if err != nil {
		return nil, err
	}
	if spec.Mode == "etcd-renew" {
		spec.Leases = max(spec.Leases, spec.Workers)
	}
	return &etcdLoad{
		spec: spec, server: server, connections: connections, namespace: "bench-" + strings.ToLower(rand.Text()[:10]),
		revisions: make([]int64, spec.Leases), scratch: make([]scratch, max(1, spec.Workers)),
	}, nil
}

func (e *etcdLoad) client(i int) pb.KVClient {
	return pb.NewKVClient(e.connections[i%len(e.connections)])
}

// reach returns an error unless every connection answers a read.
func (e *etcdLoad) reach(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for i := range e.connections {
		if _, err := e.client(i).Range(ctx, &pb.RangeRequest{Key: []byte(ownPrefix)}); err != nil {
			return fmt.Errorf("failed to read from %s: %w", e.server.Endpoints[i%len(e.server.Endpoints)], err)
		}
	}
	return nil
}

func (e *etcdLoad) prepare(ctx context.Context) (err error) {
	if e.directory != "" {
		return nil
	}
	if err := e.reach(ctx); err != nil {
		return err
	}
	for _, prefix := range []string{ownPrefix, e.server.Prefix} {
		e.directory = path.Join("/", prefix, "leases", e.namespace) + "/"
		if err = e.put(ctx, 0, &e.scratch[0], time.Now()); status.Code(err) != codes.InvalidArgument {
			break
		}
	}
	if err != nil {
		return err
	}
	return forEach(ctx, e.spec.Leases-1, fillWorkers, func(i int, s *scratch) error { return e.put(ctx, i+1, s, time.Now()) })
}

func (e *etcdLoad) operate(ctx context.Context, worker int, intended time.Time) error {
	s := &e.scratch[worker]
	if e.spec.Mode == "etcd-list" {
		s.turn++
		return e.list(ctx, e.client(worker+s.turn))
	}
	return e.put(ctx, s.next(worker, e.spec), s, intended)
}

func (e *etcdLoad) finish(context.Context) (*histogram, error) { return nil, nil }

// put creates or renews the i-th Lease.
func (e *etcdLoad) put(ctx context.Context, i int, s *scratch, now time.Time) (err error) {
	key := []byte(e.directory + leaseName(i))
	s.body = appendHeartbeat(s.body[:0], e.namespace, i, now)
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: key, Value: s.body}}}
	e.revisions[i], err = transact(ctx, e.client(i), key, e.revisions[i], put)
	return err
}

// all returns the range of the load's keys.
func (e *etcdLoad) all() *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte(e.directory), RangeEnd: []byte(strings.TrimSuffix(e.directory, "/") + "0")}
}

func (e *etcdLoad) list(ctx context.Context, client pb.KVClient) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	stream, err := client.RangeStream(ctx, e.all())
	listed := 0
	for err == nil {
		var chunk *pb.RangeStreamResponse
		chunk, err = stream.Recv()
		listed += len(chunk.GetRangeResponse().GetKvs())
	}
	if err != io.EOF {
		return err
	}
	if listed != e.spec.Leases {
		return fmt.Errorf("the list returned %d Leases, expected %d", listed, e.spec.Leases)
	}
	return nil
}

// close removes the keys, even if ctx has ended, and closes the connections.
func (e *etcdLoad) close(ctx context.Context) (err error) {
	for more := e.directory != ""; more && err == nil; {
		more, err = e.removePage(context.WithoutCancel(ctx))
	}
	for _, connection := range e.connections {
		connection.Close()
	}
	if err != nil {
		return fmt.Errorf("failed to delete the keys under %s: %w", e.directory, err)
	}
	return nil
}

// removePage removes some of the keys and reports whether it found any. One deletion of all would stall the other clients of an etcd.
func (e *etcdLoad) removePage(ctx context.Context) (found bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	request := e.all()
	request.Limit, request.KeysOnly = 5000, true
	page, err := e.client(0).Range(ctx, request)
	if err != nil || len(page.Kvs) == 0 {
		return false, err
	}
	_, err = e.client(0).DeleteRange(ctx, &pb.DeleteRangeRequest{Key: request.Key, RangeEnd: slices.Concat(page.Kvs[len(page.Kvs)-1].Key, []byte{0})})
	if status.Code(err) != codes.Unimplemented {
		return true, err
	}
	// Leasehold deletes only by kube-apiserver's transaction.
	return true, forEach(ctx, len(page.Kvs), fillWorkers, func(i int, _ *scratch) error {
		kv := page.Kvs[i]
		remove := &pb.RequestOp{Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: kv.Key}}}
		if _, err := transact(ctx, e.client(i), kv.Key, kv.ModRevision, remove); !errors.Is(err, errConflict) {
			return err
		}
		return nil // the next page has the key if it still exists
	})
}

// transact sends kube-apiserver's transaction: if the key has the revision, do an operation, else get the key. It returns the revision
// to expect next, also with an error. It ignores the end of ctx, because an abandoned write could arrive after the removal of the keys.
func transact(ctx context.Context, client pb.KVClient, key []byte, revision int64, then *pb.RequestOp) (int64, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), callTimeout)
	defer cancel()
	response, err := client.Txn(ctx, &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: revision}}},
		Success: []*pb.RequestOp{then},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key}}}},
	})
	if err != nil {
		return revision, err
	}
	if response.Succeeded {
		return response.GetHeader().GetRevision(), nil
	}
	for _, got := range response.Responses {
		if kvs := got.GetResponseRange().GetKvs(); len(kvs) > 0 {
			return kvs[0].ModRevision, errConflict
		}
	}
	return 0, errConflict
}
