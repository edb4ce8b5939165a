package media

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1alpha2 "k8s.io/api/coordination/v1alpha2"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"

	"github.com/leasehold/leasehold/httpapi/internal/fill"
	"github.com/leasehold/leasehold/httpapi/kinds/event"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// eachVariant runs a subtest for the object with every field set, and for each of its variants.
func eachVariant[T any](t *testing.T, name string, test func(*testing.T, object.Object)) {
	run := func(variant string, o any) bool {
		return t.Run(name+"/"+variant, func(t *testing.T) { test(t, o.(object.Object)) })
	}
	if !run("full", fill.Full[T]()) {
		return // the variants would repeat the failure
	}
	for variant, o := range fill.Variants[T]() {
		run(variant, o)
	}
}

// If this fails after an upgrade of Kubernetes, add the new field to the append, scan and transcode functions of its struct.
func TestEveryFieldIsEncodedScannedAndTranscoded(t *testing.T) {
	byHand := func(codec *Codec) func(*testing.T, object.Object) {
		return func(t *testing.T, o object.Object) {
			encodesAsEver(t, codec, o)

			body, err := generic(codec, o)
			require.NoError(t, err)
			assert.True(t, sameAnswer(t, codec, body), "the scanner gave up")

			o.SetResourceVersion("")
			data, err := o.Marshal()
			require.NoError(t, err)
			o.SetResourceVersion("7")
			want, err := generic(codec, o)
			require.NoError(t, err)
			from := Stored{Codec: codec, Data: data, Version: 7}
			got, ok := from.transcode()
			require.True(t, ok, "the transcoder gave up")
			assert.Equal(t, string(want), string(got.JSON()))

			assert.Equal(t, o.GetDeletionTimestamp() != nil, from.Deleted())
			protobuf, err := Accepted{Codec: codec, Encoding: Protobuf}.AppendProtobuf(nil, from)
			require.NoError(t, err)
			assert.Equal(t, envelope(t, codec.GroupVersionKind, o), protobuf)
		}
	}
	eachVariant[coordinationv1.Lease](t, "Lease", byHand(Leases))
	eachVariant[coordinationv1beta1.LeaseCandidate](t, "v1beta1", byHand(beta))
	eachVariant[coordinationv1beta1.LeaseCandidate](t, "v1alpha2", byHand(alpha))
}

func TestEveryFieldOfNamespacesAndEventsIsEncoded(t *testing.T) {
	core, view := event.Kinds()
	encodesAsEver(t, Namespaces, fill.Full[corev1.Namespace]())
	encodesAsEver(t, Events(core), fill.Full[corev1.Event]())
	encodesAsEver(t, Events(view), fill.Full[eventsv1.Event]())
}

func TestEveryFieldOfAnEventIsConverted(t *testing.T) {
	_, view := event.Kinds()
	assert.Equal(t, fill.Full[eventsv1.Event](), view.FromTwin(event.Stored(fill.Full[eventsv1.Event]())))
	assert.Equal(t, fill.Full[corev1.Event](), event.Stored(view.FromTwin(fill.Full[corev1.Event]())))
}

// One Go type stands for all versions of a kind, so they must agree on every field's JSON name and protobuf number.
func TestVersionsOfAKindHaveTheSameFields(t *testing.T) {
	for used, other := range map[object.Object]object.Object{
		fill.Full[coordinationv1.Lease]():               fill.Full[coordinationv1beta1.Lease](),
		fill.Full[coordinationv1beta1.LeaseCandidate](): fill.Full[coordinationv1alpha2.LeaseCandidate](),
	} {
		for _, encode := range []func(object.Object) ([]byte, error){
			object.Object.Marshal,
			func(o object.Object) ([]byte, error) { return json.Marshal(o) },
		} {
			want, err := encode(other)
			require.NoError(t, err)
			got, err := encode(used)
			require.NoError(t, err)
			assert.Equal(t, string(want), string(got), "%T", other)
		}
	}
}
