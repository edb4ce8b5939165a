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

// revokedLogEvery is the least time between two warnings about revoked certificates.
const revokedLogEvery = 10 * time.Second

// authenticate finds the sender of a request. Invalid credentials are refused even where none are needed.
func (s *server) authenticate(q *request) (sender, error) {
	began := time.Now()
	var protocols []string
	if q.verb == "watch" {
		protocols = q.http.Header[socketProtocols]
	}
	user, err := s.config.Authenticator.Authenticate(q.http)
	// Supervisors check the health without credentials all the time. These requests are allowed, so they do not count as failures.
	letIn := user != nil || q.page || auth.Authorise(s.config.Rights, nil, q.action()) == nil
	s.metrics.attempts.authenticated(q.http, letIn, err, began)
	found := sender{proven: user, user: user, stranger: user == nil || user.Name == auth.Anonymous, protocols: protocols}
	if found.stranger && auth.Misplaced(q.http) {
		q.warn("the provided Authorization header contains extra space before the bearer token, and is ignored")
	}
	if errors.Is(err, clientcert.ErrRevoked) {
		q.out.Header()["Connection"] = closing // only a new connection can bring a new certificate
		s.revokedLog.Do(func() {
			subject, fingerprint := describeCertificate(q.certificate())
			s.logger.Warn("rejected a revoked client certificate", "from", q.http.RemoteAddr, "subject", hclog.Quote(subject), "fingerprint", fingerprint)
		})
	}
	if err != nil {
		if leaf := q.certificate(); errors.Is(err, clientcert.ErrRevoked) || auth.Expired(leaf, err) {
			found.lapsed = leaf.Subject.CommonName
		}
		// Debug is off by default. Any client can cause this error, and choose its text.
		s.logger.Debug("rejected credentials", "from", q.http.RemoteAddr, "path", q.http.URL.Path, "error", err)
		return found, errUnauthorized
	}
	if leaf := q.certificate(); found.stranger && leaf != nil && leaf.Subject.CommonName == "" {
		// As in kube-apiserver this counts as no credentials, so health checks and anonymous requests succeed.
		s.logger.Debug("rejected credentials", "from", q.http.RemoteAddr, "path", q.http.URL.Path,
			"error", "the client certificate has no common name (CN) to use as the user name; URI names such as SPIFFE IDs are not supported")
	}
	return found, nil
}

// certificate returns the client certificate, whether or not it is valid, or nil.
func (q *request) certificate() *x509.Certificate {
	if state := q.http.TLS; state != nil && len(state.PeerCertificates) > 0 {
		return state.PeerCertificates[0]
	}
	return nil
}

// describeCertificate returns a subject of bounded length with only printable characters, and the SHA-256 fingerprint.
func describeCertificate(leaf *x509.Certificate) (subject, fingerprint string) {
	// pkix.Name.String takes quadratic time for many attributes, so only those that make a user are included.
	groups := leaf.Subject.Organization
	name := pkix.Name{CommonName: leaf.Subject.CommonName, Organization: groups[:min(len(groups), 16)]}
	quoted := fmt.Sprintf("%.256q", name.String())
	return quoted[1 : len(quoted)-1], fmt.Sprintf("%x", sha256.Sum256(leaf.Raw))
}

// impersonate returns the user that the request's headers ask for, if the sender has the right to that, or else the sender.
func (s *server) impersonate(q *request) (*auth.User, error) {
	if q.proven == nil {
		return nil, nil
	}
	user, err := auth.Impersonate(s.rights(q), q.proven, q.http.Header, q.action())
	if err != nil {
		return q.proven, refused(err)
	}
	return user, nil
}
