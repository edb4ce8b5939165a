package auth

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/httpapi/internal/clientcert"
)

// FrontProxy describes the clients that may name a request's user in headers, as kube-apiserver does for an aggregated API. Rules and
// defaults are those of k8s.io/apiserver for extension servers (pkg/authentication/request/headerrequest). That package verifies the
// certificate for each request, this one once for a connection.
type FrontProxy struct {
	// Names are the allowed common names. Empty allows any certificate that is not also valid for a user.
	Names []string

	UserHeaders   []string // the first with a value counts; default X-Remote-User
	UIDHeaders    []string // likewise; no default, since a kube-apiserver before 1.32 passes on its clients' X-Remote-Uid
	GroupHeaders  []string // all values count; default X-Remote-Group
	ExtraPrefixes []string // default X-Remote-Extra-
}

// TrustFrontProxy accepts the headers of proxies whose certificates are by authorities, which has the contract of
// Authenticator.Authorities. Such a certificate names no user by itself. Call it before the first request.
func (a *Authenticator) TrustFrontProxy(proxy FrontProxy, authorities func() *x509.CertPool) {
	if len(proxy.UserHeaders) == 0 {
		proxy.UserHeaders = []string{"X-Remote-User"}
	}
	if len(proxy.GroupHeaders) == 0 {
		proxy.GroupHeaders = []string{"X-Remote-Group"}
	}
	if len(proxy.ExtraPrefixes) == 0 {
		proxy.ExtraPrefixes = []string{"X-Remote-Extra-"}
	}
	a.proxy, a.proxyAuthorities = proxy, authorities
}

// userOfFrontProxy returns the user in the headers, or nil if they name none or the client is no front proxy.
func (a *Authenticator) userOfFrontProxy(r *http.Request) (*User, error) {
	authorities := authoritiesFor(r, a.proxyAuthorities)
	if authorities == nil {
		return nil, nil
	}
	if _, err := a.verify(&connectionOf(r).asProxy, r.TLS.PeerCertificates, authorities); err != nil {
		return nil, err
	}
	if len(a.proxy.Names) == 0 {
		// Two files of authorities can be linked by an intermediate that neither holds, so only a request can show this.
		if user, err := a.userOfCertificate(r); user != nil || errors.Is(err, clientcert.ErrRevoked) {
			return nil, nil
		}
	} else if name := r.TLS.PeerCertificates[0].Subject.CommonName; !slices.Contains(a.proxy.Names, name) {
		return nil, fmt.Errorf("%w: %q is not an allowed name of a front proxy", ErrUnknownCertificate, name)
	}
	return a.proxy.user(r.Header), nil
}

func (p *FrontProxy) user(header http.Header) *User {
	name := firstValue(header, p.UserHeaders)
	if name == "" {
		return nil
	}
	user := &User{Name: name, UID: firstValue(header, p.UIDHeaders), Extra: p.extra(header), Forwarded: true}
	for _, key := range p.GroupHeaders {
		user.Groups = append(user.Groups, header.Values(key)...)
	}
	user.Groups = slices.DeleteFunc(user.Groups, func(group string) bool { return group == "" })
	if name != Anonymous && !user.In(Unauthenticated) {
		user.Groups = authenticated(user.Groups)
	}
	return user
}

func (p *FrontProxy) extra(header http.Header) (extra map[string][]string) {
	for _, prefix := range p.ExtraPrefixes {
		for name, values := range header {
			if len(name) < len(prefix) || !strings.EqualFold(name[:len(prefix)], prefix) {
				continue
			}
			if extra == nil {
				extra = map[string][]string{}
			}
			key := extraKey(name[len(prefix):])
			extra[key] = append(extra[key], values...)
		}
	}
	return extra
}

func firstValue(header http.Header, keys []string) string {
	for _, key := range keys {
		if value := header.Get(key); value != "" {
			return value
		}
	}
	return ""
}
