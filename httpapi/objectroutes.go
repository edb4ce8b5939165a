package httpapi

import (
	"net/http"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/leasehold/leasehold/httpapi/internal/decide"
)

// one serves the path of a single object.
func (s *server) one(k *decide.Kind) endpoint {
	return func(t target, r *http.Request, vars map[string]string) target {
		t = t.about(k, vars)
		switch r.Method {
		case http.MethodGet:
			t = t.by("get", s.get)
		case http.MethodPut:
			t = t.by("update", s.update)
		case http.MethodPatch:
			t = t.by("patch", s.patch)
		case http.MethodDelete:
			t = t.by("delete", s.delete)
		default:
			return t.unsupported()
		}
		if t.key.Namespace == "" {
			t.answer = func(*request) (*response, error) { return nil, badRequest("Namespace parameter required.") }
		} else if faults := content.IsPathSegmentName(t.key.Name); len(faults) > 0 {
			t.answer = func(q *request) (*response, error) {
				return nil, badRequest("Name parameter invalid: %q: %s", q.key.Name, strings.Join(faults, ";"))
			}
		}
		return t
	}
}

// some serves the path of a namespace's objects.
func (s *server) some(k *decide.Kind) endpoint {
	return func(t target, r *http.Request, vars map[string]string) target {
		t = t.about(k, vars)
		switch r.Method {
		case http.MethodGet:
			return s.listOrWatch(t, r)
		case http.MethodPost:
			return t.by("create", s.create)
		case http.MethodDelete:
			return t.by("deletecollection", s.deleteCollection)
		}
		return t.unsupported()
	}
}

// all serves the path of the objects in all namespaces.
func (s *server) all(k *decide.Kind) endpoint {
	return func(t target, r *http.Request, vars map[string]string) target {
		t = t.about(k, vars)
		if r.Method != http.MethodGet {
			return t.unsupported()
		}
		return s.listOrWatch(t, r)
	}
}

// watchOnly serves the older watch paths, for all objects, for a namespace's or for one. The query's watch parameter has no effect.
func (s *server) watchOnly(k *decide.Kind) endpoint {
	return func(t target, r *http.Request, vars map[string]string) target {
		t = t.about(k, vars).by("watch", s.watch)
		if r.Method != http.MethodGet {
			return t.unsupported()
		}
		return t
	}
}

func (s *server) listOrWatch(t target, r *http.Request) target {
	if wantsWatch(r.URL) {
		return t.by("watch", s.watch)
	}
	return t.by("list", s.list)
}
