package httpapi

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/auth/rbac"
)

// tenMinuteTLS returns a configuration for both sides, whose self-signed certificate expires in ten minutes.
func tenMinuteTLS(t *testing.T, subject pkix.Name) *tls.Config {
	public, key, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{Subject: subject, DNSNames: []string{"node"}, NotAfter: time.Now().Add(10 * time.Minute)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	require.NoError(t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	pool := x509.NewCertPool()
	pool.AddCert(leaf)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}}, RootCAs: pool, ClientCAs: pool, ServerName: "node"}
}

// pipeEnds is a net.Listener of net.Pipe.
type pipeEnds chan net.Conn

func (p pipeEnds) Addr() net.Addr { return &net.TCPAddr{} }
func (p pipeEnds) Close() error   { close(p); return nil }

func (p pipeEnds) Accept() (net.Conn, error) {
	if conn, open := <-p; open {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (p pipeEnds) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	p <- server
	return client, nil
}

// streamRig is a server on an in-memory network, for synctest. plain-user may do everything until rights is replaced.
type streamRig struct {
	*door
	users    *auth.Authenticator
	rights   *rbac.Current
	tls      *tls.Config
	listener pipeEnds
	open     atomic.Int64 // handlers
}

func newStreamRig(t *testing.T, change func(*Config)) *streamRig {
	var manifests rbac.Manifests
	require.NoError(t, manifests.Add("a.yaml", []byte(`{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: a},
  roleRef: {kind: ClusterRole, name: cluster-admin}, subjects: [{kind: User, name: plain-user}]}`)))
	policy, err := rbac.New(&manifests)
	require.NoError(t, err)
	g := &streamRig{users: knownTokens(), rights: rbac.NewCurrent(policy), tls: tenMinuteTLS(t, pkix.Name{CommonName: "plain-user"}), listener: make(pipeEnds)}
	g.tls.SessionTicketsDisabled = true // a pipe has no buffer for them
	g.tls.ClientAuth, g.users.Authorities = tls.RequestClientCert, func() *x509.CertPool { return g.tls.ClientCAs }
	endless := func(w io.Writer) (err error) {
		for ; err == nil; time.Sleep(time.Second) {
			_, err = w.Write(make([]byte, 8<<10))
		}
		return err
	}
	config := Config{Authenticator: g.users, Rights: g.rights, Extra: map[string]Extra{
		"/download": {Method: "GET", Stream: func(*http.Request) (func(io.Writer) error, error) { return endless, nil }},
	}}
	change(&config)
	handler, err := New(config, newOneNode(t))
	require.NoError(t, err)
	server := NewHTTPServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.open.Add(1)
		defer g.open.Add(-1)
		handler.ServeHTTP(w, r)
	}), g.tls, nil)
	go server.ServeTLS(g.listener, "", "")
	t.Cleanup(func() {
		server.Close()
		time.Sleep(time.Minute)
	})
	g.door = &door{server: &httptest.Server{URL: "https://node"}, client: &http.Client{Transport: g.transport(true, false)}}
	return g
}

func (g *streamRig) transport(http2, certificate bool) *http.Transport {
	config := &tls.Config{RootCAs: g.tls.RootCAs}
	if certificate {
		config.Certificates = g.tls.Certificates
	}
	return &http.Transport{
		TLSClientConfig: config, ForceAttemptHTTP2: http2, HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10},
		DialContext: g.listener.dial,
	}
}

// start opens a stream as plain-user, who has a "token" or a "certificate", or uses the token for "impersonation".
func (g *streamRig) start(t *testing.T, protocol, path, credential string) io.Reader {
	r, _ := http.NewRequest("GET", g.server.URL+path, nil)
	if protocol == "websocket" {
		r.Header = http.Header{"Origin": {g.server.URL}, "Connection": {"Upgrade"}, "Upgrade": {"websocket"},
			"Sec-Websocket-Version": {"13"}, "Sec-Websocket-Key": {"MDEyMzQ1Njc4OWFiY2RlZg=="}}
	}
	switch {
	case credential == "certificate":
	case protocol == "websocket":
		r.Header.Set(webSocketProtocolHeader, "chat, base64url.bearer.authorization.k8s.io."+base64.RawURLEncoding.EncodeToString([]byte(userToken)))
	default:
		r.Header.Set("Authorization", "Bearer "+userToken)
	}
	if credential == "impersonation" {
		r.Header["Impersonate-User"], r.Header["Impersonate-Group"] = []string{"root"}, []string{auth.Masters}
	}
	response, err := g.transport(protocol == "http2", credential == "certificate").RoundTrip(r)
	require.NoError(t, err)
	t.Cleanup(func() { response.Body.Close() })
	require.LessOrEqual(t, response.StatusCode, 200)
	require.Equal(t, protocol == "http2", response.ProtoMajor == 2)
	return response.Body
}

