package lock

import (
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"

	"github.com/stretchr/testify/require"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cmd/internal/testkit/devtest"
)

func (s *scene) link(to string) *devtest.Relay { return devtest.StartRelay(s.t, to) }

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
