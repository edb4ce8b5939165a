package httpapi

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	internalscheme "k8s.io/apimachinery/pkg/apis/meta/internalversion/scheme"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A request is authorized before the server reveals whether its resource and method exist. So even a request that matches no route needs a resource, a name and
// a verb to authorize. This file derives them from the path and the method, following Kubernetes' conventions.

// inferResource fills in the resource for a path that matches no route. A resource path is /api/VERSION or /apis/GROUP/VERSION, followed by
// [namespaces/NAMESPACE/]RESOURCE[/NAME[/SUBRESOURCE...]]. Other paths have no resource.
func (info *requestInfo) inferResource(path string) {
	parts := strings.Split(strings.Trim(path, "/"), "/")
	if len(parts) < 3 {
		return
	}
	group := ""
	switch parts[0] {
	case "api":
		parts = parts[1:]
	case "apis":
		if len(parts) < 4 {
			return
		}
		group, parts = parts[1], parts[2:]
	default:
		return
	}
	info.group, info.version, parts = group, parts[0], parts[1:]
	prefix := ""
	if len(parts) > 1 && (parts[0] == "watch" || parts[0] == "proxy") { // deprecated paths that include the verb
		prefix, parts = parts[0], parts[1:]
	}
	if parts[0] == "namespaces" && len(parts) > 1 {
		info.key.Namespace = parts[1]
		if len(parts) > 2 && parts[2] != "status" && parts[2] != "finalize" {
			parts = parts[2:]
		}
	}
	info.key.Resource = parts[0]
	if len(parts) > 1 {
		info.key.Name = parts[1]
	}
	if len(parts) > 2 && prefix != "proxy" {
		info.subresource = parts[2]
	}
	info.verb = prefix
}

// inferVerb derives the verb from the HTTP method, for a resource request whose path or method is not supported.
func (info *requestInfo) inferVerb(r *http.Request) {
	if info.verb == "watch" || info.verb == "proxy" {
		return
	}
	hasName := info.key.Name != ""
	switch r.Method {
	case http.MethodPost:
		info.verb = "create"
	case http.MethodPut:
		info.verb = "update"
	case http.MethodPatch:
		info.verb = "patch"
	case http.MethodDelete:
		info.verb = "delete"
		if !hasName {
			info.verb = "deletecollection"
		}
	case http.MethodGet, http.MethodHead:
		info.verb = "get"
		if !hasName {
			info.verb = "list"
			if wantsWatch(r.URL) {
				info.verb = "watch"
			}
		}
	default:
		info.verb = ""
	}
}

// wantsWatch reports whether the query sets the watch parameter to anything but "false" or "0".
func wantsWatch(u *url.URL) bool {
	if !strings.Contains(u.RawQuery, "watch") {
		return false
	}
	values := u.Query()["watch"]
	return len(values) > 0 && !slices.Contains([]string{"false", "0"}, strings.ToLower(values[0]))
}

// selectedName returns the object name to authorize. For a list or a watch with the field selector metadata.name=NAME, that is NAME.
func (q *request) selectedName() string {
	if q.key.Name != "" || q.verb != "list" && q.verb != "watch" || !strings.Contains(q.http.URL.RawQuery, "fieldSelector") {
		return q.key.Name
	}
	var options internalversion.ListOptions
	err := internalscheme.ParameterCodec.DecodeParameters(q.http.URL.Query(), metav1.SchemeGroupVersion, &options)
	if err != nil || options.FieldSelector == nil {
		return ""
	}
	name, exact := options.FieldSelector.RequiresExactMatch("metadata.name")
	if !exact || len(content.IsPathSegmentName(name)) > 0 {
		return ""
	}
	return name
}
