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

// routes maps a request to its endpoint. It calls mux.Router.Match instead of mux.Router.ServeHTTP, which would copy each request to store
// the path variables in its context.
type routes struct {
	router    *mux.Router
	endpoints map[string]endpoint
}

// newRoutes registers all paths. API paths may have a trailing slash. A double slash is not collapsed into one. Routing uses the
// percent-decoded path, as in kube-apiserver, so %2F separates segments like a slash.
func (s *server) newRoutes(documents discovery.Documents, kinds []*decide.Kind, namespaces decide.NamespaceKinds) *routes {
	table := &routes{router: mux.NewRouter().SkipClean(true), endpoints: make(map[string]endpoint)}

	for _, k := range kinds {
		root := "/apis/" + k.GroupVersion().String()
		if k.Group == "" {
			root = "/api/" + k.Version
		}
		collection := "/namespaces/{namespace}/" + k.Resource.Resource
		table.add(root+collection+"/{name}", s.objectEndpoint(k))
		table.add(root+collection, s.collectionEndpoint(k))
		table.add(root+"/"+k.Resource.Resource, s.allNamespacesEndpoint(k))
		// Generated clients send /namespaces//leases if the namespace is "", as list_namespaced_lease("") does in Python.
		table.add(root+"/namespaces//"+k.Resource.Resource, s.allNamespacesEndpoint(k))
		table.add(root+"/namespaces//"+k.Resource.Resource+"/{name}", s.objectEndpoint(k)) // responds with 400, because a single object needs a namespace

		// The deprecated /watch/ paths, which some hand-written clients still use.
		table.add(root+"/watch"+collection+"/{name}", s.legacyWatchEndpoint(k))
		table.add(root+"/watch"+collection, s.legacyWatchEndpoint(k))
		table.add(root+"/watch/"+k.Resource.Resource, s.legacyWatchEndpoint(k))
	}

	s.addNamespaces(table, namespaces)
	s.addReviews(table)

	s.addHealth(table)
	for path, extra := range s.config.Extra {
		table.addWithoutSlash(path, extra.endpoint)
	}
	table.addWithoutSlash("/metrics", s.metricsEndpoint)
	table.addWithoutSlash("/", s.indexEndpoint(documents))
	for path, document := range documents {
		if strings.HasPrefix(path, "/openapi/") {
			table.addWithoutSlash(path, discoveryEndpoint(document))
		} else {
			table.add(path, discoveryEndpoint(document))
		}
	}
	addUI(table)
	return table
}

func (table *routes) add(path string, e endpoint) {
	table.endpoints[path] = e
	table.router.Path(path + "{slash:/?}").Name(path)
}

// addWithoutSlash registers a path that must not have a trailing slash. It is for paths outside the API: health, metrics and OpenAPI.
func (table *routes) addWithoutSlash(path string, e endpoint) {
	table.endpoints[path] = e
	table.router.Path(path).Name(path)
}

func (table *routes) find(r *http.Request) requestInfo {
	info := requestInfo{verb: strings.ToLower(r.Method)}
	if match := new(mux.RouteMatch); table.router.Match(r, match) {
		info.supported = true
		info = table.endpoints[match.Route.GetName()](info, r, match.Vars)
	} else {
		info.handler = noSuchPath
		info.inferResource(r.URL.Path)
	}
	if !info.supported && info.key.Resource != "" {
		info.inferVerb(r)
	}
	info.isWrite = mutates(info.verb) && info.key.Resource != ""
	return info
}

// indexEndpoint returns the endpoint for /, which lists the non-resource paths or redirects a browser to the web UI.
func (s *server) indexEndpoint(documents discovery.Documents) endpoint {
	paths := []string{"/healthz", "/livez", "/metrics", "/readyz"}
	paths = slices.AppendSeq(paths, maps.Keys(documents))
	paths = slices.AppendSeq(paths, maps.Keys(s.config.Extra))
	slices.Sort(paths)
	return func(info requestInfo, r *http.Request, vars map[string]string) requestInfo {
		if fromBrowser(r) {
			return uiFileEndpoint(ui.Redirect())(info, r, vars)
		}
		info.handler = func(*request) (*response, error) {
			body, err := json.MarshalIndent(metav1.RootPaths{Paths: paths}, "", "  ")
			return &response{code: http.StatusOK, document: body, documentType: "application/json"}, err
		}
		return info
	}
}

// fromBrowser reports whether a request is a browser navigation. It checks for more than text/html, which Java's HttpURLConnection also accepts by default.
func fromBrowser(r *http.Request) bool {
	accept := strings.ReplaceAll(r.Header.Get("Accept"), " ", "")
	return r.Method == http.MethodGet && (accept == "text/html" || strings.HasPrefix(accept, "text/html,application/xhtml+xml"))
}

// discoveryEndpoint returns the endpoint for a discovery or OpenAPI document.
func discoveryEndpoint(document *discovery.Document) endpoint {
	return func(info requestInfo, r *http.Request, _ map[string]string) requestInfo {
		if !document.AnyMethod && r.Method != http.MethodGet {
			return info.methodNotAllowed()
		}
		info.handler = func(q *request) (*response, error) {
			documentToServe := document
			if q.authenticated != nil && q.authenticated.Forwarded {
				documentToServe = document.ForAggregator()
			}
			result, err := documentToServe.Answer(q.http)
			if err == nil && len(result.Body) > media.MaxPlain { // large enough to be gzipped, which costs CPU and memory
				err = q.reserveForResponse(int64(len(result.Body)))
			}
			return &response{code: result.Code, document: result.Body, documentType: result.ContentType, header: result.Header}, err
		}
		return info
	}
}
