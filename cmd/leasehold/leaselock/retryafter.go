package leaselock

import (
	"errors"
	"net/http"
	"strconv"
	"time"
)

// leadKey marks the context of a read or write by Lead. Its value is a *time.Duration, which gets the response's Retry-After.
type leadKey struct{}

// retryAfterTransport leaves Retry-After to Lead. client-go would wait for it inside a request, without regard to the leader's deadline.
type retryAfterTransport struct{ next http.RoundTripper }

func (t retryAfterTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if asked, ok := request.Context().Value(leadKey{}).(*time.Duration); ok && err == nil {
		*asked = retryAfter(response)
		response.Header.Del("Retry-After")
	}
	return response, err
}

// WrappedRoundTripper lets client-go cancel requests.
func (t retryAfterTransport) WrappedRoundTripper() http.RoundTripper { return t.next }

// retryAfter returns 0 without the header, and for a date, which client-go ignores too.
func retryAfter(response *http.Response) time.Duration {
	seconds, _ := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 31)
	return time.Duration(seconds) * time.Second
}

// retryAfterError is the error of a response with Retry-After.
type retryAfterError struct {
	error
	pause time.Duration
}

func (e retryAfterError) Unwrap() error { return e.error }

// askedPause returns the Retry-After of an error, or 0.
func askedPause(err error) time.Duration {
	var asked retryAfterError
	errors.As(err, &asked)
	return asked.pause
}
