package viaetcd

import (
	"fmt"
	"strconv"

	"go.etcd.io/etcd/api/v3/mvccpb"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"
)

var (
	leaseType  = metav1.TypeMeta{APIVersion: "coordination.k8s.io/v1", Kind: "Lease"}
	statusType = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
	codec      = protobuf.NewSerializer(scheme.Scheme, scheme.Scheme)
)

// keyOf returns the key of a Lease. Without a name it is the prefix of a namespace, and without that of all Leases.
func keyOf(namespace, name string) string {
	if namespace == "" {
		return "/registry/leases/"
	}
	return "/registry/leases/" + namespace + "/" + name
}

// encode returns a Lease as kube-apiserver stores it.
func encode(lease coordinationv1.Lease) ([]byte, error) {
	lease.TypeMeta, lease.ResourceVersion = leaseType, ""
	return runtime.Encode(codec, &lease)
}

// decode returns the Lease in a pair, or nil for nil. A bad value becomes a 400, which the checkers never accept.
func decode(pair *mvccpb.KeyValue) (*coordinationv1.Lease, error) {
	if pair == nil {
		return nil, nil
	}
	lease := &coordinationv1.Lease{}
	if err := runtime.DecodeInto(codec, pair.Value, lease); err != nil {
		return nil, apierrors.NewBadRequest(fmt.Sprintf("failed to decode the value of %s: %v", pair.Key, err))
	}
	lease.TypeMeta, lease.ResourceVersion = leaseType, text(pair.ModRevision)
	return lease, nil
}

func text(revision int64) string { return strconv.FormatInt(revision, 10) }

// number returns the revision of a resourceVersion, 0 for none.
func number(resourceVersion string) int64 {
	revision, _ := strconv.ParseInt(resourceVersion, 10, 64)
	return revision
}
