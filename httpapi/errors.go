package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/store"
	"github.com/leasehold/leasehold/fsm/seeded"
	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/internal/fieldmanager"
	"github.com/leasehold/leasehold/httpapi/internal/patch"
	"github.com/leasehold/leasehold/httpapi/internal/share"
	"github.com/leasehold/leasehold/httpapi/kinds/review"
	"github.com/leasehold/leasehold/httpapi/media"
)

// Errors that the request pipeline returns. statusOf maps them to status codes.
var (
	errPanicked           = errors.New("this request caused an internal error; see the logs")
	errTooManyRequests    = share.ErrRefused
	errSlowBody           = fmt.Errorf("the request body arrived too slowly while other requests were waiting: %w", errTooManyRequests)
	errTooManyWatches     = errors.New("too many watches, please try again later")
	errTooManyConnections = errors.New("this node has too many connections for its memory, please try again later")
	errLargeHeader        = errors.New("too many requests with large headers, please try again later")
	errBodyTooLarge       = errors.New("limit is 3145728")
	errUnauthorized       = errors.New("Unauthorized")
	errNoSuchPath         = errors.New("the server could not find the requested resource")
	errNoRBACAPI          = fmt.Errorf("%w: Leasehold does not serve the RBAC API: %s", errNoSuchPath, permissionsHint)
	errNoSuchMethod       = errors.New("the server does not allow this method on the requested resource")
	errPastDeadline       = errors.New("the change may or may not have been applied: the request did not complete within its deadline")
)

// statusOf returns the Status that the client gets for an error.
func statusOf(err error) *metav1.Status {
	var (
		apiStatus    apierrors.APIStatus
		undecodable  *media.BodyError
		unsupported  *media.UnsupportedTypeError
		unacceptable *media.NotAcceptableError
		conflict     *fieldmanager.Conflict
		late         *lateError
	)
	switch {
	case errors.As(err, &apiStatus):
		status := apiStatus.Status()
		return &status
	case errors.Is(err, errNoSuchPath):
		return failureStatus(http.StatusNotFound, metav1.StatusReasonNotFound, err.Error(), &metav1.StatusDetails{})
	case errors.Is(err, errNoSuchMethod):
		return failureStatus(http.StatusMethodNotAllowed, metav1.StatusReasonMethodNotAllowed, err.Error(), &metav1.StatusDetails{})
	case errors.Is(err, errUnauthorized):
		return failureStatus(http.StatusUnauthorized, metav1.StatusReasonUnauthorized, "Unauthorized", nil)
	case errors.Is(err, errBodyTooLarge):
		return failureStatus(http.StatusRequestEntityTooLarge, metav1.StatusReasonRequestEntityTooLarge, "Request entity too large: "+err.Error(), nil)
	case errors.As(err, &undecodable):
		return failureStatus(http.StatusBadRequest, metav1.StatusReasonBadRequest, undecodable.Message, nil)
	case errors.As(err, &unsupported):
		return failureStatus(http.StatusUnsupportedMediaType, metav1.StatusReasonUnsupportedMediaType, unsupported.Error(), nil)
	case errors.As(err, &unacceptable):
		status := failureStatus(http.StatusNotAcceptable, metav1.StatusReasonNotAcceptable, unacceptable.Message, nil)
		if unacceptable.ByRoute {
			status.Details = &metav1.StatusDetails{}
		}
		return status

	case errors.Is(err, patch.ErrUnsupportedType):
		return failureStatus(http.StatusUnsupportedMediaType, metav1.StatusReasonUnsupportedMediaType, "415: Unsupported Media Type", &metav1.StatusDetails{})
	case errors.Is(err, patch.ErrMalformed):
		return failureStatus(http.StatusBadRequest, metav1.StatusReasonBadRequest, err.Error(), nil)
	case errors.Is(err, patch.ErrTooManyOperations), errors.Is(err, fieldmanager.ErrTooManyEntries),
		errors.Is(err, review.ErrTooManySelecting), errors.Is(err, bound.ErrExceeded):
		return failureStatus(http.StatusRequestEntityTooLarge, metav1.StatusReasonRequestEntityTooLarge, "Request entity too large: "+err.Error(), nil)
	case errors.Is(err, patch.ErrImpossible):
		return failureStatus(http.StatusUnprocessableEntity, metav1.StatusReasonInvalid,
			"the server rejected our request due to an error in our request", &metav1.StatusDetails{})
	case errors.Is(err, patch.ErrResult):
		return invalidPatchResultStatus(err)

	case errors.As(err, &conflict):
		return applyConflictStatus(conflict)
	case errors.Is(err, fieldmanager.ErrMalformed):
		return failureStatus(http.StatusBadRequest, metav1.StatusReasonBadRequest, err.Error(), nil)

	// An exceeded storage quota gets 403, like an exceeded Kubernetes ResourceQuota. Clients do not retry it automatically.
	case errors.Is(err, store.ErrQuota):
		return failureStatus(http.StatusForbidden, metav1.StatusReasonForbidden, err.Error(), nil)

	// The request had no effect, and a retry may succeed. client-go retries automatically when it gets a Retry-After header.
	case errors.Is(err, errTooManyRequests), errors.Is(err, errTooManyWatches), errors.Is(err, errLargeHeader),
		errors.Is(err, cluster.ErrOverloaded):
		return failureStatus(http.StatusTooManyRequests, metav1.StatusReasonTooManyRequests, err.Error(), retryAfter(1))
	case errors.Is(err, errTooManyConnections): // ask for a longer delay, because each retry costs a TLS handshake
		return failureStatus(http.StatusTooManyRequests, metav1.StatusReasonTooManyRequests, err.Error(), retryAfter(10))
	case errors.Is(err, cluster.ErrUnavailable), errors.Is(err, cluster.ErrClosed), errors.Is(err, auth.ErrUndecided):
		return failureStatus(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, err.Error(), retryAfter(1))

	// Clients take any 504 for an unknown outcome, so a write that they may repeat gets 503.
	case errors.As(err, &late) && late.isRetryable():
		return failureStatus(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, err.Error(), retryAfter(1))
	case errors.As(err, &late):
		return failureStatus(http.StatusGatewayTimeout, metav1.StatusReasonTimeout, "Timeout: "+err.Error(), nil)

	// The write may have been applied. Do not set Retry-After, because client-go would then repeat the write.
	case errors.Is(err, cluster.ErrUnknownOutcome), errors.Is(err, errPastDeadline),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		if seeded.RetryAfter {
			return failureStatus(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, err.Error(), retryAfter(1))
		}
		return failureStatus(http.StatusGatewayTimeout, metav1.StatusReasonTimeout, "Timeout: "+err.Error(), nil)

	// Any other error gets 500 with an empty Reason, which is how kube-apiserver reports storage errors such as etcd's "request is too large".
	default:
		return failureStatus(http.StatusInternalServerError, "", err.Error(), nil)
	}
}

