package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/cmd/internal/printable"
	"github.com/leasehold/leasehold/cmd/internal/staticpod"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// The first page of a list has firstPage keys. etcd counts all remaining keys for each page, so the pages of a long list
// grow until there are about maxPages: that keeps the time linear.
const (
	firstPage = 1000
	maxPages  = 20
)

// etcdClient reads and writes kube-apiserver's Leases and LeaseCandidates in an etcd.
type etcdClient struct {
	io.Closer
	// kv fails with the cause if no endpoint can be used. The calls of clientv3 would wait, and report only their deadline.
	kv        pb.KVClient
	main      *etcd.Main // for the gate and the seal
	keys      etcd.Keyspace
	prefix    string // kube-apiserver's, with a slash at each end
	endpoints string
	timeout   time.Duration
}

func openEtcd(f *etcdFlags, warnings io.Writer) (*etcdClient, error) {
	if err := f.readEnvironment(); err != nil {
		return nil, err
	}
	pod, problem := staticpod.Find()
	if problem != nil && (!f.hasEndpoints() || f.cacert+f.cert+f.key == "" || !f.all.Changed("etcd-prefix")) {
		fmt.Fprintf(warnings, "leasehold: warning: %s\nThe etcd connection settings could not be read from Leasehold's static Pod. Check --endpoints, --cacert, --cert, --key and --etcd-prefix.\n", printable.Line(problem.Error()))
	}
	f.usePod(pod)
	if err := f.validate(); err != nil {
		return nil, err
	}
	secure, err := f.tlsConfig()
	if err != nil {
		return nil, f.filesFrom.Explain(err)
	}
	client, err := clientv3.New(clientv3.Config{Endpoints: f.endpoints, TLS: secure, Logger: zap.NewNop()})
	if err != nil {
		return nil, fmt.Errorf("--endpoints: %w", err)
	}
	return &etcdClient{
		Closer: client, kv: pb.NewKVClient(client.ActiveConnection()), main: etcd.NewMain(client.ActiveConnection(), client.ActiveConnection(), f.prefix),
		keys: etcd.NewKeyspace(f.prefix), prefix: strings.TrimSuffix(path.Join("/", cmp.Or(f.prefix, etcd.DefaultPrefix)), "/") + "/",
		endpoints: strings.Join(f.endpoints, ","), timeout: f.timeout,
	}, nil
}

// list visits the keys of all resources at one revision, which it returns.
func (c *etcdClient) list(ctx context.Context, visit func(*mvccpb.KeyValue) error) (int64, error) {
	request := &pb.RangeRequest{Limit: firstPage}
	for _, prefix := range c.keys.Prefixes() {
		request.Key, request.RangeEnd = []byte(prefix), []byte(clientv3.GetPrefixRangeEnd(prefix))
		for more := true; more; {
			page, err := c.page(ctx, request)
			if err != nil {
				return 0, err
			}
			if request.Revision == 0 {
				request.Revision = page.Header.GetRevision()
			}
			for _, kv := range page.Kvs {
				if err := visit(kv); err != nil {
					return 0, err
				}
			}
			if more = page.More && len(page.Kvs) > 0; more {
				request.Key = fmt.Appendf(nil, "%s\x00", page.Kvs[len(page.Kvs)-1].Key)
				request.Limit = max(request.Limit, page.Count/maxPages)
			}
		}
	}
	return request.Revision, nil
}

// sample returns a key below a prefix, or nil. It passes over the key that kine keeps for itself.
func (c *etcdClient) sample(ctx context.Context, prefix string) ([]byte, error) {
	page, err := c.page(ctx, &pb.RangeRequest{Key: []byte(prefix), RangeEnd: []byte(clientv3.GetPrefixRangeEnd(prefix)), Limit: 2})
	for _, kv := range page.GetKvs() {
		if string(kv.Key) != "/registry/health" {
			return kv.Key, nil
		}
	}
	return nil, err
}

func (c *etcdClient) page(ctx context.Context, request *pb.RangeRequest) (*pb.RangeResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	page, err := c.kv.Range(ctx, request, grpc.MaxCallRecvMsgSize(math.MaxInt32))
	if err != nil {
		return nil, c.explain(err)
	}
	return page, nil
}

// etcdChange is a write of one key.
type etcdChange struct {
	key, value []byte // a nil value deletes the key
	revision   int64  // that the key must have; 0 if it must not exist
}

// write makes a change in a transaction of its own, because kube-apiserver's watches need a revision for each object.
func (c *etcdClient) write(ctx context.Context, change etcdChange) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	then := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: change.key, Value: change.value}}}
	if change.value == nil {
		then.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: change.key}}
	}
	unchanged := &pb.Compare{Key: change.key, Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: change.revision}}
	request := &pb.TxnRequest{Compare: []*pb.Compare{unchanged}, Success: []*pb.RequestOp{then}}
	if change.revision != 0 { // kine takes only the forms of kube-apiserver, whose updates and deletes read the key if they fail
		request.Failure = []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: change.key}}}}
	}
	response, err := c.kv.Txn(ctx, request)
	if err != nil {
		return c.explain(err)
	}
	if !response.Succeeded {
		return fmt.Errorf("another client changed %s during the copy: stop the kube-apiservers that store Leases in this etcd", change.key)
	}
	return nil
}

func (c *etcdClient) explain(err error) error {
	answer := status.Convert(err)
	text := "etcd at " + c.endpoints + ": " + answer.Message()
	if answer.Code() == codes.Unavailable || answer.Code() == codes.DeadlineExceeded {
		text += " (check that etcd is running, and check --endpoints, --cacert, --cert and --key)"
	}
	return errors.New(text)
}
