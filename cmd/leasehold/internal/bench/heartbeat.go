package bench

import (
	"fmt"
	"time"

	coordination "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// appendHeartbeat appends a node's Lease as kube-apiserver stores it for a kubelet, with owner and managed fields.
func appendHeartbeat(dst []byte, namespace string, i int, renewed time.Time) []byte {
	const owner = "5f0c1c9e-7b1d-4c58-9a53-0d6f1e2b3a47"
	const fields = `{"f:metadata":{"f:ownerReferences":{".":{},"k:{\"uid\":\"` + owner + `\"}":{}}},` +
		`"f:spec":{"f:holderIdentity":{},"f:leaseDurationSeconds":{},"f:renewTime":{}}}`
	name, seconds := leaseName(i), int32(40)
	return appendLease(dst, &coordination.Lease{
		ObjectMeta: metav1.ObjectMeta{
			Name: name, Namespace: namespace, UID: types.UID(fmt.Sprintf("8d3e6a10-42c7-4f9b-b1e5-%012x", i)),
			CreationTimestamp: metav1.Unix(1767225600, 0),
			OwnerReferences:   []metav1.OwnerReference{{APIVersion: "v1", Kind: "Node", Name: name, UID: owner}},
			ManagedFields: []metav1.ManagedFieldsEntry{{
				Manager: "kubelet", Operation: metav1.ManagedFieldsOperationUpdate, APIVersion: "coordination.k8s.io/v1",
				Time: &metav1.Time{Time: renewed}, FieldsType: "FieldsV1", FieldsV1: metav1.NewFieldsV1(fields),
			}},
		},
		Spec: coordination.LeaseSpec{HolderIdentity: &name, LeaseDurationSeconds: &seconds, RenewTime: &metav1.MicroTime{Time: renewed}},
	})
}
