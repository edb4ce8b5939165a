package peerport

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http/httptest"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/certtest"
)

// network is a set of nodes on loopback that know each other's ports.
type network struct {
	*certtest.Authority
	ports map[string]string
}

func (w *network) open(t *testing.T, id string, certificate tls.Certificate) *Port {
	return w.openRotating(t, id, func() *tls.Certificate { return &certificate }, func() *x509.CertPool { return w.Roots })
}

// openRotating opens a node that calls certificate and roots at each handshake.
func (w *network) openRotating(t *testing.T, id string, certificate func() *tls.Certificate, roots func() *x509.CertPool) *Port {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	w.ports[id] = listener.Addr().String()
	p := Listen(Config{
		ID:          id,
		Certificate: certificate,
		Roots:       roots,
		Listener:    listener,
		Resolve: func(id string) []string {
			if port, ok := w.ports[id]; ok {
				return []string{port}
			}
			return nil
		},
		Member: func(id string) bool { return slices.Contains([]string{"a", "b", "c"}, id) },
		Logger: hclog.NewNullLogger(),
	})
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	return p
}

func newNetwork(t *testing.T) *network { return &network{certtest.New(t), make(map[string]string)} }

func TestACallNamesItsCaller(t *testing.T) {
	w := newNetwork(t)
	a := w.open(t, "a", w.Issue(t, "a"))
	b := w.open(t, "b", w.Issue(t, "", "b.example.com", "b"))
	for caller, callee := range map[*Port]*Port{a: b, b: a} {
		called, err := caller.DialCall(t.Context(), callee.config.ID)
		require.NoError(t, err)
		defer called.Close()
		conn, id, err := callee.acceptCall(t.Context())
		require.NoError(t, err)
		defer conn.Close()
		assert.Equal(t, caller.config.ID, id)
		_, err = called.Write([]byte("x"))
		require.NoError(t, err)
		_, err = io.ReadFull(conn, make([]byte, 1))
		require.NoError(t, err)
	}
}

func TestOnlyTheNodeThatWasDialedIsSpokenTo(t *testing.T) {
	w := newNetwork(t)
	a := w.open(t, "a", w.Issue(t, "a"))
	w.open(t, "c", w.Issue(t, "c"))
	w.ports["b"] = w.ports["c"] // b's address now belongs to another member
	_, err := a.DialCall(t.Context(), "b")
	require.ErrorIs(t, err, ErrWrongPeer)
	_, err = a.DialCall(t.Context(), "stranger")
	require.ErrorIs(t, err, ErrNotMember)
}

func TestWhoCallsTheAPIInsteadOfAPeerHearsOfIt(t *testing.T) {
	w := newNetwork(t)
	a := w.open(t, "a", w.Issue(t, "a"))
	api := httptest.NewTLSServer(nil)
	defer api.Close()
	w.ports["b"] = api.Listener.Addr().String()
	_, err := a.DialCall(t.Context(), "b")
	require.ErrorContains(t, err, "--peer-listen")
}

func TestStrangersAreRefused(t *testing.T) {
	w := newNetwork(t)
	b := w.open(t, "b", w.Issue(t, "b"))
	let := make(chan string, 16) // addresses of the accepted connections
	go func() {
		for {
			conn, _, err := b.acceptCall(t.Context())
			if err != nil {
				return
			}
			let <- conn.RemoteAddr().String()
			conn.Close()
		}
	}()
	foreign := newNetwork(t)
	for name, config := range map[string]*tls.Config{
		"no certificate":      {},
		"another authority":   {Certificates: []tls.Certificate{foreign.Issue(t, "a")}},
		"not a member":        {Certificates: []tls.Certificate{w.Issue(t, "stranger", "stranger.example.com")}},
		"names two members":   {Certificates: []tls.Certificate{w.Issue(t, "a", "c")}},
		"an older TLS":        {Certificates: []tls.Certificate{w.Issue(t, "a")}, MaxVersion: tls.VersionTLS12},
		"no protocol":         {Certificates: []tls.Certificate{w.Issue(t, "a")}, NextProtos: []string{}},
		"an unknown protocol": {Certificates: []tls.Certificate{w.Issue(t, "a")}, NextProtos: []string{"h2"}},
	} {
		t.Run(name, func(t *testing.T) {
			config.InsecureSkipVerify = true
			if config.NextProtos == nil {
				config.NextProtos = []string{protocolCall}
			}
			conn, err := tls.Dial("tcp", w.ports["b"], config)
			if err == nil { // TLS 1.3: the client's handshake ends before the server has checked its certificate
				defer conn.Close()
				require.NoError(t, conn.SetReadDeadline(time.Now().Add(30*time.Second)))
				_, err = conn.Read(make([]byte, 1))
				require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
			}
			require.Error(t, err)
		})
	}
	// The port still serves members, and has accepted no other node before.
	a := w.open(t, "a", w.Issue(t, "a"))
	called, err := a.DialCall(t.Context(), "b")
	require.NoError(t, err)
	defer called.Close()
	assert.Equal(t, called.LocalAddr().String(), <-let)
}

func TestSilentConnectionsDoNotKeepMembersOut(t *testing.T) {
	w := newNetwork(t)
	b := w.open(t, "b", w.Issue(t, "b"))
	a := w.open(t, "a", w.Issue(t, "a"))
	for range 10 * maxHandshakes { // if each kept its place until its timeout, a member would wait for 50 s
		conn, err := net.Dial("tcp", w.ports["b"])
		require.NoError(t, err)
		defer conn.Close()
	}
	called, err := a.DialCall(t.Context(), "b")
	require.NoError(t, err)
	defer called.Close()
	_, id, err := b.acceptCall(t.Context())
	require.NoError(t, err)
	assert.Equal(t, "a", id)
}
