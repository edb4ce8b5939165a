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
func (s *server) authorize(q *request) (authzResult, error) {
	if q.isUIFile {
		return authzAllowed, nil
	}
	start := time.Now()
	err := auth.Authorise(s.authorizerFor(q), q.user, q.action())
	s.metrics.auth.observeAuthorization(err, time.Since(start))
	if errors.Is(err, auth.ErrUnauthenticated) {
		return authzUndecided, toClientError(err)
	}
	if err == nil && q.verb != "create" && q.isWrite {
		err = q.checkNodeRestriction(q.key.Name, q.key.Name)
	} else {
		err = toClientError(err)
	}
	if err != nil {
		return authzForbidden, q.addPermissionsHint(s.config.Rights, err)
	}
	return authzAllowed, nil
}

const (
	rbacHint        = "to grant other permissions, add RBAC manifests to --rbac-path on every node (the deb and rpm packages use /etc/leasehold/rights)"
	permissionsHint = "to create credentials that may hold a Lease, run `leasehold kubeconfig --user NAME --lock LEASE -n NAMESPACE`; " + rbacHint

	maxLeasesInHint = 10
)

// addPermissionsHint returns err unchanged. If err is a 403, it adds a Warning header that explains how to get permissions. The hint applies only to
// users that Leasehold's own tools manage: those who have a client certificate, and whose name does not start with "system:".
func (q *request) addPermissionsHint(authorizer auth.Rights, err error) error {
	if state := q.http.TLS; apierrors.IsForbidden(err) && q.user != nil && state != nil && len(state.PeerCertificates) > 0 &&
		state.PeerCertificates[0].Subject.CommonName == q.user.Name && !strings.HasPrefix(q.user.Name, "system:") {
		q.warn(permissionsHintFor(authorizer, q.user))
	}
	return err
}

// permissionsHintFor returns the hint for a 403. For a certificate from "leasehold kubeconfig --lock", the hint lists the Leases that it may use.
func permissionsHintFor(authorizer auth.Rights, user *auth.User) string {
	if !rbac.HasLock(user) {
		return permissionsHint
	}
	var leases []string
	for _, group := range user.Groups {
		lock, isLock := strings.CutPrefix(group, rbac.LockGroupPrefix)
		namespace, name, _ := strings.Cut(lock, ":")
		update := auth.Action{Verb: "update", Group: coordinationv1.GroupName, Resource: "leases", Namespace: namespace, Name: name}
		if isLock && authorizer.Allows(user, &update) {
			leases = append(leases, strconv.Quote(namespace+"/"+name))
		}
	}
	if len(leases) == 0 {
		return "this certificate is from `leasehold kubeconfig --lock`, but a Role has revoked its Lease permissions: see the Role leasehold:lock:LEASE in the node's --rbac-path"
	}
	names := strings.Join(leases[:min(len(leases), maxLeasesInHint)], ", ")
	if more := len(leases) - maxLeasesInHint; more > 0 {
		names += " and " + strconv.Itoa(more) + " more"
	}
	return "this certificate allows reading, creating, updating and patching only these Leases: " + names + "; " + rbacHint
}

// authorizeCreate checks the create permission for an update or apply of an object that does not exist. Unlike a POST, such a request has the object's
// name in its path, so an RBAC rule that is restricted to that name is sufficient.
func (s *server) authorizeCreate(q *request) error {
	action := q.action()
	action.Verb = "create"
	return q.addPermissionsHint(s.config.Rights, toClientError(auth.Authorise(s.authorizerFor(q), q.user, action)))
}

// authorizeLeaseName authorizes a create again once the Lease's name is known from the body. It applies to users that were set up with
// "leasehold kubeconfig --lock", who may create only specific Leases.
func (s *server) authorizeLeaseName(q *request, name string) error {
	if q.user == nil || q.key.Resource != "leases" || !rbac.HasLock(q.user) {
		return nil
	}
	action := q.action()
	action.Name = name
	return q.addPermissionsHint(s.config.Rights, toClientError(auth.Authorise(s.authorizerFor(q), q.user, action)))
}

// authorizerFor returns the authorizer for one request. Calls to a remote authorizer are canceled with the request, or at a write's deadline.
func (s *server) authorizerFor(q *request) auth.Rights {
	if cancelable, ok := s.config.Rights.(auth.Cancelable); ok {
		return &requestAuthorizer{cancelable, s, q}
	}
	return s.config.Rights
}

type requestAuthorizer struct {
	auth.Cancelable
	s *server
	q *request
}

// Ask implements auth.Delegating.
func (r *requestAuthorizer) Ask(user *auth.User, action *auth.Action) (allowed bool, reason string, err error) {
	ctx := r.q.context()
	if r.q.isWrite {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, r.s.deadline(r.q))
		defer cancel()
	}
	return r.AskContext(ctx, user, action)
}

// checkNodeRestriction returns an error if the user is a kubelet and the named Lease is not its own, whatever roles the kubelet has. For a create it
// must be called after decoding the body, which contains the name.
func (q *request) checkNodeRestriction(name, nameInError string) error {
	if q.user == nil || q.group != coordinationv1.GroupName || q.key.Resource != "leases" {
		return nil
	}
	violation := rbac.RestrictNode(q.user, q.key.Namespace, name)
	if violation == "" {
		return nil
	}
	return apierrors.NewForbidden(schema.GroupResource{Group: q.group, Resource: q.key.Resource}, nameInError, errors.New(violation))
}

func (q *request) action() auth.Action {
	if q.key.Resource == "" {
		return auth.Action{Verb: q.verb, OnPath: true, Path: q.http.URL.Path}
	}
	return auth.Action{
		Verb: q.verb, Group: q.group, Resource: q.key.Resource, Subresource: q.subresource,
		Namespace: q.key.Namespace, Name: q.selectedName(),
	}
}

// toClientError converts an error from package auth into the error that the client gets.
func toClientError(err error) error {
	var (
		denied          *auth.Denied
		missingUserName *auth.Nameless
	)
	switch {
	case errors.As(err, &denied):
		return forbidden(denied)
	case errors.As(err, &missingUserName):
		return badRequest("%v", missingUserName)
	case errors.Is(err, auth.ErrUndecided):
		return err
	case err != nil:
		return errUnauthorized
	}
	return nil
}
