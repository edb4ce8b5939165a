package httpapi

import (
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/clientcert"
)

// revokedLogInterval is the minimum time between two warnings about revoked certificates.
const revokedLogInterval = 10 * time.Second

// authenticate identifies the sender of a request. Invalid credentials are rejected even on paths that need no credentials.
func (s *server) authenticate(q *request) (identity, error) {
	start := time.Now()
	var protocols []string
	if q.verb == "watch" {
		protocols = q.http.Header[webSocketProtocolHeader]
	}
	user, err := s.config.Authenticator.Authenticate(q.http)
	// In the metrics, a request without credentials counts as accepted if its path is public. Otherwise every health probe would count as a failure.
	accepted := user != nil || q.isUIFile || auth.Authorise(s.config.Rights, nil, q.action()) == nil
	s.metrics.auth.observeAuthentication(q.http, accepted, err, start)
	id := identity{authenticated: user, user: user, anonymous: user == nil || user.Name == auth.Anonymous, webSocketProtocols: protocols}
	if id.anonymous && auth.Misplaced(q.http) {
		q.warn("the provided Authorization header contains extra space before the bearer token, and is ignored")
	}
	if errors.Is(err, clientcert.ErrRevoked) {
		q.out.Header()["Connection"] = connectionClose // the client can only present a new certificate on a new connection
		s.revokedLogLimit.Do(func() {
			subject, fingerprint := describeCertificate(q.certificate())
			s.logger.Warn("rejected a revoked client certificate", "from", q.http.RemoteAddr, "subject", hclog.Quote(subject), "fingerprint", fingerprint)
		})
	}
	if err != nil {
		if leaf := q.certificate(); errors.Is(err, clientcert.ErrRevoked) || auth.Expired(leaf, err) {
			id.rejectedCertName = leaf.Subject.CommonName
		}
		// Log at Debug, which is off by default, because any client can trigger this line and influence its text.
		s.logger.Debug("rejected credentials", "from", q.http.RemoteAddr, "path", q.http.URL.Path, "error", err)
		return id, errUnauthorized
	}
	if leaf := q.certificate(); id.anonymous && leaf != nil && leaf.Subject.CommonName == "" {
		// As in kube-apiserver, a certificate without a common name counts as no credentials, so health checks and anonymous requests still succeed.
		s.logger.Debug("rejected credentials", "from", q.http.RemoteAddr, "path", q.http.URL.Path,
			"error", "the client certificate has no common name (CN) to use as the user name; URI names such as SPIFFE IDs are not supported")
	}
	return id, nil
}

// certificate returns the client certificate, whether or not it is valid, or nil.
func (q *request) certificate() *x509.Certificate {
	if state := q.http.TLS; state != nil && len(state.PeerCertificates) > 0 {
		return state.PeerCertificates[0]
	}
	return nil
}

// describeCertificate returns the certificate's subject, truncated and escaped so that it is safe to log, and its SHA-256 fingerprint.
func describeCertificate(leaf *x509.Certificate) (subject, fingerprint string) {
	// pkix.Name.String takes quadratic time in the number of attributes, so include only the user name and the first 16 groups.
	groups := leaf.Subject.Organization
	name := pkix.Name{CommonName: leaf.Subject.CommonName, Organization: groups[:min(len(groups), 16)]}
	quoted := fmt.Sprintf("%.256q", name.String())
	return quoted[1 : len(quoted)-1], fmt.Sprintf("%x", sha256.Sum256(leaf.Raw))
}

// impersonate returns the user named by the Impersonate-* headers. If there are no such headers, or if it fails, it returns the authenticated user.
func (s *server) impersonate(q *request) (*auth.User, error) {
	if q.authenticated == nil {
		return nil, nil
	}
	user, err := auth.Impersonate(s.authorizerFor(q), q.authenticated, q.http.Header, q.action())
	if err != nil {
		return q.authenticated, toClientError(err)
	}
	return user, nil
}
