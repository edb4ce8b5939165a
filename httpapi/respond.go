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

// response is the answer of a verb. Exactly one of object, value, document, list, stream and long is set.
type response struct {
	code int

	// object is a stored version. It is rendered once for all requests and watches that return it.
	object *fsm.Object

	// value is any other API object: a list, a Status, or the result of a dry run, which carries its resourceVersion itself, if it has
	// one. The response owns it, and rendering may change it.
	value apiObject

	// document is an encoded body of the type documentType.
	document     []byte
	documentType string

	// list is a body of the type documentType that is written in pieces.
	list *media.JSONList

	// stream writes an answer of unknown length. It runs on the request's goroutine.
	stream func(w http.ResponseWriter)

	// long is a stream without a time limit. It must return when ctx ends: see whileAllowed.
	long func(ctx context.Context, w http.ResponseWriter)

	// header is added to the standard headers.
	header http.Header
}

// apiObject is an object that is rendered from its Go value and not from stored bytes.
type apiObject = runtime.Object

func text(code int, body string) *response {
	return &response{code: code, document: []byte(body), documentType: "text/plain; charset=utf-8"}
}

// respond writes an answer. It checks the deadline again just before the header goes out: if the process was suspended, the success of a
// write may come too late for the client to rely on it.
func (s *server) respond(w *writer, q *request, answer *response) {
	if answer.stream != nil {
		q.standardHeaders(w.Header())
		answer.stream(w)
		return
	}
	if answer.long != nil {
		q.standardHeaders(w.Header())
		if q.verb == "watch" {
			s.audit(q, audit.ResponseStarted, answer.code)
		}
		s.whileAllowed(q, func(ctx context.Context) { answer.long(ctx, w) })
		return
	}
	contentType, body, err := answer.documentType, answer.document, error(nil)
	if body == nil && answer.list == nil {
		contentType, body, err = s.render(q.kind, q.form, answer)
	}
	if err != nil {
		s.refuse(w, q, err)
		return
	}
	if s.late(q) {
		s.refuse(w, q, errLate)
		return
	}
	if answer.list != nil {
		send(w, q, answer, contentType, answer.list)
		return
	}
	send(w, q, answer, contentType, encoded(body))
}

// refuse writes an error's Status.
func (s *server) refuse(w *writer, q *request, err error) {
	if byRouter(err) {
		q.routed = false
	}
	status := statusOf(err)
	q.trail.refusal = status
	answer := &response{code: int(status.Code), value: status, header: http.Header{}}
	if status.Details != nil && status.Details.RetryAfterSeconds > 0 {
		answer.header.Set("Retry-After", strconv.Itoa(int(status.Details.RetryAfterSeconds)))
	}
	if status.Code >= http.StatusServiceUnavailable && s.betterElsewhere() {
		answer.header["Connection"] = closing // the client's next connection may reach another node
	}
	if status.Reason == "Forbidden" {
		answer.header.Set("X-Content-Type-Options", "nosniff")
	}
	contentType, body, err := s.render(q.kind, q.form.plain(), answer)
	if err != nil {
		s.logger.Error("failed to encode a Status", "error", err)
	}
	send(w, q, answer, contentType, encoded(body))
}

// payload is a body whose length is known before it is written.
type payload interface {
	Len() int
	Stream(w io.Writer) error
	Gzip() []byte
}

// encoded is a payload in memory.
type encoded []byte

func (e encoded) Len() int     { return len(e) }
func (e encoded) Gzip() []byte { return media.Gzip(e) }

func (e encoded) Stream(w io.Writer) error {
	_, err := w.Write(e)
	return err
}

func send(w *writer, q *request, answer *response, contentType string, body payload) {
	header := w.Header()
	q.standardHeaders(header)
	for name, values := range answer.header {
		header[name] = values
	}
	header["Content-Type"] = []string{contentType}
	size := body.Len()
	if size > media.MaxPlain && media.TakesGzip(q.http.Header.Get("Accept-Encoding")) {
		body = encoded(body.Gzip())
		size = body.Len()
		header["Content-Encoding"], header["Vary"] = []string{"gzip"}, []string{"Accept-Encoding"}
	}
	header["Content-Length"] = []string{strconv.Itoa(size)}
	q.sending()
	w.WriteHeader(answer.code)
	bulk.Expect(q.http, size)
	_ = body.Stream(w) // fails when the client is gone
}

// standardHeaders sets the headers of every answer. There are no flow schemas here. Clients use their uids only to see whether two
// requests were treated alike, and all are.
func (q *request) standardHeaders(header http.Header) {
	header["Audit-Id"] = []string{q.auditID()}
	header["Cache-Control"] = notCached
	if q.stranger && q.http.ProtoMajor == 2 && !q.countPageFile() {
		header["Connection"] = closing
	}
	if warnings := q.told(); len(warnings) > 0 {
		header["Warning"] = warningHeaders(warnings)
	}
	if q.reached >= knownSender {
		header["X-Kubernetes-Pf-Flowschema-Uid"] = flowUID
		header["X-Kubernetes-Pf-Prioritylevel-Uid"] = flowUID
	}
}

// told returns all warnings of an answer, in order.
func (q *request) told() []string {
	if !q.routed || q.kind == nil || q.kind.Warning == "" {
		return q.warnings
	}
	return append([]string{q.kind.Warning}, q.warnings...)
}

// closing ends an HTTP/2 connection once its streams are answered. Clients without valid credentials get it, because they could otherwise
// send cheap requests without end on one connection. To honest ones a new connection is no loss. HTTP/2 does not transmit the header
// itself.
var closing = []string{"close"}

var notCached = []string{"no-cache, private"}

var flowUID = []string{"00000000-0000-0000-0000-000000000000"}

// writer records the status code and the size of the answer for the log, the metrics and the pipeline's recover.
type writer struct {
	http.ResponseWriter
	code int // 0 until the header is written
	size int
}

func (w *writer) WriteHeader(code int) {
	if w.code == 0 {
		w.code = code
	}
	w.ResponseWriter.WriteHeader(code)
}

func (w *writer) Write(p []byte) (int, error) {
	if w.code == 0 {
		w.code = http.StatusOK
	}
	n, err := w.ResponseWriter.Write(p)
	w.size += n
	return n, err
}

// Unwrap lets http.ResponseController flush and set deadlines.
func (w *writer) Unwrap() http.ResponseWriter { return w.ResponseWriter }
