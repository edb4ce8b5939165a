package httpapi

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

// authorize decides whether the user may make this request.
func (s *server) authorize(q *request) (reached, error) {
	if q.page {
		return allowed, nil
	}
	began := time.Now()
	err := auth.Authorise(s.rights(q), q.user, q.action())
	s.metrics.attempts.authorized(err, time.Since(began))
	if errors.Is(err, auth.ErrUnauthenticated) {
		return unknownSender, refused(err)
	}
	if err == nil && q.verb != "create" && q.writes {
		err = q.restrictNode(q.key.Name, q.key.Name)
	} else {
		err = refused(err)
	}
	if err != nil {
		return knownSender, q.tellRemedy(s.config.Rights, err)
	}
	return allowed, nil
}

const (
	rbacRemedy   = "grant other permissions with RBAC manifests in each node's --rbac-path (/etc/leasehold/rights with the package)"
	rightsRemedy = "`leasehold kubeconfig --user NAME --lock LEASE -n NAMESPACE` creates a client that may hold a Lease; " + rbacRemedy

	maxLocksNamed = 10
)

// tellRemedy adds a warning to the 403 for a user of a client certificate, which is what leasehold kubeconfig makes. The message
// itself stays kube-apiserver's. Users of a front proxy or of Kubernetes get their rights elsewhere. It returns err.
func (q *request) tellRemedy(rights auth.Rights, err error) error {
	if state := q.http.TLS; apierrors.IsForbidden(err) && q.user != nil && state != nil && len(state.PeerCertificates) > 0 &&
		state.PeerCertificates[0].Subject.CommonName == q.user.Name && !strings.HasPrefix(q.user.Name, "system:") {
		q.warn(remedyFor(rights, q.user))
	}
	return err
}

// remedyFor names the Leases of a user whose certificate was made for locks, and tells any other user how to get such a certificate.
func remedyFor(rights auth.Rights, user *auth.User) string {
	if !rbac.HasLock(user) {
		return rightsRemedy
	}
	var leases []string
	for _, group := range user.Groups {
		lock, isLock := strings.CutPrefix(group, rbac.LockGroupPrefix)
		namespace, name, _ := strings.Cut(lock, ":")
		hold := auth.Action{Verb: "update", Group: coordinationv1.GroupName, Resource: "leases", Namespace: namespace, Name: name}
		if isLock && rights.Allows(user, &hold) {
			leases = append(leases, strconv.Quote(namespace+"/"+name))
		}
	}
	if len(leases) == 0 {
		return "a Role named leasehold:lock:LEASE in the node's --rbac-path has revoked this certificate's permission to hold its Leases"
	}
	named := strings.Join(leases[:min(len(leases), maxLocksNamed)], ", ")
	if more := len(leases) - maxLocksNamed; more > 0 {
		named += " and " + strconv.Itoa(more) + " more"
	}
	return "this certificate allows reading, creating, updating and patching only these Leases: " + named + "; " + rbacRemedy
}

// authorizeCreate checks the separate right to create, for an update or an apply that found no object. The name is known here, so a right
// to create only that name is enough.
func (s *server) authorizeCreate(q *request) error {
	action := q.action()
	action.Verb = "create"
	return q.tellRemedy(s.config.Rights, refused(auth.Authorise(s.rights(q), q.user, action)))
}

// restrictLock checks the name of a new Lease for a user in the group of a lock, who may create no other by that right.
func (s *server) restrictLock(q *request, name string) error {
	if q.user == nil || q.key.Resource != "leases" || !rbac.HasLock(q.user) {
		return nil
	}
	action := q.action()
	action.Name = name
	return q.tellRemedy(s.config.Rights, refused(auth.Authorise(s.rights(q), q.user, action)))
}

// rights returns the rights for one request. They wait for a cluster only while the request can use the answer.
func (s *server) rights(q *request) auth.Rights {
	if cluster, ok := s.config.Rights.(auth.Cancelable); ok {
		return &requestRights{cluster, s, q}
	}
	return s.config.Rights
}

type requestRights struct {
	auth.Cancelable
	s *server
	q *request
}

// Ask implements auth.Delegating.
func (r *requestRights) Ask(user *auth.User, action *auth.Action) (allowed bool, reason string, err error) {
	ctx := r.q.context()
	if r.q.writes {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, r.s.deadline(r.q))
		defer cancel()
	}
	return r.AskContext(ctx, user, action)
}

// restrictNode returns an error if a node writes a Lease that is not its own, whatever roles it has. The name of a new object is known
// only when the body has been read. told is the name in the error.
func (q *request) restrictNode(name, told string) error {
	if q.user == nil || q.group != coordinationv1.GroupName || q.key.Resource != "leases" {
		return nil
	}
	fault := rbac.RestrictNode(q.user, q.key.Namespace, name)
	if fault == "" {
		return nil
	}
	return apierrors.NewForbidden(schema.GroupResource{Group: q.group, Resource: q.key.Resource}, told, errors.New(fault))
}

// action describes the request for authorization.
func (q *request) action() auth.Action {
	if q.key.Resource == "" {
		return auth.Action{Verb: q.verb, OnPath: true, Path: q.http.URL.Path}
	}
	return auth.Action{
		Verb: q.verb, Group: q.group, Resource: q.key.Resource, Subresource: q.subresource,
		Namespace: q.key.Namespace, Name: q.selectedName(),
	}
}

// refused turns an error of package auth into the error for the client.
func refused(err error) error {
	var (
		denied   *auth.Denied
		nameless *auth.Nameless
	)
	switch {
	case errors.As(err, &denied):
		return forbidden(denied)
	case errors.As(err, &nameless):
		return badRequest("%v", nameless)
	case errors.Is(err, auth.ErrUndecided):
		return err
	case err != nil:
		return errUnauthorized
	}
	return nil
}
