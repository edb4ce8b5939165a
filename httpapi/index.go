package httpapi

import (
	"encoding/json"
	"maps"
	"net/http"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/discovery"
	"github.com/leasehold/leasehold/httpapi/ui"
)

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
