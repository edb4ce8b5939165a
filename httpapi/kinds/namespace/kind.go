package namespace

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// Resource is the resource of Namespaces in paths, rights and the store's keys.
const Resource = "namespaces"

// Founding are the namespaces that every cluster has from its start, in order. They cannot be created or deleted.
var Founding = []string{"default", "kube-node-lease", "kube-public", "kube-system"}

// IsFounding tells whether name is one of Founding.
func IsFounding(name string) bool { return slices.Contains(Founding, name) }

// Kind is the kind Namespace.
var Kind = object.Kind{
	GroupVersionKind: corev1.SchemeGroupVersion.WithKind("Namespace"),
	New:              func() object.Object { return &corev1.Namespace{} },
	Default:          func(o object.Object) { setDefaults(o.(*corev1.Namespace)) },
	Versions:         []string{"v1"},
}

// Key returns the key of a Namespace in the store. The key's namespace is the Namespace's own name, so that releases which store no
// Namespaces take it for an object in that namespace, and show the namespace to watches.
func Key(name string) fsm.Key { return fsm.Key{Resource: Resource, Namespace: name, Name: name} }

// setDefaults sets the label and the phase that every Namespace has, after any write.
func setDefaults(n *corev1.Namespace) {
	if n.Name != "" {
		if n.Labels == nil {
			n.Labels = make(map[string]string)
		}
		n.Labels[corev1.LabelMetadataName] = n.Name
	}
	if n.Status.Phase == "" {
		n.Status.Phase = corev1.NamespaceActive
	}
}
