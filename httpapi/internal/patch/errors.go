package patch

import (
	"errors"

	"k8s.io/apimachinery/pkg/util/validation/field"
)

// Errors about a patch. errors.Is finds them in the error of Apply. The comments describe the Status with which kube-apiserver
// answers.
var (
	// ErrUnsupportedType: 415 with empty details.
	ErrUnsupportedType = errors.New("unsupported patch type")
	// ErrMalformed: 400.
	ErrMalformed = errors.New("malformed patch")
	// ErrTooManyOperations: 413.
	ErrTooManyOperations = errors.New("too many operations")
	// ErrImpossible: 422 with reason Invalid, empty details and a message without the cause.
	ErrImpossible = errors.New("patch cannot be applied")
	// ErrResult: 422 with the single cause "patch" (see Error.Causes) and no kind, group or name in the details.
	ErrResult = errors.New("patch result is not a valid object")
	// ErrDirective: 500 without a reason.
	ErrDirective = errors.New("bad strategic patch directive")
)

// Error is the error of Apply. Error() is the message for the client.
type Error struct {
	// Problem is one of the errors above.
	Problem error
	Message string
	// Causes is set with ErrResult only.
	Causes field.ErrorList
}

func (e *Error) Error() string { return e.Message }
func (e *Error) Unwrap() error { return e.Problem }

func refuse(problem error, message string) error {
	return &Error{Problem: problem, Message: message}
}

// noResult returns the error about an invalid result of a patch. The cause contains value.
func noResult(value string, err error) error {
	causes := field.ErrorList{field.Invalid(field.NewPath("patch"), value, err.Error())}
	return &Error{Problem: ErrResult, Message: causes.ToAggregate().Error(), Causes: causes}
}
