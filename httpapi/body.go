package httpapi

import (
	"bytes"
	"errors"
	"io"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/internal/share"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/object"
)

// maxBody is the largest accepted request body, in bytes.
const maxBody = bound.MaxBytes

// readBody reads the body if the verb has one, and waits until the request can afford to work on it.
func (q *request) readBody() error {
	if !q.writes {
		return nil
	}
	if q.http.ContentLength > maxBody {
		return errBodyTooLarge
	}
	if q.http.ProtoMajor == 1 && q.http.ContentLength != 0 {
		// WriteTimeout limits only the answer. The server sets the read deadline anew for the connection's next request.
		if server, ok := q.http.Context().Value(http.ServerContextKey).(*http.Server); ok && server.WriteTimeout > 0 {
			_ = http.NewResponseController(q.out).SetReadDeadline(q.arrived.Add(server.WriteTimeout))
		}
	}
	q.place.Idle(slowSender{q})
	err := q.receive()
	if kept := q.place.Busy(); !kept || q.large != nil && !q.large.body.Busy() {
		if q.bodyRead = true; q.http.ProtoMajor == 1 { // the connection's reads have been aborted
			q.out.Header()["Connection"] = closing
		}
		return errTooManyRequests
	}
	var tooLarge *http.MaxBytesError
	switch {
	case errors.Is(err, errTooManyRequests):
		return err
	case errors.As(err, &tooLarge):
		return errBodyTooLarge
	case err != nil:
		return badRequest("failed to read the request body: %v", err)
	}
	q.bodyRead = true
	return q.affordWrite(bodyWeight(q.body, q.http.Header.Get("Content-Type")))
}

// receive fills in the body. One of unknown length counts as the largest, once it has turned out not to be small.
func (q *request) receive() (err error) {
	if length := q.http.ContentLength; length >= 0 {
		if err := q.affordBody(length); err != nil {
			return err
		}
		q.body = make([]byte, length)
		_, err = io.ReadFull(q.http.Body, q.body)
		return err
	}
	body := http.MaxBytesReader(nil, q.http.Body, maxBody)
	if q.body, err = io.ReadAll(io.LimitReader(body, share.Small+1)); err != nil || len(q.body) <= share.Small {
		return err
	}
	if err := q.affordBody(maxBody); err != nil {
		return err
	}
	q.body, err = io.ReadAll(io.MultiReader(bytes.NewReader(q.body), body))
	return err
}

// affordBody waits for the memory of a body.
func (q *request) affordBody(size int64) error {
	if size <= share.Small {
		return nil
	}
	memory := &q.costly().body
	if err := q.take(q.limits.bodies, memory, size); err != nil {
		return err
	}
	memory.Idle(slowSender{q})
	return nil
}

// decodeObject reads the object that a create or an update sends. Problems with its fields that are not errors become warnings.
func decodeObject(q *request, options *metav1.PatchOptions) (object.Object, error) {
	encoding, err := q.encodings.OfBody(q.http.Header.Get("Content-Type"))
	if err != nil {
		return nil, err
	}
	sent, warnings, err := q.kind.Decode(q.body, encoding, validationOf(options))
	if err != nil {
		return nil, err
	}
	for _, warning := range warnings {
		q.warn(warning)
	}
	q.trail.read(sent)
	q.kind.SetDefaults(sent)
	return sent, nil
}

// read records the metadata of a sent object before the verb changes it.
func (t *trail) read(sent object.Object) {
	t.name, t.uid, t.version = sent.GetName(), string(sent.GetUID()), sent.GetResourceVersion()
}

func validationOf(options *metav1.PatchOptions) media.Validation {
	switch options.FieldValidation {
	case metav1.FieldValidationIgnore:
		return media.Ignore
	case metav1.FieldValidationStrict:
		return media.Strict
	}
	return media.Warn
}
