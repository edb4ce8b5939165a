package etcd

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/internal/storedas"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
)

// envelope converts between kube-apiserver's values and stored objects. A value is "k8s\x00" and a runtime.Unknown with
// the kind and the object in protobuf. The store keeps that object byte for byte, unknown fields included, because
// kube-apiserver recognizes an update without a change by comparing bytes. Package storedas keeps the version.
type envelope struct {
	kind       object.Kind
	apiVersion string // of the objects that are stored without one
}

func newEnvelope(kind object.Kind) *envelope {
	return &envelope{kind: kind, apiVersion: kind.GroupVersion().String()}
}

// open returns the object in a value. It refuses a value that the HTTP API could not serve under key, or that append would not return.
func (e *envelope) open(key fsm.Key, value []byte) (*fsm.Object, error) {
	if bytes.HasPrefix(value, []byte("k8s:enc:")) {
		return nil, fmt.Errorf("%s must not be encrypted: use the identity provider for this resource in kube-apiserver's --encryption-provider-config", key.Resource)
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
		return nil, fmt.Errorf("value of %s contains an object with a different name, %.400q", key, o.GetNamespace()+"/"+o.GetName())
	case o.GetUID() == "":
		return nil, fmt.Errorf("value of %s has no uid", key)
	case !storedas.Allows(unknown.Raw):
		return nil, fmt.Errorf("value of %s is malformed, or has the reserved protobuf field %d", key, storedas.Field)
	}
	data := unknown.Raw
	if unknown.APIVersion != e.apiVersion {
		data = storedas.Add(data, unknown.GroupVersionKind().Version)
	}
	if !bytes.Equal(e.append(make([]byte, 0, len(value)), data), value) {
		return nil, fmt.Errorf("value of %s cannot be stored unchanged: its protobuf envelope (runtime.Unknown) must contain only apiVersion, kind and the raw object", key)
	}
	return &fsm.Object{Key: key, UID: string(o.GetUID()), Data: data}, nil
}

func (e *envelope) append(dst, data []byte) []byte {
	apiVersion := e.apiVersion
	data, version := storedas.Cut(data)
	if version != "" {
		apiVersion = e.kind.Group + "/" + version
	}
	return media.AppendEnveloped(dst, apiVersion, e.kind.Kind, data)
}

// leveler is a Node with feature levels. *cluster.Node states the contract.
type leveler interface {
	RaiseLevel(ctx context.Context, level uint64) error
}

var _ leveler = (*cluster.Node)(nil)

// prepareFor returns once every member can store an object. Earlier releases would show its version as a field, and drop it in an update.
func prepareFor(ctx context.Context, node Node, data []byte) error {
	_, version := storedas.Cut(data)
	levels, ok := node.(leveler)
	if version == "" || !ok {
		return nil
	}
	err := levels.RaiseLevel(ctx, fsm.LevelMove)
	if errors.Is(err, cluster.ErrRefused) {
		return status.Errorf(codes.FailedPrecondition, "cannot store API version %.40q until all Leasehold members are upgraded and running: %v", version, err)
	}
	return err
}
