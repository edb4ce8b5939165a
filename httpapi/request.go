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

// request is one HTTP request as the pipeline understood it. One function makes each part whole, and nothing changes it later. Verbs write
// only trail, admission and warnings.
type request struct {
	http      *http.Request
	out       *writer
	arrived   time.Time
	encodings media.Encodings // for bodies and answers

	target  // from the path and the method, by routes.find
	sender  // from the credentials, by authenticate and impersonate
	reached // by authorize
	query   url.Values
	form    form // encoding and shape of the answer, by negotiate

	trail trail      // for the audit log
	span  trace.Span // by startSpan; nil unless the request is traced

	// body is the whole request body, if the verb has one.
	body     []byte
	bodyRead bool // nothing more of it will be read

	// routed means that the verb runs, or that the request was refused no earlier than in kube-apiserver's handlers. The answer then
	// carries the kind's warning.
	routed bool

	admission

	// warnings are sent to the client in Warning headers. Verbs append to them.
	warnings []string
}

// verb is a function from a request to a response or an error.
type verb = func(q *request) (*response, error)

// target is what a request asks for.
type target struct {
	verb        string       // get, list, watch, create, update, patch, delete, deletecollection; for other paths the method
	group       string       // of a path below /apis/GROUP/VERSION
	version     string       // of a path below /apis/GROUP/VERSION
	kind        *decide.Kind // of a resource that is stored here; nil for all other paths
	key         fsm.Key      // for a path of a resource; Name is empty for a collection, Namespace for all namespaces
	subresource string
	known       bool // the path exists and supports the method; metrics take labels from the path only then
	writes      bool // the verb may change what is stored
	columnless  bool // the resource has no Table
	health      bool // a health check, which is answered however busy the server is
	scrape      bool // a request for metrics, which has a limit of its own
	page        bool // a file of the page for browsers, which needs no right
	answer      verb // the function that answers the request
}

// sender is who sent a request.
type sender struct {
	proven   *auth.User // whose credentials came with the request; nil without any
	user     *auth.User // whose rights count: proven, or the user that it impersonates
	stranger bool       // proven is nil or anonymous
	lapsed   string     // the common name of a certificate that was rejected only as revoked or expired

	protocols []string // of a watch: socketProtocols as the client has sent it
}

// reached is how far a request came on its way to its verb.
type reached int

const (
	unknownSender reached = iota // refused before there was a decision on the right to it, or without one
	knownSender                  // the user is known, or the request needs none, but there is no right to it
	allowed
)

// trail collects facts about a request for the audit log. The pipeline and the verbs fill them in.
type trail struct {
	id       string         // of the request, also in the answer's header; "" until auditID is called
	refusal  *metav1.Status // the Status that a refused client got
	answered string         // name of the object in the answer
	renewal  bool           // a write has only renewed a Lease; set only with Config.AuditOmitsRenewals
	panicked bool           // the answer was cut off, or reports a fault of this program

	name, uid, version string // from the metadata of a sent object
}

// context ends when the client goes away or the server closes the connection.
func (q *request) context() context.Context { return q.http.Context() }

// warn adds a Warning header to the answer. A repeated text is added once.
func (q *request) warn(warning string) {
	if !slices.Contains(q.warnings, warning) {
		q.warnings = append(q.warnings, warning)
	}
}

// isApply tells whether a patch's body is a configuration to apply.
func (q *request) isApply() bool {
	return strings.HasPrefix(q.http.Header.Get("Content-Type"), "application/apply-patch+")
}

// mutates tells whether kube-apiserver counts a verb as mutating.
func mutates(verb string) bool {
	switch verb {
	case "create", "update", "patch", "delete", "deletecollection":
		return true
	}
	return false
}
