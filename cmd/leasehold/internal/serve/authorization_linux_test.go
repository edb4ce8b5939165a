package serve

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/httpapi/auth"
)

// The cluster's name is localhost, so that no HTTP proxy of the environment applies. Only the test's resolver knows its address.
func TestReviewsNeedNoDNSAfterTheStart(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.2:0")
	require.NoError(t, err)
	address := listener.Addr().(*net.TCPAddr)
	cluster := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, `{"status": {"allowed": true}}`)
	})}}
	cluster.StartTLS()
	defer cluster.Close()
	j := newJoined(t)
	j.write("cluster.crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cluster.Certificate().Raw}))
	j.Authorization.Kubeconfig = j.write("kubeconfig", fmt.Appendf(nil, `current-context: c
contexts: [{name: c, context: {cluster: c}}]
clusters: [{name: c, cluster: {server: "https://localhost:%d", tls-server-name: example.com, certificate-authority: cluster.crt}}]
`, address.Port))
	who, err := loadAccessControl(j.Config, hclog.NewNullLogger())
	require.NoError(t, err)
	var resolved atomic.Bool
	who.clusterDialer.Lookup = func(context.Context, string) ([]net.IPAddr, error) {
		if resolved.Swap(true) { // DNS fails after its first response
			return nil, &net.DNSError{IsTimeout: true}
		}
		return []net.IPAddr{{IP: address.IP}}, nil
	}
	defer who.start()()

	require.Eventually(t, resolved.Load, 10*time.Second, time.Millisecond, "the name must be resolved before the first review")
	assert.NoError(t, auth.Authorise(who.permissions, auth.NewUser("alice", "", nil, nil),
		auth.Action{Verb: "update", Group: "coordination.k8s.io", Resource: "leases", Namespace: "a", Name: "b"}))
}
