package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/httpapi/internal/decide"
)

// endpoint resolves a request for one route: it returns info with the resource, verb and handler filled in. vars are the path variables.
type endpoint func(info requestInfo, r *http.Request, vars map[string]string) requestInfo

func (info requestInfo) withResource(k *decide.Kind, vars map[string]string) requestInfo {
	info.kind, info.group, info.version = k, k.Group, k.Version
	info.key = k.Key(vars["namespace"], vars["name"])
	return info
}

func (info requestInfo) withVerb(name string, handler verbHandler) requestInfo {
	info.verb, info.handler = name, handler
	return info
}

func (info requestInfo) methodNotAllowed() requestInfo {
	info.supported, info.handler = false, noSuchMethod
	return info
}

// onlyMethod returns the endpoint for a non-resource path that accepts a single method.
func onlyMethod(method string, handler verbHandler) endpoint {
	return func(info requestInfo, r *http.Request, _ map[string]string) requestInfo {
		if r.Method != method {
			return info.methodNotAllowed()
		}
		info.handler = handler
		return info
	}
}

// healthEndpoint returns the endpoint for a health check path. It accepts any HTTP method, but the user needs permission for the path. Health checks
// are exempt from the concurrency limits, because failing them under load would make an overload worse.
func healthEndpoint(handler verbHandler) endpoint {
	return func(info requestInfo, _ *http.Request, _ map[string]string) requestInfo {
		info.isHealthCheck, info.handler = true, handler
		return info
	}
}

func noSuchMethod(*request) (*response, error) { return nil, errNoSuchMethod }

// noSuchPath responds with 404: as a Status for paths under a served API group or the RBAC group, and as plain text otherwise.
func noSuchPath(q *request) (*response, error) {
	path := q.http.URL.Path
	if slices.ContainsFunc(servedGroupPrefixes, func(prefix string) bool { return strings.HasPrefix(path, prefix) }) {
		return nil, errNoSuchPath
	}
	if strings.HasPrefix(path, "/apis/rbac.authorization.k8s.io/v1/") {
		return nil, errNoRBACAPI
	}
	resp := textResponse(http.StatusNotFound, "404 page not found\n")
	resp.header = http.Header{"X-Content-Type-Options": {"nosniff"}}
	return resp, nil
}

var servedGroupPrefixes = []string{"/api/", "/apis/authentication.k8s.io/", "/apis/authorization.k8s.io/", "/apis/coordination.k8s.io/", "/apis/events.k8s.io/"}