func TestStreamsEndWhenTheyLoseTheirAccess(t *testing.T) {
	unbind := func(g *streamRig) { g.rights.Set(rbac.Shipped()) }
	for name, c := range map[string]struct {
		credential string
		lose       func(*streamRig)
	}{
		"token removed":        {"token", func(g *streamRig) { g.users.SetTokens(nil) }},
		"binding removed":      {"certificate", unbind},
		"impersonation denied": {"impersonation", unbind},
		"certificate expired":  {"certificate", func(*streamRig) { time.Sleep(5 * time.Minute) }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := newStreamRig(t, func(*Config) {})
				for _, protocol := range []string{"http1", "http2", "websocket"} {
					for _, path := range []string{leasesPath + "?watch=true", "/api/v1/namespaces?watch=true", "/download"} {
						if path == "/download" && protocol == "websocket" {
							continue
						}
						body := g.start(t, protocol, path, c.credential)
						go func() {
							data, err := io.ReadAll(body)
							assert.NotContains(t, string(data), "ERROR", "client-go would list again")
							if path == "/download" || name != "certificate expired" {
								assert.Equal(t, path == "/download", err != nil, "%s %s: %v", protocol, path, err)
							}
						}()
					}
				}
				time.Sleep(5 * time.Minute)
				require.EqualValues(t, 8, g.open.Load())
				assert.Contains(t, metricsOf(t, g.door, "authentication_attempts{"), `authentication_attempts{result="success"} 9`)
				c.lose(g)
				time.Sleep(time.Minute)
				assert.Zero(t, g.open.Load())
			})
		})
	}
}

func TestAWatchLosesItsAccessThoughItsClientDoesNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newStreamRig(t, func(*Config) {})
		for _, protocol := range []string{"http1", "http2", "websocket"} {
			g.start(t, protocol, leasesPath+"?watch=true", "token")
		}
		g.rights.Set(rbac.Shipped())
		time.Sleep(19 * time.Second) // just before the first check, so that no limit on stalled writes applies
		large := fmt.Sprintf(`{"metadata":{"name":"a","annotations":{"a":%q}}}`, strings.Repeat("a", 200<<10))
		require.Equal(t, 201, g.do(t, "POST", leasesPath, large).StatusCode)
		time.Sleep(stallTimeout - time.Second)
		assert.Zero(t, g.open.Load())
	})
}

func TestAnUnavailableAuthorizerEndsNoWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newStreamRig(t, func(c *Config) { c.Rights = silentCluster{c.Rights} })
		g.start(t, "http2", leasesPath+"?watch=true", "token")
		g.rights.Set(rbac.Shipped())
		time.Sleep(5 * time.Minute)
		require.EqualValues(t, 1, g.open.Load())
		g.users.SetTokens(nil)
		time.Sleep(time.Minute)
		assert.Zero(t, g.open.Load())
	})
}

func TestACertificateWithoutACommonNameIsExplained(t *testing.T) {
	var log strings.Builder
	nameless, users := tenMinuteTLS(t, pkix.Name{}), knownTokens()
	users.Authorities = func() *x509.CertPool { return nameless.ClientCAs }
	handler, err := New(Config{Authenticator: users, Logger: hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Debug})}, newOneNode(t))
	require.NoError(t, err)
	for token, code := range map[string]int{"": 401, userToken: 200} {
		log.Reset()
		r, w := httptest.NewRequest("GET", "https://node/apis", nil), httptest.NewRecorder()
		r.TLS.PeerCertificates = []*x509.Certificate{nameless.Certificates[0].Leaf}
		r.Header.Set("Authorization", "Bearer "+token)
		handler.ServeHTTP(w, r)
		assert.Equal(t, code, w.Code)
		assert.Equal(t, code == 401, strings.Contains(log.String(), "has no common name"))
	}
}
