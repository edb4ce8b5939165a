package namespace

import (
	"github.com/google/uuid"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Implied returns the Namespace that clients see where none was created, but the namespace is a founding one or has objects in it.
// It is the same on every node and at all times: its uid is derived from its name, and it has no creationTimestamp, since none is
// known.
func Implied(name string) *corev1.Namespace {
	n := &corev1.Namespace{
		ObjectMeta: metav1.ObjectMeta{Name: name, UID: impliedUID(name)},
		Spec:       corev1.NamespaceSpec{Finalizers: []corev1.FinalizerName{corev1.FinalizerKubernetes}},
	}
	setDefaults(n)
	return n
}

// impliedUID returns a name-based UUID (RFC 9562, version 5). Tools identify objects by uid, and many fail without one.
func impliedUID(name string) types.UID {
	return types.UID(uuid.NewSHA1(uuid.NameSpaceURL, []byte("/api/v1/namespaces/"+name)).String())
}
