package auth

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/asn1"

	"github.com/leasehold/leasehold/httpapi/internal/clientcert"
)

// credentialID is the key in a user's Extra that identifies the credential of the request. The audit log contains it.
const credentialID = "authentication.kubernetes.io/credential-id"

// Revocations is an immutable list of revoked certificates. Results are cached by its value, which must be comparable.
type Revocations interface {
	// Check returns an error if a certificate of a verified chain is revoked. The client's own comes first.
	Check(chain []*x509.Certificate) error
}

// holder caches the user of the client certificate of one connection.
type holder struct {
	mu       sync.Mutex // guards the fields below, and makes the requests of a connection wait for one verification
	cache    clientcert.Cache
	accepted []*x509.Certificate // what the client has sent; nil until it is first accepted
	user     *User
}

// connection caches what its certificate is worth under each set of authorities.
type connection struct{ asUser, asProxy holder }

type connectionKey struct{}

// Connection is the ConnContext of an http.Server. It adds the cache for the user of the connection's certificate. Without it, each
// request verifies the certificate.
func Connection(ctx context.Context, _ net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, &connection{})
}

func connectionOf(r *http.Request) *connection {
	if c, ok := r.Context().Value(connectionKey{}).(*connection); ok {
		return c
	}
	return &connection{}
}

// userOfCertificate returns the user of the client certificate, or nil if there is no certificate or it has no common name.
// Connections last for days, so an expired or revoked certificate is rejected, and one whose authority was removed.
func (a *Authenticator) userOfCertificate(r *http.Request) (*User, error) {
	authorities := authoritiesFor(r, a.Authorities)
	if authorities == nil { // crypto/x509 would use the authorities of the system
		return nil, nil
	}
	user, err := a.verify(&connectionOf(r).asUser, r.TLS.PeerCertificates, authorities)
	if user != nil && len(a.CertificateGroups) > 0 {
		user = NewUser(user.Name, user.UID, slices.Concat(a.CertificateGroups, user.Groups), user.Extra)
	}
	return user, err
}

// CertificateLost reports whether a connection's certificate was accepted and no longer is. ctx is the result of Connection. A server
// should ask at least every 5 s and close such connections, so that their clients return with renewed certificates.
func (a *Authenticator) CertificateLost(ctx context.Context) bool {
	c, ok := ctx.Value(connectionKey{}).(*connection)
	if !ok {
		return false
	}
	asUser, user := c.asUser.lastAccepted()
	if user != nil && a.accepts(&c.asUser, asUser, a.Authorities()) {
		return false
	}
	if asProxy, _ := c.asProxy.lastAccepted(); asProxy != nil {
		return !a.accepts(&c.asProxy, asProxy, a.proxyAuthorities())
	}
	return user != nil
}

func (h *holder) lastAccepted() ([]*x509.Certificate, *User) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.accepted, h.user
}

func (a *Authenticator) accepts(h *holder, sent []*x509.Certificate, authorities *x509.CertPool) bool {
	if authorities == nil {
		return false
	}
	_, err := a.verify(h, sent, authorities)
	return err == nil
}

// authoritiesFor returns the present authorities, or nil if there are none or the request has no certificate.
func authoritiesFor(r *http.Request, present func() *x509.CertPool) *x509.CertPool {
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 || present == nil {
		return nil
	}
	return present()
}

// verify returns the user of the first of the certificates sent.
func (a *Authenticator) verify(h *holder, sent []*x509.Certificate, authorities *x509.CertPool) (*User, error) {
	var revocations Revocations
	if a.Revocations != nil {
		revocations = a.Revocations()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	err := h.cache.Verify(sent, authorities, revocations)
	if err == nil && h.accepted == nil {
		h.user, err = named(sent[0])
	}
	if err != nil {
		return nil, certificateError{err}
	}
	h.accepted = sent
	return h.user, nil
}

// certificateError is ErrUnknownCertificate with a cause. It is formatted on demand: each user's certificate fails as a front proxy's.
type certificateError struct{ cause error }

func (e certificateError) Unwrap() []error { return []error{ErrUnknownCertificate, e.cause} }

func (e certificateError) Error() string {
	if errors.Is(e.cause, clientcert.ErrRevoked) {
		return e.cause.Error()
	}
	return ErrUnknownCertificate.Error() + ": " + e.cause.Error()
}

// Expired reports whether an error of Authenticate says that a trusted CA has signed leaf, but that it has expired.
func Expired(leaf *x509.Certificate, err error) bool {
	invalid, ok := errors.AsType[x509.CertificateInvalidError](err)
	return ok && invalid.Reason == x509.Expired && invalid.Cert == leaf && time.Now().After(leaf.NotAfter)
}

// named reads the common name as the user, the organizations as the groups, and the UID if there is one.
func named(certificate *x509.Certificate) (*User, error) {
	subject := certificate.Subject
	if subject.CommonName == "" {
		return nil, nil
	}
	uid := ""
	for _, name := range subject.Names {
		if !name.Type.Equal(asn1.X509UID()) {
			continue
		}
		text, ok := name.Value.(string)
		if !ok || text == "" || uid != "" {
			return nil, fmt.Errorf("the UID in the certificate of %q must be a single non-empty string", subject.CommonName)
		}
		uid = text
	}
	digest := sha256.Sum256(certificate.Raw)
	return NewUser(subject.CommonName, uid, subject.Organization, map[string][]string{credentialID: {"X509SHA256=" + hex.EncodeToString(digest[:])}}), nil
}
