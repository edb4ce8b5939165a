package auth

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
)

// Errors about credentials. Both are a 401, even where anonymous requests are allowed.
var (
	ErrUnknownToken       = errors.New("unknown bearer token")
	ErrUnknownCertificate = errors.New("client certificate is not signed by a trusted CA, or is not valid at this time")
)

// Authenticator finds the user of a request by a front proxy's headers, client certificate or bearer token. The TLS handshake must request the
// certificate and need not verify it. Tokens, issuers and the rule for anonymous requests can be replaced while requests are
// authenticated.
type Authenticator struct {
	// Authorities returns the authorities whose client certificates are accepted now. It must return the same pool until they
	// change, since users are cached by the pool. If it is nil or returns nil, no certificate is accepted. Set it before the first
	// request.
	Authorities func() *x509.CertPool
	// Revocations returns the present list, which applies to users and front proxies. It may be nil. Set it before the first request.
	Revocations func() Revocations
	// CertificateGroups are added to the user of each client certificate. Set it before the first request.
	CertificateGroups []string

	proxy            FrontProxy
	proxyAuthorities func() *x509.CertPool

	tokens  atomic.Pointer[Tokens]
	issuers atomic.Pointer[Issuers]
	nobody  atomic.Pointer[strangers]
}

// Issuers authenticates users by the tokens of external issuers.
type Issuers interface {
	// Authenticate returns the user of a token, or nil and no error if no issuer issued it. It may wait some seconds for new keys.
	// The number of callers that wait is bounded.
	Authenticate(token string) (*User, error)
}

// strangers decides which requests without credentials get the user Anonymous.
type strangers struct {
	welcome bool
	paths   []string // the only paths for it; nil means all paths
}

// anonymous is the user of a request without credentials.
var anonymous = &User{Name: Anonymous, Groups: []string{Unauthenticated}}

// New returns an Authenticator with these tokens, of which there may be none. If welcome, a request without credentials gets the
// user Anonymous.
func New(tokens Tokens, welcome bool) *Authenticator {
	a := &Authenticator{}
	a.SetTokens(tokens)
	a.SetIssuers(nil)
	a.SetAnonymous(welcome, nil)
	return a
}

// SetTokens replaces all tokens.
func (a *Authenticator) SetTokens(tokens Tokens) { a.tokens.Store(&tokens) }

// HasTokens reports whether there is a static token.
func (a *Authenticator) HasTokens() bool { return len(*a.tokens.Load()) > 0 }

// SetIssuers replaces the issuers that check a token which is not among the tokens. Nil means no issuers.
func (a *Authenticator) SetIssuers(issuers Issuers) { a.issuers.Store(&issuers) }

// SetAnonymous decides whether a request without credentials gets the user Anonymous: on these paths, or on all if paths is nil.
func (a *Authenticator) SetAnonymous(welcome bool, paths []string) {
	a.nobody.Store(&strangers{welcome, paths})
}

// AcceptsAnonymous reports whether a request without credentials gets the user Anonymous on any path.
func (a *Authenticator) AcceptsAnonymous() bool { return a.nobody.Load().welcome }

// Authenticate returns the user of a request. Without credentials this is Anonymous, or nil where anonymous requests are rejected.
// Basic authentication and a malformed Authorization header count as no credentials.
//
// As in kube-apiserver, a front proxy comes first, then a certificate, then a token. One valid credential is enough even beside invalid
// ones. Errors: ErrUnknownToken, ErrUnknownCertificate. Their text is for the log and not for the client. It contains no part of a
// token. An error wraps the x509.CertificateInvalidError of an expired certificate only if a trusted CA has signed it.
func (a *Authenticator) Authenticate(r *http.Request) (*User, error) {
	user, asProxy := a.userOfFrontProxy(r)
	if user != nil {
		return user, nil
	}
	user, asUser := a.userOfCertificate(r)
	if user != nil {
		return user, nil
	}
	socketToken, refusal := takeSocketToken(r.Header)
	for _, token := range [...]string{socketToken, bearer(r)} {
		if token == "" {
			continue
		}
		if user, refusal = a.userOf(token); user != nil {
			return user, nil
		}
	}
	if err := errors.Join(asUser, asProxy, refusal); err != nil {
		return nil, err
	}
	return a.stranger(r), nil
}

// userOf returns the user of a token, or ErrUnknownToken with the reasons of the issuers.
func (a *Authenticator) userOf(token string) (*User, error) {
	if user := a.tokens.Load().user(token); user != nil {
		return user, nil
	}
	if issuers := *a.issuers.Load(); issuers != nil {
		user, err := issuers.Authenticate(token)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%w: %s", ErrUnknownToken, without(token, err.Error()))
		case user != nil:
			return user, nil
		}
	}
	return nil, ErrUnknownToken
}

// maxReason bounds the issuers' reasons for rejecting a token, in bytes.
const maxReason = 512

// without removes a token from a text, and also each part of the token between its dots, since a part reveals content by itself.
func without(token, text string) string {
	for _, part := range append([]string{token}, strings.Split(token, ".")...) {
		if len(part) >= 8 { // a shorter part is no secret, and may occur in any text
			text = strings.ReplaceAll(text, part, "...")
		}
	}
	if len(text) > maxReason {
		text = strings.ToValidUTF8(text[:maxReason], "") + "..."
	}
	return text
}

func (a *Authenticator) stranger(r *http.Request) *User {
	nobody := a.nobody.Load()
	if !nobody.welcome || nobody.paths != nil && !slices.Contains(nobody.paths, r.URL.Path) {
		return nil
	}
	return anonymous
}

// bearer returns the token of an Authorization header, "" if there is none.
func bearer(r *http.Request) string {
	scheme, rest, _ := strings.Cut(strings.TrimSpace(r.Header.Get("Authorization")), " ")
	if !strings.EqualFold(scheme, "bearer") {
		return ""
	}
	token, _, _ := strings.Cut(rest, " ")
	return token
}

// Misplaced reports whether the Authorization header has more than one blank before its token, so that the token is not found. The
// caller should log a warning about the client.
func Misplaced(r *http.Request) bool {
	scheme, rest, _ := strings.Cut(strings.TrimSpace(r.Header.Get("Authorization")), " ")
	return strings.EqualFold(scheme, "bearer") && strings.HasPrefix(rest, " ")
}
