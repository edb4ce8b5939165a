package httpapi

import (
	"context"
	"io"
	"net/http"
	"strconv"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/audit"
	"github.com/leasehold/leasehold/httpapi/bulk"
	"github.com/leasehold/leasehold/httpapi/media"
)

// response is the result of a handler. Exactly one of object, value, document, list, stream and longRunning is set.
type response struct {
	code int

	// object is a stored object. Its JSON is cached, and shared by all requests and watches that return it.
	object *fsm.Object

	// value is any other API object, such as a Status or the result of a dry run. Its resourceVersion, if any, must already be set. The
	// response owns it, and rendering may modify it.
	value apiObject

	// document is an already encoded body, with the Content-Type documentType.
	document     []byte
	documentType string

	// list is a body that is written item by item, with the Content-Type documentType.
	list *media.JSONList

	// stream writes a response of unknown length. It runs on the request's goroutine.
	stream func(w http.ResponseWriter)

	// longRunning is like stream, but has no time limit. It must return when ctx is done: the request has ended, or the client is no longer authorized.
	longRunning func(ctx context.Context, w http.ResponseWriter)

	// header is added to the standard headers.
	header http.Header
}

// apiObject is an object that is rendered from its Go value and not from stored bytes.
type apiObject = runtime.Object

func textResponse(code int, body string) *response {
	return &response{code: code, document: []byte(body), documentType: "text/plain; charset=utf-8"}
}

// respond writes a response. For a write, it checks the deadline again just before sending. Without this check, a process that was suspended after the commit
// could tell a client that it renewed a Lease that has expired since.
func (s *server) respond(w *recordingWriter, q *request, resp *response) {
	if resp.stream != nil {
		q.setStandardHeaders(w.Header())
		resp.stream(w)
		return
	}
	if resp.longRunning != nil {
		q.setStandardHeaders(w.Header())
		if q.verb == "watch" {
			s.audit(q, audit.ResponseStarted, resp.code)
		}
		s.runWhileAuthorized(q, func(ctx context.Context) { resp.longRunning(ctx, w) })
		return
	}
	contentType, body, err := resp.documentType, resp.document, error(nil)
	if body == nil && resp.list == nil {
		contentType, body, err = s.render(q.kind, q.format, resp)
	}
	if err != nil {
		s.respondError(w, q, err)
		return
	}
	if s.pastDeadline(q) {
		s.respondError(w, q, s.explainLateness(q, errPastDeadline))
		return
	}
	if resp.list != nil {
		send(w, q, resp, contentType, resp.list)
		return
	}
	send(w, q, resp, contentType, bytesPayload(body))
}

func (s *server) respondError(w *recordingWriter, q *request, err error) {
	if isRouterError(err) {
		q.reachedHandler = false
	}
	status := statusOf(err)
	q.auditInfo.errorStatus = status
	resp := &response{code: int(status.Code), value: status, header: http.Header{}}
	if status.Details != nil && status.Details.RetryAfterSeconds > 0 {
		resp.header.Set("Retry-After", strconv.Itoa(int(status.Details.RetryAfterSeconds)))
	}
	if status.Code >= http.StatusServiceUnavailable && s.shouldTryOtherNode() {
		resp.header["Connection"] = connectionClose // make the client reconnect, so that it may reach another node
	}
	if status.Reason == "Forbidden" {
		resp.header.Set("X-Content-Type-Options", "nosniff")
	}
	contentType, body, err := s.render(q.kind, q.format.forStatus(), resp)
	if err != nil {
		s.logger.Error("failed to encode a Status", "error", err)
	}
	send(w, q, resp, contentType, bytesPayload(body))
}

// payload is a body whose length is known before it is written.
type payload interface {
	Len() int
	Stream(w io.Writer) error
	Gzip() []byte
}

// bytesPayload is a payload that is entirely in memory.
type bytesPayload []byte

func (e bytesPayload) Len() int     { return len(e) }
func (e bytesPayload) Gzip() []byte { return media.Gzip(e) }

func (e bytesPayload) Stream(w io.Writer) error {
	_, err := w.Write(e)
	return err
}

func send(w *recordingWriter, q *request, resp *response, contentType string, body payload) {
	header := w.Header()
	q.setStandardHeaders(header)
	for name, values := range resp.header {
		header[name] = values
	}
	header["Content-Type"] = []string{contentType}
	size := body.Len()
	if size > media.MaxPlain && media.TakesGzip(q.http.Header.Get("Accept-Encoding")) {
		body = bytesPayload(body.Gzip())
		size = body.Len()
		header["Content-Encoding"], header["Vary"] = []string{"gzip"}, []string{"Accept-Encoding"}
	}
	header["Content-Length"] = []string{strconv.Itoa(size)}
	q.startSending()
	w.WriteHeader(resp.code)
	bulk.Expect(q.http, size)
	_ = body.Stream(w) // an error means that the client is gone, so there is nobody to report it to
}

// setStandardHeaders sets the headers that every response has. These include kube-apiserver's API Priority and Fairness headers, with a
// constant UID, because Leasehold has no FlowSchemas or priority levels.
func (q *request) setStandardHeaders(header http.Header) {
	header["Audit-Id"] = []string{q.auditID()}
	header["Cache-Control"] = cacheControlNoCache
	if q.anonymous && q.http.ProtoMajor == 2 && !q.withinUIFileLimit() {
		header["Connection"] = connectionClose
	}
	if warnings := q.allWarnings(); len(warnings) > 0 {
		header["Warning"] = warningHeaders(warnings)
	}
	if q.authzResult >= authzForbidden {
		header["X-Kubernetes-Pf-Flowschema-Uid"] = placeholderFlowControlUID
		header["X-Kubernetes-Pf-Prioritylevel-Uid"] = placeholderFlowControlUID
	}
}

// allWarnings returns the kind's deprecation warning, if it applies, followed by the request's own warnings.
func (q *request) allWarnings() []string {
	if !q.reachedHandler || q.kind == nil || q.kind.Warning == "" {
		return q.warnings
	}
	return append([]string{q.kind.Warning}, q.warnings...)
}

// connectionClose is the value of the header "Connection: close". It also works over HTTP/2, where net/http closes the connection once its streams
// have finished.
//
// Responses to anonymous HTTP/2 clients set it, so that such a client cannot flood one connection with cheap requests.
var connectionClose = []string{"close"}

var cacheControlNoCache = []string{"no-cache, private"}

var placeholderFlowControlUID = []string{"00000000-0000-0000-0000-000000000000"}

// recordingWriter records the status code and the size of the response for logging, metrics and panic recovery.
type recordingWriter struct {
	http.ResponseWriter
	code int // 0 until the header is written
	size int
}

func (w *recordingWriter) WriteHeader(code int) {
	if w.code == 0 {
		w.code = code
	}
	w.ResponseWriter.WriteHeader(code)
}

func (w *recordingWriter) Write(p []byte) (int, error) {
	if w.code == 0 {
		w.code = http.StatusOK
	}
	n, err := w.ResponseWriter.Write(p)
	w.size += n
	return n, err
}

// Unwrap lets http.ResponseController flush and set deadlines.
func (w *recordingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
