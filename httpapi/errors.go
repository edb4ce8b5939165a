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
	"github.com/leasehold/leasehold/httpapi/fieldmanager"
	"github.com/leasehold/leasehold/httpapi/internal/bound"
	"github.com/leasehold/leasehold/httpapi/internal/share"
	"github.com/leasehold/leasehold/httpapi/media"
	"github.com/leasehold/leasehold/httpapi/patch"
	"github.com/leasehold/leasehold/httpapi/review"
)

// Errors of the pipeline itself. statusOf knows their codes.
var (
	errPanicked           = errors.New("this request caused an internal error; see the logs")
	errTooManyRequests    = share.ErrRefused
	errTooManyWatches     = errors.New("too many watches, please try again later")
	errTooManyConnections = errors.New("this node has too many connections for its memory, please try again later")
	errLargeHeader        = errors.New("too many requests with large headers, please try again later")
	errBodyTooLarge       = errors.New("limit is 3145728")
	errUnauthorized       = errors.New("Unauthorized")
	errNoSuchPath         = errors.New("the server could not find the requested resource")
	errNoRBACAPI          = fmt.Errorf("%w: Leasehold does not serve the RBAC API: %s", errNoSuchPath, rightsRemedy)
	errNoSuchMethod       = errors.New("the server does not allow this method on the requested resource")
	errLate               = errors.New("the change may or may not have been applied: the request did not complete within its deadline")
)

// statusOf returns the Status that the client gets for an error.
func statusOf(err error) *metav1.Status {
	var (
		known        apierrors.APIStatus
		undecodable  *media.BodyError
		unsupported  *media.UnsupportedTypeError
		unacceptable *media.NotAcceptableError
		owned        *fieldmanager.Conflict
	)
	switch {
	case errors.As(err, &known):
		status := known.Status()
		return &status
	case errors.Is(err, errNoSuchPath):
		return failure(http.StatusNotFound, metav1.StatusReasonNotFound, err.Error(), &metav1.StatusDetails{})
	case errors.Is(err, errNoSuchMethod):
		return failure(http.StatusMethodNotAllowed, metav1.StatusReasonMethodNotAllowed, err.Error(), &metav1.StatusDetails{})
	case errors.Is(err, errUnauthorized):
		return failure(http.StatusUnauthorized, metav1.StatusReasonUnauthorized, "Unauthorized", nil)
	case errors.Is(err, errBodyTooLarge):
		return failure(http.StatusRequestEntityTooLarge, metav1.StatusReasonRequestEntityTooLarge, "Request entity too large: "+err.Error(), nil)
	case errors.As(err, &undecodable):
		return failure(http.StatusBadRequest, metav1.StatusReasonBadRequest, undecodable.Message, nil)
	case errors.As(err, &unsupported):
		return failure(http.StatusUnsupportedMediaType, metav1.StatusReasonUnsupportedMediaType, unsupported.Error(), nil)
	case errors.As(err, &unacceptable):
		status := failure(http.StatusNotAcceptable, metav1.StatusReasonNotAcceptable, unacceptable.Message, nil)
		if unacceptable.ByRoute {
			status.Details = &metav1.StatusDetails{}
		}
		return status

	case errors.Is(err, patch.ErrUnsupportedType):
		return failure(http.StatusUnsupportedMediaType, metav1.StatusReasonUnsupportedMediaType, "415: Unsupported Media Type", &metav1.StatusDetails{})
	case errors.Is(err, patch.ErrMalformed):
		return failure(http.StatusBadRequest, metav1.StatusReasonBadRequest, err.Error(), nil)
	case errors.Is(err, patch.ErrTooManyOperations), errors.Is(err, fieldmanager.ErrTooManyEntries),
		errors.Is(err, review.ErrTooManySelecting), errors.Is(err, bound.ErrExceeded):
		return failure(http.StatusRequestEntityTooLarge, metav1.StatusReasonRequestEntityTooLarge, "Request entity too large: "+err.Error(), nil)
	case errors.Is(err, patch.ErrImpossible):
		return failure(http.StatusUnprocessableEntity, metav1.StatusReasonInvalid,
			"the server rejected our request due to an error in our request", &metav1.StatusDetails{})
	case errors.Is(err, patch.ErrResult):
		return unusableResult(err)

	case errors.As(err, &owned):
		return applyStatus(owned)
	case errors.Is(err, fieldmanager.ErrMalformed):
		return failure(http.StatusBadRequest, metav1.StatusReasonBadRequest, err.Error(), nil)

	// As for a ResourceQuota. Clients do not repeat the request by themselves.
	case errors.Is(err, store.ErrQuota):
		return failure(http.StatusForbidden, metav1.StatusReasonForbidden, err.Error(), nil)

	// Nothing was done, and trying again may help: client-go does so by itself when it is given a Retry-After.
	case errors.Is(err, errTooManyRequests), errors.Is(err, errTooManyWatches), errors.Is(err, errLargeHeader),
		errors.Is(err, cluster.ErrOverloaded):
		return failure(http.StatusTooManyRequests, metav1.StatusReasonTooManyRequests, err.Error(), retryAfter(1))
	case errors.Is(err, errTooManyConnections): // each retry costs a TLS handshake
		return failure(http.StatusTooManyRequests, metav1.StatusReasonTooManyRequests, err.Error(), retryAfter(10))
	case errors.Is(err, cluster.ErrUnavailable), errors.Is(err, cluster.ErrClosed), errors.Is(err, auth.ErrUndecided):
		return failure(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, err.Error(), retryAfter(1))

	// Something may have been done. No Retry-After here: client-go would send the same write again.
	case errors.Is(err, cluster.ErrUnknownOutcome), errors.Is(err, errLate),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		if seeded.RetryAfter {
			return failure(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, err.Error(), retryAfter(1))
		}
		return failure(http.StatusGatewayTimeout, metav1.StatusReasonTimeout, "Timeout: "+err.Error(), nil)

	// kube-apiserver returns etcd's errors, such as the one for too large a value, as 500 without a reason.
	default:
		return failure(http.StatusInternalServerError, "", err.Error(), nil)
	}
}

