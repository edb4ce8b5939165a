package etcd

import (
	"bytes"
	"fmt"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/object"
)

// envelope converts between kube-apiserver's values and stored objects. A value is "k8s\x00" and a runtime.Unknown with
// the kind and the object in protobuf. The store keeps that object byte for byte, unknown fields included, because
// kube-apiserver recognizes an update without a change by comparing bytes.
type envelope struct {
	kind       object.Kind
	apiVersion string // of all answers; the versions of a kind have the same protobuf form
}

func newEnvelope(kind object.Kind) *envelope {
	return &envelope{kind: kind, apiVersion: kind.GroupVersion().String()}
}

// open returns the object in a value. It refuses a value that the HTTP API could not serve under key.
func (e *envelope) open(key fsm.Key, value []byte) (*fsm.Object, error) {
	if bytes.HasPrefix(value, []byte("k8s:enc:")) {
		return nil, fmt.Errorf("%s must not be encrypted: give them the provider identity", key.Resource)
	}
	inner, isProtobuf := bytes.CutPrefix(value, []byte("k8s\x00"))
	if !isProtobuf {
		return nil, fmt.Errorf("%s must be stored as protobuf, not as JSON or YAML: start kube-apiserver with --storage-media-type=%s", key.Resource, runtime.ContentTypeProtobuf)
	}
	var unknown runtime.Unknown
	if err := unknown.Unmarshal(inner); err != nil {
		return nil, fmt.Errorf("value of %s: %w", key, err)
	}
	if sent := unknown.GroupVersionKind().GroupKind(); sent != e.kind.GroupKind() {
		return nil, fmt.Errorf("value of %s is a %.100q, not a %s", key, sent, e.kind.Kind)
	}
	o := e.kind.New()
	if err := bound.Protobuf(unknown.Raw, o); err != nil {
		return nil, fmt.Errorf("value of %s: %w", key, err)
	}
	if err := o.Unmarshal(unknown.Raw); err != nil {
		return nil, fmt.Errorf("value of %s: %w", key, err)
	}
	switch {
	case o.GetNamespace() != key.Namespace || o.GetName() != key.Name:
		return nil, fmt.Errorf("value of %s has the name %.400q", key, o.GetNamespace()+"/"+o.GetName())
	case o.GetUID() == "":
		return nil, fmt.Errorf("value of %s has no uid", key)
	}
	return &fsm.Object{Key: key, UID: string(o.GetUID()), Data: unknown.Raw}, nil
}

func (e *envelope) append(dst, data []byte) []byte {
	return media.AppendEnveloped(dst, e.apiVersion, e.kind.Kind, data)
}
