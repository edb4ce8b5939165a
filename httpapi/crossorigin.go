package httpapi

import (
	"fmt"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// checkOrigin rejects a write or a WebSocket that a browser sends for a page of another origin (cross-site request forgery). A browser
// attaches its client certificate to those too. Other reads are harmless: Leasehold sends no CORS headers, so the page cannot see the response.
func (q *request) checkOrigin() error {
	r := q.http
	// Without a certificate, the credential is a token, which a browser never attaches by itself.
	hasOnlyToken := !q.anonymous && q.certificate() == nil
	// A front proxy hides which credential the browser has sent.
	mayHaveToken := hasOnlyToken || q.authenticated != nil && q.authenticated.Forwarded
	switch {
	case mayHaveToken && isWebSocket(r):
		return nil
	case r.Header.Get("Sec-Fetch-Site") == "" && (mayHaveToken || !isDirectlyFromBrowser(r)):
		return nil // Check would compare Origin with Host, which a proxy rewrites. A WebSocket client that is no browser may send any Origin.
	case isWebSocket(r):
		r = r.Clone(r.Context())
		r.Method = http.MethodPost // Check allows every GET, but a page can read a WebSocket of any origin
	}
	var protection http.CrossOriginProtection
	if err := protection.Check(r); err != nil {
		return apierrors.NewForbidden(schema.GroupResource{}, "", fmt.Errorf("a page of another website sent this request: %w", err))
	}
	return nil
}

// isDirectlyFromBrowser reports whether a browser sent the request without an HTTP proxy. A page cannot change either header in a
// WebSocket, nor in another request without a CORS preflight, which Leasehold never approves.
func isDirectlyFromBrowser(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "Mozilla/") && r.Header.Get("X-Forwarded-For") == ""
}
