package httpapi

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/internal/share"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
)

// maxBody is the size limit for one request body, in bytes. Config.MaxBodyBytes, in contrast, limits the total for all requests.
const maxBody = bound.MaxBytes

// readBody reads the body of a write.
func (q *request) readBody() error {
	if q.http.ContentLength > maxBody {
		return errBodyTooLarge
	}
	if q.http.ProtoMajor == 1 && q.http.ContentLength != 0 {
		// Over HTTP/1.1, WriteTimeout covers only the response, so apply it to reading the body too. net/http resets the read deadline for the next request.
		if server, ok := q.http.Context().Value(http.ServerContextKey).(*http.Server); ok && server.WriteTimeout > 0 {
			_ = http.NewResponseController(q.out).SetReadDeadline(q.arrived.Add(server.WriteTimeout))
		}
	}
	q.slot.Idle(slowSender{q})
	start, waited := time.Now(), q.times.waited
	err := q.readBodyBytes()
	q.times.receiving = time.Since(start) - (q.times.waited - waited)
	if stillHeld := q.slot.Busy(); !stillHeld || q.extra != nil && !q.extra.bodyMemory.Busy() {
		// The client sent the body too slowly, so the read was aborted. An HTTP/1.1 connection cannot be reused after that.
		if q.bodyRead = true; q.http.ProtoMajor == 1 {
			q.out.Header()["Connection"] = connectionClose
		}
		return errSlowBody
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
	return nil
}

// readBodyBytes reads the body into q.body. A body of unknown length reserves maxBody bytes of memory once it exceeds share.Small.
func (q *request) readBodyBytes() (err error) {
	if length := q.http.ContentLength; length >= 0 {
		if err := q.reserveBodyMemory(length); err != nil {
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
	if err := q.reserveBodyMemory(maxBody); err != nil {
		return err
	}
	q.body, err = io.ReadAll(io.MultiReader(bytes.NewReader(q.body), body))
	return err
}

// reserveBodyMemory waits until there is memory for a body of size bytes. A small body needs no reservation.
func (q *request) reserveBodyMemory(size int64) error {
	if size <= share.Small {
		return nil
	}
	memory := &q.extraTickets().bodyMemory
	if err := q.acquire(q.limits.bodyMemory, memory, size); err != nil {
		return err
	}
	memory.Idle(slowSender{q})
	return nil
}

// decodeObject decodes the object in the body of a create or update. Non-fatal field validation problems become warnings.
func decodeObject(q *request, options *metav1.PatchOptions) (object.Object, error) {
	encoding, err := q.encodings.OfBody(q.http.Header.Get("Content-Type"))
	if err != nil {
		return nil, err
	}
	submitted, warnings, err := q.kind.Decode(q.body, encoding, validationOf(options))
	if err != nil {
		return nil, err
	}
	for _, warning := range warnings {
		q.warn(warning)
	}
	q.auditInfo.recordMetadata(submitted)
	q.kind.SetDefaults(submitted)
	return submitted, nil
}

// recordMetadata saves a submitted object's name, UID and resourceVersion for the audit log, before the handler modifies the object.
func (a *auditInfo) recordMetadata(submitted object.Object) {
	a.name, a.uid, a.resourceVersion = submitted.GetName(), string(submitted.GetUID()), submitted.GetResourceVersion()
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
