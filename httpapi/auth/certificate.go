package auth

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/asn1"
)

// credentialID is the key in a user's Extra that identifies the credential of the request. The audit log contains it.
const credentialID = "authentication.kubernetes.io/credential-id"

// refusedFor is how long a rejected certificate is not verified again. A verification can cost far more than a request.
const refusedFor = 10 * time.Second

// holder caches the user of the client certificate of one connection.
type holder struct {
	mu    sync.Mutex // guards the fields below, and makes the requests of a connection wait for one verification
	by    *x509.CertPool
	until time.Time
	user  *User
	err   error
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
// Connections last for days, so an expired certificate is rejected, and one whose authority was removed.
func (a *Authenticator) userOfCertificate(r *http.Request) (*User, error) {
	authorities := authoritiesFor(r, a.Authorities)
	if authorities == nil { // crypto/x509 would use the authorities of the system
		return nil, nil
	}
	user, err := connectionOf(r).asUser.verify(r, authorities)
	if user != nil && len(a.CertificateGroups) > 0 {
		user = NewUser(user.Name, user.UID, slices.Concat(a.CertificateGroups, user.Groups), user.Extra)
	}
	return user, err
}

// authoritiesFor returns the present authorities, or nil if there are none or the request has no certificate.
func authoritiesFor(r *http.Request, present func() *x509.CertPool) *x509.CertPool {
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 || present == nil {
		return nil
	}
	return present()
}

// verify returns the cached result, and renews it first if it has expired or the authorities have changed.
func (h *holder) verify(r *http.Request, authorities *x509.CertPool) (*User, error) {
	now := time.Now()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.by != authorities || !now.Before(h.until) {
		h.by = authorities
		h.user, h.until, h.err = verify(r.TLS.PeerCertificates, authorities)
		if h.err != nil {
			h.err, h.until = fmt.Errorf("%w: %w", ErrUnknownCertificate, h.err), now.Add(refusedFor)
		}
	}
	return h.user, h.err
}

// verify returns the user of the first of these certificates, and the time until which its chain is valid.
func verify(sent []*x509.Certificate, authorities *x509.CertPool) (*User, time.Time, error) {
	options := x509.VerifyOptions{Roots: authorities, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, certificate := range sent[1:] {
		options.Intermediates.AddCert(certificate)
	}
	chains, err := sent[0].Verify(options)
	if err != nil && time.Now().After(sent[0].NotAfter) {
		// crypto/x509 reports the expiry before it checks any signature, but expiry is the cause only if nothing else is wrong.
		options.CurrentTime = sent[0].NotAfter
		if _, other := sent[0].Verify(options); other != nil {
			err = fmt.Errorf("it has expired, and was not valid before either: %v", other) // not %w: see Authenticate
		}
	}
	if err != nil {
		return nil, time.Time{}, err
	}
	until := sent[0].NotAfter
	for _, certificate := range chains[0] {
		if certificate.NotAfter.Before(until) {
			until = certificate.NotAfter
		}
	}
	user, err := named(sent[0])
	return user, until, err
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
