package leases

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

var errWentBack = errors.New("the server's resourceVersion decreased; it may have been restored from a backup")

// refusal is a server's error, sent as an answer or as an event of a watch.
type refusal metav1.Status

func (r *refusal) Error() string { return cmp.Or(r.Message, http.StatusText(int(r.Code))) }

func silence(timeout time.Duration) error { return fmt.Errorf("no response within %v", timeout) }

// codeOf returns the HTTP status of a refusal, and 0 for other errors.
func codeOf(err error) int32 {
	if r, ok := errors.AsType[*refusal](err); ok {
		return r.Code
	}
	return 0
}

// needsList reports whether the server cannot continue from the client's version.
func needsList(err error) bool {
	if r, ok := errors.AsType[*refusal](err); ok {
		status := &apierrors.StatusError{ErrStatus: metav1.Status(*r)}
		return r.Code == http.StatusGone || apierrors.HasStatusCause(status, metav1.CauseTypeResourceVersionTooLarge)
	}
	return errors.Is(err, errWentBack)
}

// permanent reports whether a retry would get the same refusal.
func permanent(err error) bool {
	code := codeOf(err)
	return code/100 == 4 && code != http.StatusGone && code != http.StatusTooManyRequests
}
