package controllers

import (
	"iter"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Contents yields the namespaced objects of all kinds in a namespace of state, each with its resource. The Writer's methods accept these
// objects. An object is nil if its stored bytes cannot be decoded.
func (w *Writer) Contents(state *fsm.State, namespace string) iter.Seq2[schema.GroupResource, object.Object] {
	return func(yield func(schema.GroupResource, object.Object) bool) {
		for _, k := range w.kinds {
			if k.Global || k.View {
				continue
			}
			for version := range state.Scan(k.Resource.Resource, namespace, "") {
				o, err := k.Open(version)
				if err != nil {
					o = nil
				}
				if !yield(k.Resource, o) {
					return
				}
			}
		}
	}
}
