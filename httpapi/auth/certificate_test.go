package auth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"encoding/json"
	"errors"
	"math/big"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// TestClientCertificates uses real handshakes.
func TestClientCertificates(t *testing.T) {
	ca, other := newAuthority(t), newAuthority(t)
	known := New(knownTokens(t), false)
	known.Authorities = ca.always()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, err := known.Authenticate(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusUnauthorized)
			return
		}
		json.NewEncoder(w).Encode(user)
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	server.Config.ConnContext = Connection
	server.StartTLS()
	defer server.Close()

	subject := pkix.Name{CommonName: "alice", Organization: []string{"ops", "dev"}}
	alice := ca.issue(t, &x509.Certificate{Subject: subject})
	user, code := ask(t, server, alice, "")
	assert.Equal(t, http.StatusOK, code)
	assert.Equal(t, "alice", user.Name)
	assert.ElementsMatch(t, []string{"ops", "dev", Authenticated}, user.Groups)
	digest := sha256.Sum256(alice.Certificate[0])
	assert.Equal(t, map[string][]string{"authentication.kubernetes.io/credential-id": {"X509SHA256=" + hex.EncodeToString(digest[:])}}, user.Extra)

	for _, token := range []string{"user-token", "unknown"} {
		user, _ = ask(t, server, alice, token)
		assert.Equal(t, "alice", user.Name, "a certificate counts before a token")
	}
	user, _ = ask(t, server, ca.issue(t, &x509.Certificate{Subject: pkix.Name{Organization: []string{Masters}}}), "")
	assert.Zero(t, user, "a certificate without a name is nobody's")

	for name, bad := range map[string]tls.Certificate{
		"another authority's": other.issue(t, &x509.Certificate{Subject: subject}),
		"expired":             ca.issue(t, &x509.Certificate{Subject: subject, NotAfter: time.Now().Add(-time.Hour)}),
		"a server's":          ca.issue(t, &x509.Certificate{Subject: subject, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}),
	} {
		_, code = ask(t, server, bad, "")
		assert.Equal(t, http.StatusUnauthorized, code, name)
		user, _ = ask(t, server, bad, "user-token")
		assert.Equal(t, "user", user.Name, "a good token beside %s", name)
	}
}

// The user of a certificate is cached for its connection, until the certificate expires or the authorities change.
func TestCertificatesAreVerifiedAgainWhenThatMayHaveChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, other := newAuthority(t), newAuthority(t)
		a := New(nil, false)
		a.Authorities = ca.always()
		r := ca.request(t, &x509.Certificate{Subject: pkix.Name{CommonName: "alice"}})
		r = r.WithContext(Connection(r.Context(), nil))
		user, err := a.Authenticate(r)
		require.NoError(t, err)
		assert.Equal(t, "alice", user.Name)
		assert.Zero(t, testing.AllocsPerRun(10, func() { a.Authenticate(r) }), "each heartbeat comes by here")

		a.Authorities = other.always()
		_, err = a.Authenticate(r)
		assert.ErrorIs(t, err, ErrUnknownCertificate)
		a.Authorities = func() *x509.CertPool { return nil }
		user, err = a.Authenticate(r)
		require.NoError(t, err)
		assert.Nil(t, user, "nobody vouches for anybody")
		a.Authorities = ca.always()
		_, err = a.Authenticate(r)
		require.NoError(t, err)

		time.Sleep(2 * time.Hour)
		_, err = a.Authenticate(r)
		assert.ErrorIs(t, err, ErrUnknownCertificate)
	})
}

// revokedOne lists one certificate, and counts the checks.
type revokedOne struct {
	certificate *x509.Certificate
	checks      int
}

func (r *revokedOne) Check(chain []*x509.Certificate) error {
	if r.checks++; slices.ContainsFunc(chain, r.certificate.Equal) {
		return errors.New("listed")
	}
	return nil
}

