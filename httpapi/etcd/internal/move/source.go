package move

import (
	"context"
	"fmt"
	"regexp"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

// crashingEtcd matches the releases of etcd that the transactions of a migration can crash: see etcd's issues 14110 and 14891.
var crashingEtcd = regexp.MustCompile(`^3\.5\.[0-6]\b`)

func (r *round) checkVersion(ctx context.Context) error {
	version, err := r.Etcd.Version(ctx)
	if status.Code(err) == codes.PermissionDenied { // only releases after 3.5.6 can require the role root for this call
		return nil
	}
	if err == nil && crashingEtcd.MatchString(version) {
		return refuse("a migration can crash the main etcd, because it has version %q. Upgrade all its members to 3.5.7 or later", version)
	}
	return err
}

// checkSource returns nil if the Kubernetes cluster stores its Leases in the etcd that the nodes use. That may be an etcd for Leases
// alone. The main etcd of such a cluster may have old Leases, so only a renewal is proof.
func (r *round) checkSource(ctx context.Context) error {
	if r.Force {
		return nil
	}
	used, err := r.count(ctx, r.Etcd.Prefix("namespaces")+"kube-system", "") // every kube-apiserver creates it
	if err != nil {
		return err
	}
	namespaces, leases, err := r.contents(ctx)
	switch {
	case err != nil:
		return err
	case namespaces+leases == 0:
		return r.wrongEtcd()
	case used == 0 && namespaces > 0: // no kube-apiserver has started yet, here or with a shard
		return nil
	}
	window := min(r.Quiet, renewal+2*time.Second)
	renewed, err := r.awaitRenewal(ctx, window)
	switch {
	case err != nil || renewed:
		return err
	case r.waited() == 0:
		return wait("waiting for a Lease to be renewed in the etcd at --move-etcd-endpoints, to confirm that Kubernetes stores its Leases there")
	}
	return refuse("no Lease was renewed in the etcd at --move-etcd-endpoints for %s, so Kubernetes probably stores its Leases elsewhere. "+
		"If kube-apiserver's --etcd-servers-overrides names a separate etcd for Leases, set --move-etcd-endpoints to that etcd. "+
		"If the etcd is correct, but no kube-apiserver can renew Leases now, add --force", window)
}

// awaitRenewal reports whether a Lease is written in etcd within a time.
func (r *round) awaitRenewal(ctx context.Context, within time.Duration) (bool, error) {
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	prefix := r.Etcd.Prefix(mainetcd.Leases)
	stream, err := r.Etcd.WatchOne(watching, &pb.WatchCreateRequest{
		Key: []byte(prefix), RangeEnd: []byte(mainetcd.End(prefix)), Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NODELETE},
	})
	if err != nil {
		return false, err
	}
	timeout := time.AfterFunc(within, cancel)
	for {
		response, err := stream.Recv()
		if err != nil || len(response.Events) > 0 {
			if inTime := timeout.Stop(); err != nil && !inTime {
				return false, nil
			}
			return err == nil, err
		}
	}
}

// checkPrefix refuses an etcd that no Kubernetes cluster uses with this prefix. It reads no value.
func (r *round) checkPrefix(ctx context.Context) error {
	namespaces, leases, err := r.contents(ctx)
	if err == nil && namespaces+leases == 0 {
		return r.wrongEtcd()
	}
	return err
}

func (r *round) wrongEtcd() error {
	return Refusal(fmt.Sprintf("the etcd at --move-etcd-endpoints has no key under %s or %s. It is therefore not the cluster's main etcd, and not a separate etcd that stores its Leases; "+
		"check --move-etcd-endpoints and --etcd-prefix", r.Etcd.Prefix("namespaces"), r.Etcd.Prefix(mainetcd.Leases)))
}

func (r *round) contents(ctx context.Context) (namespaces, leases int64, err error) {
	prefix := r.Etcd.Prefix("namespaces")
	if namespaces, err = r.count(ctx, prefix, mainetcd.End(prefix)); err != nil {
		return 0, 0, err
	}
	prefix = r.Etcd.Prefix(mainetcd.Leases)
	leases, err = r.count(ctx, prefix, mainetcd.End(prefix))
	return namespaces, leases, err
}

func (r *round) count(ctx context.Context, key, end string) (int64, error) {
	read, err := r.Etcd.Range(ctx, &pb.RangeRequest{Key: []byte(key), RangeEnd: []byte(end), CountOnly: true})
	return read.GetCount(), err
}
