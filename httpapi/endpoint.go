package httpapi

import (
	"net/http"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/httpapi/internal/decide"
)

// endpoint completes the target of a request to its path. vars are the variables in the path.
type endpoint func(t target, r *http.Request, vars map[string]string) target

// about returns the target with the kind and the key that the path names.
func (t target) about(k *decide.Kind, vars map[string]string) target {
	t.kind, t.group, t.version = k, k.Group, k.Version
	t.key = k.Key(vars["namespace"], vars["name"])
	return t
}

// by returns the target with the verb, and the function that answers it.
func (t target) by(name string, answer verb) target {
	t.verb, t.answer = name, answer
	return t
}

// unsupported returns the target of a method that the path does not support.
func (t target) unsupported() target {
	t.known, t.answer = false, noSuchMethod
	return t
}

// only serves a path outside of resources that accepts one method.
func only(method string, answer verb) endpoint {
	return func(t target, r *http.Request, _ map[string]string) target {
		if r.Method != method {
			return t.unsupported()
		}
		t.answer = answer
		return t
	}
}

// probe serves a path for supervisors and load balancers. Its requests are not refused under load, which would only make things worse. It
// accepts any method, from users with the right to the path.
func probe(answer verb) endpoint {
	return func(t target, _ *http.Request, _ map[string]string) target {
		t.health, t.answer = true, answer
		return t
	}
}

func noSuchMethod(*request) (*response, error) { return nil, errNoSuchMethod }

// noSuchPath answers 404: with a Status below the prefix of a served group, with plain text elsewhere.
func noSuchPath(q *request) (*response, error) {
	path := q.http.URL.Path
	if slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(path, prefix) }) {
		return nil, errNoSuchPath
	}
	if strings.HasPrefix(path, "/apis/rbac.authorization.k8s.io/v1/") {
		return nil, errNoRBACAPI
	}
	answer := text(http.StatusNotFound, "404 page not found\n")
	answer.header = http.Header{"X-Content-Type-Options": {"nosniff"}}
	return answer, nil
}

// prefixes are the beginnings of the paths of all served groups.
var prefixes = []string{"/api/", "/apis/authentication.k8s.io/", "/apis/authorization.k8s.io/", "/apis/coordination.k8s.io/", "/apis/events.k8s.io/"}
