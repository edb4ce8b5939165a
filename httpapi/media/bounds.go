package media

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/leasehold/leasehold/httpapi/internal/bound"
)

// errNotJSON means that a body is beyond a limit, but that the generic decoder rejects its syntax before it decodes anything.
var errNotJSON = errors.New("not JSON")

// bodyFits returns an error if a body is too costly to decode. A body in protobuf may name any kind of known; the default is expected.
func bodyFits(body []byte, encoding Encoding, known *runtime.Scheme, expected *schema.GroupVersionKind) (err error) {
	switch encoding {
	case JSON:
		if err = bound.JSON(body); err != nil && !json.Valid(body) {
			return errNotJSON
		}
	case YAML:
		err = bound.YAML(body)
	case CBOR:
		err = bound.CBOR(body)
	case Protobuf:
		err = protobufFits(body, known, expected)
	}
	if err != nil && !errors.Is(err, bound.ErrExceeded) {
		return &BodyError{Message: err.Error()}
	}
	return err
}

// protobufFits chooses the Go type as the decoder does, and leaves a faulty envelope or an unknown kind to it.
func protobufFits(body []byte, known *runtime.Scheme, expected *schema.GroupVersionKind) error {
	inner, enveloped := bytes.CutPrefix(body, []byte("k8s\x00"))
	if !enveloped || bound.IsSmall(body) {
		return nil
	}
	var envelope runtime.Unknown
	if envelope.Unmarshal(inner) != nil {
		return nil
	}
	kind := envelope.GroupVersionKind()
	kind.Kind = cmp.Or(kind.Kind, expected.Kind)
	if kind.Version == "" {
		kind.Group, kind.Version = expected.Group, expected.Version
	}
	into, err := known.New(kind)
	if err != nil {
		return nil
	}
	return bound.Protobuf(envelope.Raw, into)
}
