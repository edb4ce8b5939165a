package httpapi

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel/trace"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
)

// request is the parsed state of one HTTP request. A field marked "set by" does not change after that step of the pipeline. Handlers modify only auditInfo,
// admission, times and warnings.
type request struct {
	http      *http.Request
	out       *recordingWriter
	arrived   time.Time
	encodings media.Encodings // supported for request and response bodies

	requestInfo // set by routes.find
	identity    // set by authenticate and impersonate
	authzResult // set by authorize
	query       url.Values
	format      responseFormat // set by negotiate

	times     writeTimes
	auditInfo auditInfo
	span      trace.Span // set by startSpan; nil unless the request is traced

	// body is the whole request body, if the verb has one.
	body     []byte
	bodyRead bool // the body has been read completely, or reading was aborted

	// reachedHandler is true once the request is authorized and has a valid route. As in kube-apiserver, deprecation warnings are sent only from then
	// on.
	reachedHandler bool

	admission

	// warnings are sent to the client in Warning headers. Handlers add to them with warn.
	warnings []string
}

// verbHandler handles one API verb, such as get or update, or one non-resource path.
type verbHandler = func(q *request) (*response, error)

// requestInfo describes what a request asks for, like kube-apiserver's RequestInfo, and which handler serves it.
type requestInfo struct {
	verb          string       // get, list, watch, create, update, patch, delete or deletecollection; the lowercase method for a non-resource path
	group         string       // API group from the path
	version       string       // API version from the path
	kind          *decide.Kind // nil unless the path is for a resource that Leasehold stores
	key           fsm.Key      // zero for a non-resource path; Name is empty for a collection, and Namespace is empty for all namespaces
	subresource   string
	supported     bool // the path exists and supports the HTTP method
	isWrite       bool // the verb may modify stored objects
	noTable       bool // the resource cannot be returned as a Table
	isHealthCheck bool // a health check, which is exempt from the concurrency limits
	isScrape      bool // a request for /metrics, which has its own limit
	isUIFile      bool // a static file of the web UI, which needs no permission
	handler       verbHandler
}

// identity describes who sent a request.
type identity struct {
	authenticated    *auth.User // the user that the credentials identify; nil without credentials
	user             *auth.User // the user to authorize: the impersonated user if there is one, otherwise the authenticated user
	anonymous        bool       // true if the authenticated field is nil or is the user system:anonymous
	rejectedCertName string     // the common name of a client certificate that was rejected only because it is revoked or expired

	webSocketProtocols []string // a watch's Sec-WebSocket-Protocol header, saved before authentication removes the token from it
}

// authzResult is the outcome of authorizing a request.
type authzResult int

const (
	authzUndecided authzResult = iota // the request failed before authorization, or authorization found that it has no credentials
	authzForbidden                    // the user, who may be anonymous, was not granted permission
	authzAllowed
)

// auditInfo collects facts about a request for the audit log. The pipeline and the handlers fill it in.
type auditInfo struct {
	id           string         // also sent in the Audit-Id response header; "" until auditID is called
	errorStatus  *metav1.Status // the Status of an error response
	responseName string         // name of the object in the response
	renewal      bool           // the write only renewed a Lease; always false unless Config.AuditOmitsRenewals is set
	panicked     bool           // the handler panicked, because of a bug or to abort the response

	name, uid, resourceVersion string // from the metadata of the object in the request body
}

// context returns a context that is canceled when the client disconnects or the server closes the connection.
func (q *request) context() context.Context { return q.http.Context() }

// warn adds a Warning header to the response, unless it is a duplicate.
func (q *request) warn(warning string) {
	if !slices.Contains(q.warnings, warning) {
		q.warnings = append(q.warnings, warning)
	}
}

// isApply reports whether a patch is a server-side apply.
func (q *request) isApply() bool {
	return strings.HasPrefix(q.http.Header.Get("Content-Type"), "application/apply-patch+")
}

func mutates(verb string) bool {
	switch verb {
	case "create", "update", "patch", "delete", "deletecollection":
		return true
	}
	return false
}