func TestEachCertificateOfAChainCanBeRevoked(t *testing.T) {
	root := newAuthority(t)
	pair := root.issue(t, &x509.Certificate{Subject: pkix.Name{CommonName: "team"}, IsCA: true, BasicConstraintsValid: true})
	intermediate, err := x509.ParseCertificate(pair.Certificate[0])
	require.NoError(t, err)
	team := authority{intermediate, pair.PrivateKey.(*ecdsa.PrivateKey)}
	r := team.request(t, &x509.Certificate{Subject: pkix.Name{CommonName: "alice"}})
	r.TLS.PeerCertificates = append(r.TLS.PeerCertificates, intermediate)
	r = r.WithContext(Connection(r.Context(), nil))
	var list *revokedOne
	a := New(nil, false)
	a.Authorities, a.Revocations = root.always(), func() Revocations { return list }
	for _, listed := range []*x509.Certificate{r.TLS.PeerCertificates[0], intermediate, root.cert} {
		list = &revokedOne{}
		assert.Zero(t, testing.AllocsPerRun(10, func() { _, err = a.Authenticate(r) }))
		require.NoError(t, err)
		assert.Equal(t, 1, list.checks)
		list = &revokedOne{certificate: listed}
		_, err = a.Authenticate(r)
		assert.EqualError(t, err, "listed")
	}

	a.TrustFrontProxy(FrontProxy{}, team.always())
	r.Header.Set("X-Remote-User", "root")
	_, err = a.Authenticate(r)
	assert.EqualError(t, err, "listed", "a revoked user does not become a front proxy")
}

func TestOnlyACertificateThatWasACredentialCanBeLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		users, proxies := newAuthority(t), newAuthority(t)
		a := New(nil, false)
		a.Authorities = users.always()
		a.TrustFrontProxy(FrontProxy{}, proxies.always())
		alice := &x509.Certificate{Subject: pkix.Name{CommonName: "alice"}}
		requests := []*http.Request{
			users.request(t, alice), proxies.request(t, alice), users.request(t, &x509.Certificate{}), newAuthority(t).request(t, alice), request(),
		}
		for i, r := range requests {
			requests[i] = r.WithContext(Connection(r.Context(), nil))
			_, _ = a.Authenticate(requests[i])
			assert.False(t, a.CertificateLost(requests[i].Context()), i)
		}
		time.Sleep(2 * time.Hour)
		for i, r := range requests {
			assert.Equal(t, i < 2, a.CertificateLost(r.Context()), i)
		}
	})
}

func TestUIDOfACertificate(t *testing.T) {
	ca := newAuthority(t)
	a := New(nil, false)
	a.Authorities = ca.always()
	for name, c := range map[string]struct {
		uids []string
		want string
		err  error
	}{
		"none":  {nil, "", nil},
		"one":   {[]string{"7"}, "7", nil},
		"two":   {[]string{"7", "8"}, "", ErrUnknownCertificate},
		"empty": {[]string{""}, "", ErrUnknownCertificate},
	} {
		subject := pkix.Name{CommonName: "alice"}
		for _, uid := range c.uids {
			subject.ExtraNames = append(subject.ExtraNames, pkix.AttributeTypeAndValue{Type: asn1.ObjectIdentifier{1, 3, 6, 1, 4, 1, 57683, 2}, Value: uid})
		}
		user, err := a.Authenticate(ca.request(t, &x509.Certificate{Subject: subject}))
		require.ErrorIs(t, err, c.err, name)
		if err == nil {
			assert.Equal(t, c.want, user.UID, name)
		}
	}
}

// ask sends a request with a certificate and, unless it is empty, a token.
func ask(t *testing.T, server *httptest.Server, cert tls.Certificate, token string) (User, int) {
	t.Helper()
	transport := server.Client().Transport.(*http.Transport).Clone()
	defer transport.CloseIdleConnections()
	// With Certificates, the client would not send a certificate that the server's authorities did not sign.
	transport.TLSClientConfig.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &cert, nil }
	r, err := http.NewRequest("GET", server.URL, nil)
	require.NoError(t, err)
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	answer, err := (&http.Client{Transport: transport}).Do(r)
	require.NoError(t, err)
	defer answer.Body.Close()
	var user User
	if answer.StatusCode == http.StatusOK {
		require.NoError(t, json.NewDecoder(answer.Body).Decode(&user))
	}
	return user, answer.StatusCode
}

type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

func newAuthority(t *testing.T) authority {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "ca"},
		NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return authority{cert, key}
}

// always returns a function for Authenticator.Authorities that returns this authority alone.
func (a authority) always() func() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.cert)
	return func() *x509.CertPool { return pool }
}

// issue signs a certificate. Unless the template says otherwise, it is a client certificate that is valid for an hour.
func (a authority) issue(t *testing.T, template *x509.Certificate) tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template.SerialNumber = big.NewInt(2)
	if template.NotAfter.IsZero() {
		template.NotAfter = time.Now().Add(time.Hour)
	}
	if template.ExtKeyUsage == nil {
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, &key.PublicKey, a.key)
	require.NoError(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// request returns a request whose client has a certificate from this template.
func (a authority) request(t *testing.T, template *x509.Certificate) *http.Request {
	leaf, err := x509.ParseCertificate(a.issue(t, template).Certificate[0])
	require.NoError(t, err)
	r := request()
	r.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}
	return r
}