// isRouterError reports whether kube-apiserver would return this error from its router, before any handler runs.
func isRouterError(err error) bool {
	var unacceptable *media.NotAcceptableError
	return errors.As(err, &unacceptable) && unacceptable.ByRoute || errors.Is(err, patch.ErrUnsupportedType)
}

// invalidPatchResultStatus returns the Status for a patch that produces an invalid object. Status.Details lists the causes, but no object kind.
func invalidPatchResultStatus(err error) *metav1.Status {
	var patchErr *patch.Error
	if !errors.As(err, &patchErr) {
		return failureStatus(http.StatusUnprocessableEntity, metav1.StatusReasonInvalid, err.Error(), &metav1.StatusDetails{})
	}
	status := apierrors.NewInvalid(schema.GroupKind{}, "", patchErr.Causes).Status()
	return &status
}

func failureStatus(code int32, reason metav1.StatusReason, message string, details *metav1.StatusDetails) *metav1.Status {
	return &metav1.Status{Status: metav1.StatusFailure, Code: code, Reason: reason, Message: message, Details: details}
}

func retryAfter(seconds int32) *metav1.StatusDetails {
	return &metav1.StatusDetails{RetryAfterSeconds: seconds}
}

func badRequest(format string, args ...any) error {
	return apierrors.NewBadRequest(fmt.Sprintf(format, args...))
}

// invalidOptions returns the error for invalid request options, from the query or the body. kind names the options' type, such as CreateOptions.
func invalidOptions(kind string, errs field.ErrorList) error {
	return apierrors.NewInvalid(schema.GroupKind{Group: metav1.GroupName, Kind: kind}, "", errs)
}

func forbidden(denied *auth.Denied) error {
	action := &denied.Action
	return apierrors.NewForbidden(schema.GroupResource{Group: action.Group, Resource: action.Resource}, action.Name, denied)
}

// applyConflictStatus returns the Status for an apply that conflicts with other field managers. The details contain only the causes.
func applyConflictStatus(conflict *fieldmanager.Conflict) *metav1.Status {
	status := apierrors.NewApplyConflict(conflict.Causes, conflict.Message).Status()
	return &status
}
