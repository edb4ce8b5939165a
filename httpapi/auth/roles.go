package auth

import "context"

// Rights decides what users may do. The rights may change between two calls.
type Rights interface {
	// Allows reports whether user may act. Every request calls it.
	Allows(user *User, action *Action) bool

	// Review reports the same, with the right that allows the action, or the reason for the denial if one is known.
	Review(user *User, action *Action) (allowed bool, reason string)

	// Rules returns all that a user may do in a namespace, and on paths. The slices are shared: read only.
	Rules(user *User, namespace string) ([]ResourceRule, []PathRule)
}

// Delegating is Rights with a cluster that may allow more. The methods of Rights tell only of the node's own rules.
type Delegating interface {
	Rights

	// Ask returns the cluster's decision, and may wait some seconds for it. Errors: ErrUndecided.
	Ask(user *User, action *Action) (allowed bool, reason string, err error)
}

// Cancelable is Delegating whose wait can end with a request.
type Cancelable interface {
	Delegating

	// AskContext is Ask, and returns ErrUndecided when ctx ends.
	AskContext(ctx context.Context, user *User, action *Action) (allowed bool, reason string, err error)
}

// ResourceRule allows verbs on resources, PathRule on non-resource paths. They mean the same as in a ClusterRole of Kubernetes: "*"
// matches everything, and a path may end in it.
type (
	ResourceRule struct {
		Verbs, Groups, Resources []string
		Names                    []string // of the objects; empty means all
	}
	PathRule struct{ Verbs, Paths []string }
)