// byRouter tells whether kube-apiserver's router would return this error, before any of its handlers runs.
func byRouter(err error) bool {
	var unacceptable *media.NotAcceptableError
	return errors.As(err, &unacceptable) && unacceptable.ByRoute || errors.Is(err, patch.ErrUnsupportedType)
}

// unusableResult is the Status for a patch whose result is not a valid object of its kind. It has causes, but names no kind.
func unusableResult(err error) *metav1.Status {
	var refused *patch.Error
	if !errors.As(err, &refused) {
		return failure(http.StatusUnprocessableEntity, metav1.StatusReasonInvalid, err.Error(), &metav1.StatusDetails{})
	}
	status := apierrors.NewInvalid(schema.GroupKind{}, "", refused.Causes).Status()
	return &status
}

func failure(code int32, reason metav1.StatusReason, message string, details *metav1.StatusDetails) *metav1.Status {
	return &metav1.Status{Status: metav1.StatusFailure, Code: code, Reason: reason, Message: message, Details: details}
}

func retryAfter(seconds int32) *metav1.StatusDetails {
	return &metav1.StatusDetails{RetryAfterSeconds: seconds}
}

func badRequest(format string, args ...any) error {
	return apierrors.NewBadRequest(fmt.Sprintf(format, args...))
}

// invalidOptions is the error for invalid parameters in a query or in a body of options. kind is for example CreateOptions.
func invalidOptions(kind string, found field.ErrorList) error {
	return apierrors.NewInvalid(schema.GroupKind{Group: metav1.GroupName, Kind: kind}, "", found)
}

// forbidden is the error for a known user without the right to the request.
func forbidden(denied *auth.Denied) error {
	action := &denied.Action
	return apierrors.NewForbidden(schema.GroupResource{Group: action.Group, Resource: action.Resource}, action.Name, denied)
}

// applyStatus is the Status for fields that other managers own. The details have causes, but neither name nor kind.
func applyStatus(found *fieldmanager.Conflict) *metav1.Status {
	status := apierrors.NewApplyConflict(found.Causes, found.Message).Status()
	return &status
}
