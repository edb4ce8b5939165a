package media

import (
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Namespaces is the Codec of the kind Namespace. Namespaces are few and seldom change, so their JSON is left to the generic decoder
// and to encoding/json.
var Namespaces = newCodec(Codec{
	Kind: namespace.Kind,
	columns: []metav1.TableColumnDefinition{
		{Name: "Status", Type: "string", Description: "The status of the namespace"},
	},
	cells:         func(o object.Object) []string { return []string{string(o.(*corev1.Namespace).Status.Phase)} },
	appendSpec:    appendNamespaceSpec,
	scanSpec:      func(s *scanner, _ object.Object) { s.fail() },
	transcodeSpec: func(t *transcoder, _ []byte) { t.ok = false },
})

// appendNamespaceSpec writes the status too, which follows the spec.
func appendNamespaceSpec(dst []byte, o object.Object) []byte {
	n := o.(*corev1.Namespace)
	for i, part := range []any{n.Spec, n.Status} {
		text, err := json.Marshal(part)
		if err != nil {
			panic(err) // strings and times always have a JSON form
		}
		if i > 0 {
			dst = append(dst, `,"status":`...)
		}
		dst = append(dst, text...)
	}
	return dst
}
