package jwt

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/require"
	"k8s.io/apiserver/pkg/apis/apiserver"
)

func TestRefreshesLeaveASilentHTTP2Connection(t *testing.T) {
	sample := httptest.NewUnstartedServer(nil) // for its TLS configuration
	sample.EnableHTTP2 = true
	sample.StartTLS()
	sample.Close()
	synctest.Test(t, func(t *testing.T) {
		transport, err := newTransport("")
		require.NoError(t, err)
		transport.Proxy, transport.TLSClientConfig.InsecureSkipVerify = nil, true
		var dials atomic.Int64
		transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			dials.Add(1)
			client, server := net.Pipe()
			context.AfterFunc(t.Context(), func() { server.Close() })
			go func() {
				conn := tls.Server(server, sample.TLS)
				conn.Read(make([]byte, 1))
				go conn.Write([]byte{0, 0, 0, 4, 0, 0, 0, 0, 0}) // SETTINGS, and then nothing
				io.Copy(io.Discard, conn)
			}()
			return client, nil
		}
		go newRemoteKeys(t.Context(), apiserver.Issuer{URL: "https://issuer.invalid"}, transport, newKeyCache(), hclog.NewNullLogger()).run()
		start := time.Now()
		for dials.Load() < 2 && time.Since(start) < time.Hour {
			time.Sleep(time.Second)
		}
		require.Less(t, time.Since(start), time.Minute)
	})
}
