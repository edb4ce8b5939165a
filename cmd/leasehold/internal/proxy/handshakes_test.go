package proxy

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The broken port always has the fewest connections, because the clients of the other one stay.
func TestABackendWhoseHandshakesFailBlocksNoClient(t *testing.T) {
	for name, broken := range map[string]func(config *tls.Config){
		"the client rejects the certificate": func(config *tls.Config) { config.Certificates[0].Certificate = [][]byte{unsigned(config)} },
		"the node rejects the client":        func(config *tls.Config) { config.ClientAuth = tls.RequireAnyClientCert },
		"the node has no certificate": func(config *tls.Config) {
			config.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return nil, errors.New("no certificate") }
		},
	} {
		for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
			t.Run(name+" in "+tls.VersionName(version), func(t *testing.T) {
				a, b, healthy := startNode(t, "a"), startNode(t, "b"), startNode(t, "healthy")
				faulty := &node{Server: httptest.NewUnstartedServer(http.NotFoundHandler())}
				faulty.TLS = &tls.Config{Certificates: []tls.Certificate{a.TLS.Certificates[0]}, MaxVersion: version, SessionTicketsDisabled: true}
				broken(faulty.TLS)
				faulty.StartTLS()
				t.Cleanup(faulty.Close)
				p, address := balance(t, []string{faulty.port(), healthy.port()}, a, b)

				failures := 0
				for range 40 {
					client := &http.Client{Transport: a.Client().Transport.(*http.Transport).Clone()}
					t.Cleanup(client.CloseIdleConnections)
					if response, err := client.Head("https://" + address); err != nil {
						failures++
					} else {
						response.Body.Close()
					}
					require.Eventually(t, func() bool { return failed(p.backends.all()[0]) == failures }, patience, time.Millisecond)
				}
				assert.LessOrEqual(t, failures, failedHandshakes+40/trialEvery)
				assert.Greater(t, failures, failedHandshakes, "a repair would go unnoticed")
			})
		}
	}
}

func TestUnusedConnectionsAreNoFailedHandshakes(t *testing.T) {
	const finishedBytes, closeNotify = 64, 24
	for name, rest := range map[string]func(*handshake){
		"a TCP health check":           nil,
		"the client closes a spare":    func(h *handshake) { h.fromClient(0); h.fromNode(closeNotify) },
		"the node closes an idle one":  func(h *handshake) { time.Sleep(10 * time.Second); h.fromNode(closeNotify) },
		"the proxy cuts a waiting one": func(*handshake) {},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, a, _, _ := twoBackends(t, 0)
			h := &handshake{backends: s, backend: a, client: new(client)}
			if rest != nil {
				h.fromClient(1500)
				h.fromNode(2000)
				h.fromClient(finishedBytes)
				assert.Zero(t, s.handshaking(), name)
				rest(h)
			}
			h.end()
			assert.Zero(t, a.failed, name)
			assert.Zero(t, s.handshaking(), name)
		})
	}
}

// balance runs a balancer to further ports of nodes, and waits until all are ready.
func balance(t *testing.T, ports []string, nodes ...*node) (*Proxy, string) {
	pool := x509.NewCertPool()
	pool.AddCert(nodes[0].Certificate())
	config := Config{ForwardPorts: ports, TLS: func() *tls.Config { return &tls.Config{RootCAs: pool} }, Timeout: patience}
	for _, n := range nodes {
		config.Backends = append(config.Backends, n.address())
	}
	p, err := New(config)
	require.NoError(t, err)
	address := run(t, p)
	require.Eventually(t, func() bool { return len(p.backends.away()) == 0 }, patience, time.Millisecond)
	return p, address
}

// unsigned returns the configuration's certificate with an invalid signature.
func unsigned(config *tls.Config) []byte {
	der := append([]byte(nil), config.Certificates[0].Certificate[0]...)
	der[len(der)-1]++
	return der
}

func failed(b *backend) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.failed
}
