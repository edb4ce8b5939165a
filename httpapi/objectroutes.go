package httpapi

import (
	"net/http"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/leasehold/leasehold/httpapi/internal/decide"
)

func (s *server) objectEndpoint(k *decide.Kind) endpoint {
	return func(info requestInfo, r *http.Request, vars map[string]string) requestInfo {
		info = info.withResource(k, vars)
		switch r.Method {
		case http.MethodGet:
			info = info.withVerb("get", s.get)
		case http.MethodPut:
			info = info.withVerb("update", s.update)
		case http.MethodPatch:
			info = info.withVerb("patch", s.patch)
		case http.MethodDelete:
			info = info.withVerb("delete", s.delete)
		default:
			return info.methodNotAllowed()
		}
		if info.key.Namespace == "" {
			info.handler = func(*request) (*response, error) { return nil, badRequest("Namespace parameter required.") }
		} else if errs := content.IsPathSegmentName(info.key.Name); len(errs) > 0 {
			info.handler = func(q *request) (*response, error) {
				return nil, badRequest("Name parameter invalid: %q: %s", q.key.Name, strings.Join(errs, ";"))
			}
		}
		return info
	}
}

// collectionEndpoint returns the endpoint for the objects in one namespace.
func (s *server) collectionEndpoint(k *decide.Kind) endpoint {
	return func(info requestInfo, r *http.Request, vars map[string]string) requestInfo {
		info = info.withResource(k, vars)
		switch r.Method {
		case http.MethodGet:
			return s.listOrWatch(info, r)
		case http.MethodPost:
			return info.withVerb("create", s.create)
		case http.MethodDelete:
			return info.withVerb("deletecollection", s.deleteCollection)
		}
		return info.methodNotAllowed()
	}
}

func (s *server) allNamespacesEndpoint(k *decide.Kind) endpoint {
	return func(info requestInfo, r *http.Request, vars map[string]string) requestInfo {
		info = info.withResource(k, vars)
		if r.Method != http.MethodGet {
			return info.methodNotAllowed()
		}
		return s.listOrWatch(info, r)
	}
}

// legacyWatchEndpoint returns the endpoint for the deprecated /watch/ paths. They ignore the watch query parameter.
func (s *server) legacyWatchEndpoint(k *decide.Kind) endpoint {
	return func(info requestInfo, r *http.Request, vars map[string]string) requestInfo {
		info = info.withResource(k, vars).withVerb("watch", s.watch)
		if r.Method != http.MethodGet {
			return info.methodNotAllowed()
		}
		return info
	}
}

func (s *server) listOrWatch(info requestInfo, r *http.Request) requestInfo {
	if wantsWatch(r.URL) {
		return info.withVerb("watch", s.watch)
	}
	return info.withVerb("list", s.list)
}
