package httpapi

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/gorilla/mux"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/discovery"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/ui"
)

// routes finds the endpoint of a request. It only calls the router's Match, because the router's ServeHTTP would copy the request to
// store the variables in a context.
type routes struct {
	router    *mux.Router
	endpoints map[string]endpoint
}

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

func (t *routes) add(path string, e endpoint) {
	t.endpoints[path] = e
	t.router.Path(path + "{slash:/?}").Name(path)
}

// addExactly adds a path that does not accept a slash at the end: health, metrics and OpenAPI are not part of the API.
func (t *routes) addExactly(path string, e endpoint) {
	t.endpoints[path] = e
	t.router.Path(path).Name(path)
}

// find returns what the path and the method of a request ask for.
func (t *routes) find(r *http.Request) target {
	found := target{verb: strings.ToLower(r.Method)}
	if match := new(mux.RouteMatch); t.router.Match(r, match) {
		found.known = true
		found = t.endpoints[match.Route.GetName()](found, r, match.Vars)
	} else {
		found.answer = noSuchPath
		found.infer(r.URL.Path)
	}
	if !found.known && found.key.Resource != "" {
		found.inferVerb(r)
	}
	found.writes = mutates(found.verb) && found.key.Resource != ""
	return found
}

// index answers / with the paths that do not belong to a resource, and sends browsers to the page.
func (s *server) index(documents discovery.Documents) endpoint {
	paths := []string{"/healthz", "/livez", "/metrics", "/readyz"}
	paths = slices.AppendSeq(paths, maps.Keys(documents))
	paths = slices.AppendSeq(paths, maps.Keys(s.config.Extra))
	slices.Sort(paths)
	return func(t target, r *http.Request, vars map[string]string) target {
		if fromBrowser(r) {
			return pageFile(ui.Redirect())(t, r, vars)
		}
		t.answer = func(*request) (*response, error) {
			body, err := json.MarshalIndent(metav1.RootPaths{Paths: paths}, "", "  ")
			return &response{code: http.StatusOK, document: body, documentType: "application/json"}, err
		}
		return t
	}
}

// fromBrowser reports whether a request opens a page. To accept text/html is not enough: Java's HttpURLConnection does so by default.
func fromBrowser(r *http.Request) bool {
	accept := strings.ReplaceAll(r.Header.Get("Accept"), " ", "")
	return r.Method == http.MethodGet && (accept == "text/html" || strings.HasPrefix(accept, "text/html,application/xhtml+xml"))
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
