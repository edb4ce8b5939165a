//go:build go1.25

package leaselock

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
)

const patience = 20 * time.Second

// keyPair is a self-signed certificate and its key, in PEM.
type keyPair struct{ cert, key string }

func newKeyPair(t *testing.T, name string) keyPair {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour),
		DNSNames: []string{"pod.test"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	return keyPair{string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))}
}

// node is an HTTP/2 server that responds with "USER@NAME". It rejects the user "revoked".
type node struct {
	*httptest.Server
	silent, unready atomic.Bool
	requests        atomic.Int32 // other than /readyz
	handler         atomic.Pointer[http.HandlerFunc]
}

func startNode(t *testing.T, name string, ca keyPair) *node {
	n := &node{}
	n.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user := r.Header.Get("Authorization")
		for _, cert := range r.TLS.PeerCertificates {
			user = cert.Subject.CommonName
		}
		switch handler := n.handler.Load(); {
		case user == "revoked":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/readyz" && n.unready.Load():
			w.WriteHeader(http.StatusInternalServerError)
		case r.URL.Path == "/readyz":
		case n.requests.Add(1) > 0 && handler != nil:
			(*handler)(w, r)
		default:
			fmt.Fprint(w, user, "@", name)
		}
	}))
	pair, err := tls.X509KeyPair([]byte(ca.cert), []byte(ca.key))
	require.NoError(t, err)
	n.TLS, n.EnableHTTP2 = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequestClientCert}, true
	n.Listener, n.Config.ErrorLog = mutedListener{n.Listener, &n.silent}, log.New(io.Discard, "", 0)
	n.StartTLS()
	t.Cleanup(n.kill)
	return n
}

func (n *node) serve(handler http.HandlerFunc) { n.handler.Store(&handler) }

func (n *node) kill() { _ = n.Config.Close() }

// mutedListener drops what the server sends while silent is set.
type mutedListener struct {
	net.Listener
	silent *atomic.Bool
}

type mutedConn struct {
	net.Conn
	silent *atomic.Bool
}

func (l mutedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return mutedConn{conn, l.silent}, err
}

func (c mutedConn) Write(data []byte) (int, error) {
	if c.silent.Load() {
		return len(data), nil
	}
	return c.Conn.Write(data)
}

// kubeconfigOf takes pairs of a context's name and URL. The first is the current context.
func kubeconfigOf(pairs ...string) string {
	clusters, contexts := "clusters:\n", "contexts:\n"
	for i := 0; i < len(pairs); i += 2 {
		clusters += fmt.Sprintf("- {name: %s, cluster: {certificate-authority: ca.crt, server: '%s'}}\n", pairs[i], pairs[i+1])
		contexts += fmt.Sprintf("- {name: %s, context: {cluster: %[1]s, user: u}}\n", pairs[i])
	}
	return "apiVersion: v1\nkind: Config\n" + clusters + contexts + "current-context: " + pairs[0] + "\nusers:\n- {name: u, user: {" + userFiles + "}}\n"
}

const userFiles = "client-certificate: tls.crt, client-key: tls.key"

// scene has two nodes, and the files of the user alice, who prefers a.
type scene struct {
	t      *testing.T
	ca     keyPair
	a, b   *node
	dir    string
	files  map[string]string
	dialer *dialer
	config *rest.Config
	client rest.Interface
}

func newScene(t *testing.T) *scene {
	t.Parallel()
	s := &scene{t: t, ca: newKeyPair(t, "ca"), dir: t.TempDir(), dialer: newDialer()}
	s.a, s.b = startNode(t, "a", s.ca), startNode(t, "b", s.ca)
	s.files = map[string]string{"kubeconfig": kubeconfigOf("node-0", s.a.URL, "node-1", s.b.URL), "ca.crt": s.ca.cert}
	s.issue("alice")
	return s
}

func (s *scene) issue(user string) {
	pair := newKeyPair(s.t, user)
	s.files["tls.crt"], s.files["tls.key"] = pair.cert, pair.key
}

// project replaces the files as kubelet does in a volume, and returns the kubeconfig's path.
func (s *scene) project() string {
	version, data := s.t.TempDir(), filepath.Join(s.dir, "..data")
	for name, content := range s.files {
		require.NoError(s.t, os.WriteFile(filepath.Join(version, name), []byte(content), 0o600))
		_ = os.Symlink(filepath.Join("..data", name), filepath.Join(s.dir, name)) // exists after the first call
	}
	require.NoError(s.t, os.Symlink(version, data+"_tmp"))
	require.NoError(s.t, os.Rename(data+"_tmp", data))
	return filepath.Join(s.dir, "kubeconfig")
}

func (s *scene) load() *scene {
	var err error
	s.config, err = loadConfig(s.project(), s.dialer)
	require.NoError(s.t, err)
	s.config.QPS = -1
	s.client = coordination.NewForConfigOrDie(s.config).RESTClient()
	return s
}

// connect loads the files and connects to a, however busy the machine is.
func (s *scene) connect() *scene {
	s.b.silent.Store(true)
	defer s.b.silent.Store(false)
	require.Contains(s.t, s.load().must("GET"), "@a")
	s.a.requests.Store(0)
	return s
}

// reload projects the files, and returns once the client has read them.
func (s *scene) reload() {
	s.project()
	f := s.config.Transport.(*failover)
	var current *cluster
	require.Eventually(s.t, func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.reloading == nil {
			f.reloading, current = make(chan struct{}), f.cluster
		}
		return current != nil
	}, patience, time.Millisecond)
	f.reload(current)
}

func (s *scene) do(method string) (string, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	request := s.client.Verb(method)
	if method == "PUT" {
		request.Body([]byte("payload"))
	}
	body, err := request.DoRaw(ctx)
	require.NoError(s.t, ctx.Err())
	return string(body), err
}

func (s *scene) must(method string) string {
	s.t.Helper()
	body, err := s.do(method)
	require.NoError(s.t, err)
	return body
}
