package httpapi

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// Extra is the endpoint of a path that is not part of the Kubernetes API. The path may have variables, such as {id}, which the request's
// PathValue returns.
type Extra struct {
	Method string
	// Answer returns a value that is sent as JSON. An error is sent as a Status, like a verb's: errors of cluster and of apimachinery by
	// their meaning, any other as an internal error.
	Answer func(r *http.Request) (any, error)
	// Also holds the functions for other methods.
	Also map[string]func(r *http.Request) (any, error)
	// Stream replaces Answer for long results. write writes the body, of application/octet-stream, and may take as long as the client
	// keeps reading and keeps its access. If it fails, the connection is cut, which marks the body as incomplete.
	Stream func(r *http.Request) (write func(io.Writer) error, err error)
}

// endpoint serves the path.
func (e Extra) endpoint(t target, r *http.Request, vars map[string]string) target {
	answer := e.Also[r.Method]
	if r.Method == e.Method {
		if e.Stream != nil {
			t.answer = e.stream
			return t
		}
		answer = e.Answer
	}
	if answer == nil {
		return t.unsupported()
	}
	for name, value := range vars {
		r.SetPathValue(name, value)
	}
	t.answer = func(q *request) (*response, error) { return tell(answer, q) }
	return t
}

func tell(answer func(r *http.Request) (any, error), q *request) (*response, error) {
	// A browser sends its client certificate with the forms of any site. Kubernetes' paths are not checked: proxies pass on their
	// users' Origin, and kube-apiserver accepts that.
	if err := http.NewCrossOriginProtection().Check(q.http); err != nil {
		return nil, apierrors.NewForbidden(schema.GroupResource{}, "", err)
	}
	told, err := answer(q.http)
	if err != nil {
		return nil, err
	}
	document, err := json.Marshal(told)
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
	return &response{code: http.StatusOK, long: func(ctx context.Context, w http.ResponseWriter) {
		w.Header()["Content-Type"] = []string{"application/octet-stream"}
		w.WriteHeader(http.StatusOK)
		if err := write(patient{ctx, w, http.NewResponseController(w)}); err != nil {
			panic(http.ErrAbortHandler)
		}
	}}, nil
}

// patient is a writer without a time limit, as long as the client takes some data within each stallTimeout.
type patient struct {
	ctx     context.Context
	to      io.Writer
	control *http.ResponseController
}

func (p patient) Write(data []byte) (int, error) {
	if err := p.ctx.Err(); err != nil {
		return 0, err
	}
	_ = p.control.SetWriteDeadline(time.Now().Add(stallTimeout)) // fails without a connection, as in tests
	return p.to.Write(data)
}
