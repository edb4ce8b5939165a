package httpapi

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"
)

// Extra is the endpoint of a path that is not part of the Kubernetes API. The path may have variables, such as {id}. Handlers read
// them with http.Request.PathValue.
type Extra struct {
	Method string
	// Answer handles requests whose HTTP method is Method, and returns a value that is sent as JSON. An error is sent as a Status: errors from
	// the packages cluster and apimachinery get their usual status codes, and any other error gets 500.
	Answer func(r *http.Request) (any, error)
	// Also contains the handlers for additional HTTP methods, by method.
	Also map[string]func(r *http.Request) (any, error)
	// Stream replaces Answer for large results. The returned function writes the body as application/octet-stream, and may run for as long
	// as the client keeps reading and stays authorized. If it fails, the response is aborted, so that the client sees an incomplete body.
	Stream func(r *http.Request) (write func(io.Writer) error, err error)
}

func (e Extra) endpoint(info requestInfo, r *http.Request, vars map[string]string) requestInfo {
	handler := e.Also[r.Method]
	if r.Method == e.Method {
		if e.Stream != nil {
			info.handler = e.stream
			return info
		}
		handler = e.Answer
	}
	if handler == nil {
		return info.methodNotAllowed()
	}
	for name, value := range vars {
		r.SetPathValue(name, value)
	}
	info.handler = func(q *request) (*response, error) { return serveExtra(handler, q) }
	return info
}

// serveExtra serves an endpoint of Config.Extra, such as the administration API, and encodes the result of its handler.
func serveExtra(handler func(r *http.Request) (any, error), q *request) (*response, error) {
	result, err := handler(q.http)
	if err != nil {
		return nil, err
	}
	document, err := json.Marshal(result)
	if err != nil {
		return nil, err
	}
	return &response{code: http.StatusOK, document: append(document, '\n'), documentType: "application/json"}, nil
}

func (e Extra) stream(q *request) (*response, error) {
	write, err := e.Stream(q.http)
	if err != nil {
		return nil, err
	}
	return &response{code: http.StatusOK, longRunning: func(ctx context.Context, w http.ResponseWriter) {
		w.Header()["Content-Type"] = []string{"application/octet-stream"}
		w.WriteHeader(http.StatusOK)
		if err := write(stallTimeoutWriter{ctx, w, http.NewResponseController(w)}); err != nil {
			panic(http.ErrAbortHandler)
		}
	}}, nil
}

// stallTimeoutWriter writes a streamed response with no overall time limit. A write fails if ctx is done, or if it blocks for stallTimeout.
type stallTimeoutWriter struct {
	ctx     context.Context
	out     io.Writer
	control *http.ResponseController
}

func (w stallTimeoutWriter) Write(data []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	_ = w.control.SetWriteDeadline(time.Now().Add(stallTimeout)) // returns an error only if there is no real connection, as in tests
	return w.out.Write(data)
}
