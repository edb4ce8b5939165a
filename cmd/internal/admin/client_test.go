package admin

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/kubeflags"
)

func TestAChangeWithAnUnknownOutcomeIsNotSentAgain(t *testing.T) {
	var received atomic.Int32
	dying := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path != StatusPath {
			received.Add(1)
		}
		panic(http.ErrAbortHandler)
	})
	var servers []kubeconfig.Server
	var started []*httptest.Server
	var ca []byte
	for _, name := range []string{"node-1", "node-2", "node-3"} {
		server := httptest.NewTLSServer(dying)
		defer server.Close()
		servers = append(servers, kubeconfig.Server{Name: name, URL: server.URL})
		ca = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
		started = append(started, server)
	}
	config, err := kubeconfig.Encode(servers, ca, "admin", "secret")
	require.NoError(t, err)
	client := Client{Kubeconfig: kubeflags.Flags{Path: filepath.Join(t.TempDir(), "kubeconfig")}}
	require.NoError(t, os.WriteFile(client.Kubeconfig.Path, config, 0o600))
	started[0].Close()

	for request, want := range map[[2]string]int32{
		{http.MethodDelete, MembersPath + "/n1"}: 1, {http.MethodPost, MembersPath}: 1, {http.MethodPost, TransferPath}: 1,
		{http.MethodGet, MembersPath}: 2, {http.MethodPost, MovePath}: 2,
	} {
		err := client.Request(t.Context(), request[0], request[1], nil, nil)
		assert.ErrorContains(t, err, map[int32]string{1: "node-2 did not respond, but may have applied the change", 2: "no node responded"}[want], request)
		assert.Equal(t, want, received.Swap(0), request)
	}
}
