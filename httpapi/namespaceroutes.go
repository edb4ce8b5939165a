package httpapi

import (
	"errors"
	"net/http"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/kinds/namespace"
)

func (s *server) addNamespaces(table *routes, kinds decide.NamespaceKinds) {
	const path = "/api/v1/namespaces"
	table.add(path+"/{name}", s.namespaceEndpoint(kinds.Whole))
	table.add(path, s.namespaceCollectionEndpoint(kinds.Whole))
	table.add(path+"/{name}/status", s.namespaceSubresourceEndpoint(kinds.Status, http.MethodGet, http.MethodPut, http.MethodPatch))
	table.add(path+"/{name}/finalize", s.namespaceSubresourceEndpoint(kinds.Finalize, http.MethodPut))
	table.add("/api/v1/watch/namespaces/{name}", s.legacyNamespaceWatchEndpoint(kinds.Whole))
	table.add("/api/v1/watch/namespaces", s.legacyNamespaceWatchEndpoint(kinds.Whole))
}

func (s *server) namespaceEndpoint(k *decide.Kind) endpoint {
	resolveObject := s.objectEndpoint(k)
	return func(info requestInfo, r *http.Request, vars map[string]string) requestInfo {
		info = resolveObject(info, r, vars)
		if r.Method == http.MethodDelete {
			info.handler = s.deleteNamespace
		}
		return info
	}
}

// deleteNamespace deletes a namespace, unless it is built in or belongs to a Kubernetes cluster that stores its Leases here.
func (s *server) deleteNamespace(q *request) (*response, error) {
	switch {
	case namespace.IsFounding(q.key.Name):
		return nil, apierrors.NewForbidden(q.kind.Resource, q.key.Name, errors.New("this namespace may not be deleted"))
	case s.config.Guest != nil && s.config.Guest():
		return nil, apierrors.NewForbidden(q.kind.Resource, q.key.Name,
			errors.New("the namespace belongs to the Kubernetes cluster that uses Leasehold as its Lease store: delete it through kube-apiserver"))
	}
	return s.delete(q)
}

// namespaceSubresourceEndpoint returns the endpoint for a subresource that supports only the given methods.
func (s *server) namespaceSubresourceEndpoint(k *decide.Kind, methods ...string) endpoint {
	resolveObject := s.objectEndpoint(k)
	return func(info requestInfo, r *http.Request, vars map[string]string) requestInfo {
		info = resolveObject(info, r, vars)
		info.subresource = k.Subresource
		if !slices.Contains(methods, r.Method) {
			return info.methodNotAllowed()
		}
		return info
	}
}

func (s *server) namespaceCollectionEndpoint(k *decide.Kind) endpoint {
	return func(info requestInfo, r *http.Request, _ map[string]string) requestInfo {
		info = info.withResource(k, nil)
		switch {
		case r.Method == http.MethodPost:
			return info.withVerb("create", s.create)
		case r.Method != http.MethodGet:
			return info.methodNotAllowed()
		case wantsWatch(r.URL):
			return info.withVerb("watch", s.watchNamespaces)
		}
		return info.withVerb("list", s.listNamespaces)
	}
}

// legacyNamespaceWatchEndpoint returns the endpoint for the deprecated /watch/ paths, for one namespace or for all.
func (s *server) legacyNamespaceWatchEndpoint(k *decide.Kind) endpoint {
	return func(info requestInfo, r *http.Request, vars map[string]string) requestInfo {
		info = info.withResource(k, vars).withVerb("watch", s.watchNamespaces)
		if r.Method != http.MethodGet {
			return info.methodNotAllowed()
		}
		return info
	}
}
