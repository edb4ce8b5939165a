package httpapi

import (
	"errors"
	"net/http"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/namespace"
)

// addNamespaces registers the paths of namespaces.
func (s *server) addNamespaces(t *routes, kinds decide.NamespaceKinds) {
	const path = "/api/v1/namespaces"
	t.add(path+"/{name}", s.namespace(kinds.Whole))
	t.add(path, s.namespaces(kinds.Whole))
	t.add(path+"/{name}/status", s.namespacePart(kinds.Status, http.MethodGet, http.MethodPut, http.MethodPatch))
	t.add(path+"/{name}/finalize", s.namespacePart(kinds.Finalize, http.MethodPut))
	t.add("/api/v1/watch/namespaces/{name}", s.watchNamespacesOnly(kinds.Whole))
	t.add("/api/v1/watch/namespaces", s.watchNamespacesOnly(kinds.Whole))
}

// namespace serves the path of one namespace.
func (s *server) namespace(k *decide.Kind) endpoint {
	one := s.one(k)
	return func(t target, r *http.Request, vars map[string]string) target {
		t = one(t, r, vars)
		if r.Method == http.MethodDelete {
			t.answer = s.deleteNamespace
		}
		return t
	}
}

// deleteNamespace is delete for the namespaces that may be deleted.
func (s *server) deleteNamespace(q *request) (*response, error) {
	switch {
	case namespace.IsFounding(q.key.Name):
		return nil, apierrors.NewForbidden(q.kind.Resource, q.key.Name, errors.New("this namespace may not be deleted"))
	case s.config.Guest != nil && s.config.Guest():
		return nil, apierrors.NewForbidden(q.kind.Resource, q.key.Name,
			errors.New("the namespace belongs to the Kubernetes cluster that stores its Leases here (--etcd-listen): delete it through kube-apiserver"))
	}
	return s.delete(q)
}

// namespacePart serves the path of a subresource, which supports only the given methods.
func (s *server) namespacePart(k *decide.Kind, methods ...string) endpoint {
	one := s.one(k)
	return func(t target, r *http.Request, vars map[string]string) target {
		t = one(t, r, vars)
		t.subresource = k.Subresource
		if !slices.Contains(methods, r.Method) {
			return t.unsupported()
		}
		return t
	}
}

// namespaces serves the path of all namespaces.
func (s *server) namespaces(k *decide.Kind) endpoint {
	return func(t target, r *http.Request, _ map[string]string) target {
		t = t.about(k, nil)
		switch {
		case r.Method == http.MethodPost:
			return t.by("create", s.create)
		case r.Method != http.MethodGet:
			return t.unsupported()
		case wantsWatch(r.URL):
			return t.by("watch", s.watchNamespaces)
		}
		return t.by("list", s.listNamespaces)
	}
}

// watchNamespacesOnly serves the older watch paths, for one namespace or for all.
func (s *server) watchNamespacesOnly(k *decide.Kind) endpoint {
	return func(t target, r *http.Request, vars map[string]string) target {
		t = t.about(k, vars).by("watch", s.watchNamespaces)
		if r.Method != http.MethodGet {
			return t.unsupported()
		}
		return t
	}
}
