package httpapi

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/httpapi/auth"
)

func TestOtherSitesCannotWriteOnAnyRoute(t *testing.T) {
	d := openDoor(t, func(c *Config) {
		c.Extra = map[string]Extra{"/ours": {Method: "POST", Answer: func(*http.Request) (any, error) { panic("must not be called") }}}
	})
	require.Equal(t, http.StatusCreated, d.do(t, "POST", leasesPath, leaseNamed("a"), "Sec-Fetch-Site", "same-origin").StatusCode)
	revision := d.store.State().Revision()
	for _, path := range []string{leasesPath, leasesPath + "/a", "/api/v1/namespaces", "/api/v1/namespaces/ns/events", "/ours", "/unknown"} {
		for _, method := range []string{"POST", "PUT", "PATCH", "DELETE"} {
			got := d.do(t, method, path, leaseNamed("b"), "Sec-Fetch-Site", "cross-site")
			assert.Equal(t, http.StatusForbidden, got.StatusCode, "%s %s", method, path)
			assert.Contains(t, got.body, "another website")
		}
	}
	assert.Equal(t, revision, d.store.State().Revision())
}

func TestOnlyRequestsThatAnotherSiteCanForgeAreRejected(t *testing.T) {
	var (
		browser   = []string{"User-Agent", "Mozilla/5.0"}
		foreign   = []string{"Origin", "https://other.example"}
		own       = []string{"Origin", "https://example.com"}
		crossSite = []string{"Sec-Fetch-Site", "cross-site"}
		proxied   = []string{"X-Forwarded-For", "127.0.0.1"}
		socket    = []string{"Upgrade", "websocket", "Connection", "Upgrade"}
	)
	for _, c := range []struct {
		name, credential, method string
		header                   []string
		rejected                 bool
	}{
		{"form", "certificate", "POST", slices.Concat(browser, foreign, crossSite), true},
		{"form of a subdomain", "certificate", "POST", slices.Concat(browser, []string{"Sec-Fetch-Site", "same-site"}), true},
		{"form in an old browser", "certificate", "POST", slices.Concat(browser, foreign), true},
		{"form without credentials", "none", "POST", slices.Concat(browser, foreign), true},
		{"form through kubectl proxy", "token", "POST", slices.Concat(browser, foreign, crossSite, proxied), true},
		{"form through a front proxy", "front proxy", "POST", slices.Concat(browser, foreign, crossSite), true},
		{"WebSocket", "certificate", "GET", slices.Concat(browser, foreign, socket), true},
		{"WebSocket of a sandboxed frame", "certificate", "GET", slices.Concat(browser, []string{"Origin", "null"}, socket), true},
		{"WebSocket with an unused token", "certificate", "GET",
			slices.Concat(browser, foreign, socket, []string{"Sec-WebSocket-Protocol", "base64url.bearer.authorization.k8s.io.eA, x"}), true},

		{"link", "certificate", "GET", slices.Concat(browser, crossSite), false},
		{"own WebSocket", "certificate", "GET", slices.Concat(browser, own, socket), false},
		{"WebSocket with a token", "token", "GET", slices.Concat(browser, foreign, crossSite, socket), false},
		{"WebSocket of a program", "certificate", "GET", slices.Concat(foreign, socket), false},
		{"WebSocket of kubectl proxy's page", "certificate", "GET", slices.Concat(browser, foreign, proxied, socket), false},
		{"write of kubectl proxy's page", "certificate", "POST", slices.Concat(browser, foreign, proxied), false},
		{"write with a token", "token", "POST", slices.Concat(browser, foreign), false},
		{"write of a program through kube-apiserver", "front proxy", "POST", nil, false},
		{"write of a front proxy's page", "front proxy", "POST", slices.Concat(browser, foreign, []string{"Sec-Fetch-Site", "same-origin"}), false},
		{"write of a front proxy's page in an old browser", "front proxy", "POST", slices.Concat(browser, foreign), false},
		{"WebSocket through kube-apiserver", "front proxy", "GET", slices.Concat(browser, foreign, crossSite, socket), false},
	} {
		q := &request{http: httptest.NewRequest(c.method, "https://example.com/", nil)}
		for pair := range slices.Chunk(c.header, 2) {
			q.http.Header.Set(pair[0], pair[1])
		}
		if q.anonymous = c.credential == "none"; !q.anonymous {
			q.authenticated = &auth.User{Name: "ann", Forwarded: c.credential == "front proxy"}
		}
		if c.credential == "certificate" || c.credential == "front proxy" {
			q.http.TLS = &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{}}}
		}
		assert.Equal(t, c.rejected, q.checkOrigin() != nil, c.name)
	}
}
