package auth

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrUnauthenticated means that a request without credentials needs an authenticated user: 401.
var ErrUnauthenticated = errors.New("no credentials")

// ErrUndecided means that only a cluster could allow a request, and it gave no answer: 503.
var ErrUndecided = errors.New("failed to query the Kubernetes cluster that authorizes this request; see the node's log for the cause")

// Action is what a user wants to do with a resource, or with a non-resource path.
type Action struct {
	Verb string // get, list, watch, create, ...; of a path the method in lower case

	OnPath bool
	Path   string

	Group       string // "" is the core group
	Resource    string
	Subresource string
	Namespace   string // "" is all of them, or none
	Name        string // "" is any
}

// Denied means that a user lacks the right to an action: 403.
type Denied struct {
	Action Action // the denied action, which may be only a part of the request
	user   string
	reason string // the possible reason, "" if none is known
}

// sanitised escapes HTML in text of a client that a response repeats.
var sanitised = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;")

// Error describes the denied action in kube-apiserver's words.
func (d *Denied) Error() string {
	if d.reason == "" {
		return sanitised.Replace(d.action())
	}
	return sanitised.Replace(d.action()) + ": " + d.reason
}

func (d *Denied) action() string {
	a := &d.Action
	if a.OnPath {
		return fmt.Sprintf("User %q cannot %s path %q", d.user, a.Verb, a.Path)
	}
	where := "at the cluster scope"
	if a.Namespace != "" {
		where = fmt.Sprintf("in the namespace %q", a.Namespace)
	}
	return fmt.Sprintf("User %q cannot %s resource %q in API group %q %s", d.user, a.Verb, a.resource(), a.Group, where)
}

// resource returns the resource as rules name it: with a slash and the subresource, if there is one.
func (a *Action) resource() string {
	if a.Subresource == "" {
		return a.Resource
	}
	return a.Resource + "/" + a.Subresource
}

// Authorise returns nil if user may act. A nil user means a request without credentials where the Authenticator rejects anonymous
// requests. Such a request may read the health and the version, since supervisors and load balancers have no credentials. Errors:
// ErrUnauthenticated, ErrUndecided, *Denied.
func Authorise(rights Rights, user *User, action Action) error {
	if user == nil {
		if action.OnPath && (action.Verb == "get" || action.Verb == "head") && slices.Contains(public, action.Path) {
			return nil
		}
		return ErrUnauthenticated
	}
	if rights.Allows(user, &action) {
		return nil
	}
	allowed, reason, err := Review(rights, user, &action)
	if allowed || err != nil {
		return err
	}
	return &Denied{action, user.Name, reason}
}

// Review is Rights.Review, and asks the cluster of Delegating rights about what their own rules do not allow. Errors: ErrUndecided.
func Review(rights Rights, user *User, action *Action) (allowed bool, reason string, err error) {
	allowed, reason = rights.Review(user, action)
	if cluster, ok := rights.(Delegating); ok && !allowed {
		return cluster.Ask(user, action)
	}
	return allowed, reason, nil
}

// public has the paths that need no credentials.
var public = []string{"/healthz", "/livez", "/readyz", "/version", "/version/"}
