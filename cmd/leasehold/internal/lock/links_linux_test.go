package lock

import (
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"
)

// link forwards TCP connections. While it is silent, connections stay open and their bytes wait.
type link struct {
	listener net.Listener
	passing  sync.RWMutex // locked while the link is silent
	heal     func()
	refuse   func() // closes the port and its connections
}

func (s *scene) link(to string) *link {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(s.t, err)
	closed := make(chan struct{})
	l := &link{listener: listener, heal: func() {}, refuse: sync.OnceFunc(func() { listener.Close(); close(closed) })}
	s.t.Cleanup(func() { l.refuse(); l.heal() })
	go func() {
		for {
			in, err := listener.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", to)
			if err != nil {
				in.Close()
				continue
			}
			go l.pump(in, out)
			go l.pump(out, in)
			go func() { <-closed; in.Close(); out.Close() }()
		}
	}()
	return l
}

func (l *link) address() string { return l.listener.Addr().String() }

func (l *link) silence() {
	l.passing.Lock()
	l.heal = sync.OnceFunc(l.passing.Unlock)
}

func (l *link) pump(from, to net.Conn) {
	defer to.Close()
	for buffer := make([]byte, 32<<10); ; {
		n, err := from.Read(buffer)
		l.passing.RLock()
		_, failed := to.Write(buffer[:n])
		l.passing.RUnlock()
		if err != nil || failed != nil {
			return
		}
	}
}

// through returns the flag for a kubeconfig whose requests go to a handler, which may pass them on to the server.
func (s *scene) through(handle func(w http.ResponseWriter, r *http.Request, server http.Handler)) string {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: s.address()})
	transport, err := rest.TransportFor(s.config(s.address()))
	require.NoError(s.t, err)
	proxy.Transport, proxy.FlushInterval, proxy.ErrorLog = transport, -1, log.New(io.Discard, "", 0)
	front := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, proxy) }))
	front.EnableHTTP2, front.Config.ErrorLog = true, proxy.ErrorLog
	front.StartTLS()
	s.t.Cleanup(func() { front.CloseClientConnections(); front.Close() })
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: front.Certificate().Raw})
	other := &scene{&server{cluster: &api.Cluster{CertificateAuthorityData: authority}, user: &api.AuthInfo{}}, s.t, s.lease, s.dir}
	return other.via(front.Listener.Addr().String())
}

// withoutWatch returns the flag for a user who may not watch.
func (s *scene) withoutWatch() string {
	return s.through(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.URL.Query().Has("watch") {
			w.WriteHeader(http.StatusForbidden)
		} else {
			server.ServeHTTP(w, r)
		}
	})
}
