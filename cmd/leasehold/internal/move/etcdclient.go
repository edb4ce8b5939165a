package move

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"path"
	"strings"
	"time"

	"github.com/spf13/pflag"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/cmd/internal/certfile"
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

func openEtcd(f *etcdFlags) (*etcdClient, error) {
	if err := f.readEnvironment(); err != nil {
		return nil, err
	}
	pod, problem := staticpod.Find()
	if problem != nil && (!f.hasEndpoints() || !f.all.Changed("etcd-prefix")) { // a default could be another cluster's
		return nil, fmt.Errorf("%w\nThe etcd connection settings could not be read from Leasehold's static Pod. "+
			"Pass --endpoints and --etcd-prefix, and for TLS also --cacert, --cert and --key", problem)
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
	conn := client.ActiveConnection()
	return &etcdClient{
		Closer: client, kv: pb.NewKVClient(etcd.SkipLearners(conn)), main: etcd.NewMain(conn, conn, f.prefix),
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

// etcdFlagsExample ends an example with the flags for kubeadm's etcd.
const etcdFlagsExample = `    --endpoints https://127.0.0.1:2379 \
    --cacert /etc/kubernetes/pki/etcd/ca.crt \
    --cert /etc/kubernetes/pki/apiserver-etcd-client.crt \
    --key /etc/kubernetes/pki/apiserver-etcd-client.key`

// etcdFlags say how to reach an etcd, and where kube-apiserver keeps its objects there.
type etcdFlags struct {
	endpoints         []string
	cacert, cert, key string
	timeout           time.Duration
	prefix            string
	all, etcdctl      *pflag.FlagSet   // the command's flags, and those that etcdctl has too
	filesFrom         *staticpod.Local // nil unless cacert, cert and key are the static Pod's
}

func (f *etcdFlags) register(flags *pflag.FlagSet) {
	f.all, f.etcdctl = flags, pflag.NewFlagSet("etcdctl", pflag.ContinueOnError)
	f.etcdctl.StringSliceVar(&f.endpoints, "endpoints", []string{"127.0.0.1:2379"}, "etcd endpoints, as URLs or host:port")
	f.etcdctl.StringVar(&f.cacert, "cacert", "", "CA file that verifies etcd's serving certificates")
	f.etcdctl.StringVar(&f.cert, "cert", "", "client certificate file for etcd")
	f.etcdctl.StringVar(&f.key, "key", "", "private key file for --cert")
	f.etcdctl.DurationVar(&f.timeout, "command-timeout", 30*time.Second, "timeout for each etcd request")
	f.etcdctl.VisitAll(func(flag *pflag.Flag) { flag.Usage += "; can also be set with $" + etcdctlVariable(flag) })
	flags.AddFlagSet(f.etcdctl)
	flags.StringVar(&f.prefix, "etcd-prefix", etcd.DefaultPrefix, "kube-apiserver's --etcd-prefix")
}

// readEnvironment fills the flags that were not given from etcdctl's variables.
func (f *etcdFlags) readEnvironment() error {
	var faults []error
	f.etcdctl.VisitAll(func(flag *pflag.Flag) {
		if value := os.Getenv(etcdctlVariable(flag)); value != "" && !flag.Changed {
			if err := flag.Value.Set(value); err != nil {
				faults = append(faults, fmt.Errorf("%s: %w", etcdctlVariable(flag), err))
			}
		}
	})
	return errors.Join(faults...)
}

// usePod fills what neither a flag nor a variable has set from the static Pod's settings. pod may be nil.
func (f *etcdFlags) usePod(pod *staticpod.Local) {
	if pod == nil {
		return
	}
	if !f.hasEndpoints() && len(pod.EtcdEndpoints) > 0 {
		f.endpoints = pod.EtcdEndpoints
	}
	if f.cacert+f.cert+f.key == "" {
		f.cacert, f.cert, f.key, f.filesFrom = pod.CA, pod.Cert, pod.Key, pod
	}
	if !f.all.Changed("etcd-prefix") {
		f.prefix = cmp.Or(pod.EtcdPrefix, f.prefix)
	}
}

func (f *etcdFlags) hasEndpoints() bool {
	endpoints := f.etcdctl.Lookup("endpoints")
	return endpoints.Changed || os.Getenv(etcdctlVariable(endpoints)) != ""
}

func (f *etcdFlags) validate() error {
	switch {
	case len(f.endpoints) == 0:
		return errors.New("--endpoints is required")
	case (f.cert == "") != (f.key == ""):
		return errors.New("--cert and --key must be used together")
	case f.timeout <= 0:
		return fmt.Errorf("--command-timeout: must be positive, not %s", f.timeout)
	}
	for _, endpoint := range f.endpoints {
		if strings.HasPrefix(endpoint, "unix:") || strings.HasPrefix(endpoint, "unixs:") {
			continue
		}
		if _, _, err := net.SplitHostPort(strings.TrimPrefix(strings.TrimPrefix(endpoint, "https://"), "http://")); err != nil {
			return fmt.Errorf("--endpoints: %q is not [https://]host:port; separate multiple endpoints with commas", endpoint)
		}
	}
	return nil
}

// tlsConfig returns nil if no file is named. The scheme of the endpoints then decides, as in etcdctl.
func (f *etcdFlags) tlsConfig() (*tls.Config, error) {
	if f.cacert == "" && f.cert == "" {
		return nil, nil
	}
	config := &tls.Config{}
	if f.cacert != "" {
		roots, err := certfile.ReadAuthorities(f.cacert)
		if err != nil {
			return nil, fmt.Errorf("--cacert: %w", err)
		}
		config.RootCAs = roots.Pool()
	}
	if f.cert != "" {
		pair, _, err := certfile.ReadPair(f.cert, f.key)
		if err != nil {
			return nil, fmt.Errorf("--cert and --key: %w", err)
		}
		config.Certificates = []tls.Certificate{*pair}
	}
	return config, nil
}

func etcdctlVariable(flag *pflag.Flag) string {
	return "ETCDCTL_" + strings.ToUpper(strings.ReplaceAll(flag.Name, "-", "_"))
}
