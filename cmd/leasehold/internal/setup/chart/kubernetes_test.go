package chart

import (
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
)

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// apiOf returns a client whose requests go to a function.
func apiOf(t *testing.T, respond func(*http.Request) (status int, body string, err error)) *kubeAPI {
	api, err := connect(&rest.Config{Host: "http://kubernetes.invalid", Transport: transportFunc(func(r *http.Request) (*http.Response, error) {
		status, body, err := respond(r)
		if err != nil {
			return nil, err
		}
		return &http.Response{StatusCode: status, Header: http.Header{"Content-Type": {"application/json"}}, Body: io.NopCloser(strings.NewReader(body))}, nil
	})}, networkDelay)
	require.NoError(t, err)
	return api
}

func TestARequestIsRepeatedOnlyIfItHadNoEffect(t *testing.T) {
	const forbidden = `{"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 403, "message": "the reason"}`
	for name, test := range map[string]struct {
		status   int
		body     string
		err      error
		failures int
		want     string
	}{
		"refused":          {err: &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}, failures: 10},
		"refused for good": {err: &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}, failures: 100, want: "connection refused"},
		"throttled":        {status: http.StatusTooManyRequests, failures: 10},
		"unknown outcome":  {err: &net.OpError{Op: "read", Err: syscall.ECONNRESET}, failures: 1, want: "connection reset"},
		"rejected":         {status: http.StatusForbidden, body: forbidden, failures: 1, want: "the reason"},
	} {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			synctest.Test(t, func(t *testing.T) {
				requests := 0
				err := apiOf(t, func(*http.Request) (int, string, error) {
					if requests++; requests <= test.failures {
						return test.status, test.body, test.err
					}
					return http.StatusOK, "{}", nil
				}).do(t.Context(), method, "/api/v1/namespaces/a/secrets", new(struct{}))
				if test.want == "" {
					assert.NoError(t, err, name)
				} else {
					assert.ErrorContains(t, err, test.want, name)
				}
			})
		}
	}
}
