package httpapi

import (
	"net/http"
	"strings"

	"github.com/gorilla/mux"

	"github.com/leasehold/leasehold/httpapi/discovery"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
)

// newRoutes registers all paths. API paths may end with a slash. A double slash is accepted only where it is registered. Paths are
// matched unescaped, so %2F counts as a slash.
func (s *server) newRoutes(documents discovery.Documents, kinds []*decide.Kind, namespaces decide.NamespaceKinds) *routes {
	t := &routes{router: mux.NewRouter().SkipClean(true), endpoints: make(map[string]endpoint)}

	for _, k := range kinds {
		root := "/apis/" + k.GroupVersion().String()
		if k.Group == "" {
			root = "/api/" + k.Version
		}
		some := "/namespaces/{namespace}/" + k.Resource.Resource
		t.add(root+some+"/{name}", s.one(k))
		t.add(root+some, s.some(k))
		t.add(root+"/"+k.Resource.Resource, s.all(k))
		// Clients that build the path above leave the segment empty if no namespace is given: list_namespaced_lease("") in Python.
		t.add(root+"/namespaces//"+k.Resource.Resource, s.all(k))
		t.add(root+"/namespaces//"+k.Resource.Resource+"/{name}", s.one(k)) // answers 400

		// The older paths for watches, which some hand-written clients still use.
		t.add(root+"/watch"+some+"/{name}", s.watchOnly(k))
		t.add(root+"/watch"+some, s.watchOnly(k))
		t.add(root+"/watch/"+k.Resource.Resource, s.watchOnly(k))
	}

	t.lease = t.endpoints[leasePrefix+"{namespace}/leases/{name}"]

	s.addNamespaces(t, namespaces)
	s.addReviews(t)

	s.addHealth(t)
	for path, extra := range s.config.Extra {
		t.addExactly(path, extra.endpoint)
	}
	t.addExactly("/metrics", s.scrape)
	t.addExactly("/", s.index(documents))
	for path, document := range documents {
		if strings.HasPrefix(path, "/openapi/") {
			t.addExactly(path, discover(document))
		} else {
			t.add(path, discover(document))
		}
	}
	addPage(t)
	return t
}

// discover serves the path of a discovery document.
func discover(document *discovery.Document) endpoint {
	return func(t target, r *http.Request, _ map[string]string) target {
		if !document.AnyMethod && r.Method != http.MethodGet {
			return t.unsupported()
		}
		t.answer = func(q *request) (*response, error) {
			shown := document
			if q.proven != nil && q.proven.Forwarded {
				shown = document.ForAggregator()
			}
			answer, err := shown.Answer(q.http)
			if err == nil && len(answer.Body) > media.MaxPlain { // it may be compressed
				err = q.affordAnswer(int64(len(answer.Body)))
			}
			return &response{code: answer.Code, document: answer.Body, documentType: answer.ContentType, header: answer.Header}, err
		}
		return t
	}
}
