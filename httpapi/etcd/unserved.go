package etcd

import (
	"cmp"
	"path"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const useKubectl = "change Leases with kubectl, through kube-apiserver or Leasehold's API"

// instead tells users of etcdctl what to do in place of a call, by its method or else its service.
var instead = map[string]string{
	"Put":           useKubectl,
	"DeleteRange":   useKubectl,
	"MemberList":    "run `leasehold cluster members`. If you used etcdctl's --cluster flag, list all nodes in --endpoints instead",
	"MemberAdd":     "run `leasehold cluster add`",
	"MemberRemove":  "run `leasehold cluster remove`",
	"MemberPromote": "run `leasehold cluster promote`",
	"MemberUpdate":  "restart the node with `leasehold serve --peer-advertise NEW-ADDRESS`",
	"MoveLeader":    "run `leasehold cluster transfer-leader`",
	"Snapshot":      "run `leasehold snapshot save`",
	"Hash":          "run `leasehold status`, which checks that the nodes have the same data",
	"HashKV":        "run `leasehold status`, which checks that the nodes have the same data",
	"Defragment":    "Leasehold needs no defragmentation; `leasehold status` shows its size",
	"Downgrade":     "run `leasehold snapshot save`, then use the earlier release to run `leasehold snapshot restore`",

	"/etcdserverpb.Auth":  "clients are authenticated by their certificates; see `leasehold serve --etcd-client-names`",
	"/etcdserverpb.Lease": "etcd leases, locks and elections are unrelated to Kubernetes Leases; to list Kubernetes Leases, run `leasehold leases`",
}

// registerUnserved adds the services of which no call is served, so that explainUnserved sees their calls. A handler for unknown services
// would let clients choose the labels of metrics.
func registerUnserved(server *grpc.Server) {
	pb.RegisterClusterServer(server, pb.UnimplementedClusterServer{})
	pb.RegisterAuthServer(server, pb.UnimplementedAuthServer{})
	pb.RegisterLeaseServer(server, pb.UnimplementedLeaseServer{})
}

// explainUnserved replaces gRPC's error for a method without a handler. It returns any other error unchanged.
func explainUnserved(fullMethod string, err error) error {
	if status.Code(err) != codes.Unimplemented || !strings.HasSuffix(status.Convert(err).Message(), " not implemented") {
		return err
	}
	service, method := path.Dir(fullMethod), path.Base(fullMethod)
	return status.Errorf(codes.Unimplemented, "this is Leasehold, which does not serve etcd's %s: %s", method,
		cmp.Or(instead[method], instead[service], "see `leasehold --help`"))
}
