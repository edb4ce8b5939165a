package admin

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

func TestAnswersFromBeforeTheWaitForASilentNodeAreReplaced(t *testing.T) {
	var elected atomic.Bool
	follower := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(NodeStatus{Status: cluster.Status{ID: "n2", Leader: map[bool]string{false: "n1", true: "n2"}[elected.Load()]}})
	}))
	defer follower.Close()
	former := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		time.Sleep(staleAfter)
		elected.Store(true)
		panic(http.ErrAbortHandler)
	}))
	defer former.Close()
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(file, fmt.Appendf(nil, `
clusters: [{name: a, cluster: {server: %q, insecure-skip-tls-verify: true}}, {name: b, cluster: {server: %q, insecure-skip-tls-verify: true}}]
users: [{name: u, user: {token: t}}]
contexts: [{name: node-1, context: {cluster: a, user: u}}, {name: node-2, context: {cluster: b, user: u}}]`, former.URL, follower.URL), 0o600))
	config, err := kubeconfig.Load(file)
	require.NoError(t, err)
	contexts, err := config.Nodes()
	require.NoError(t, err)
	nodes := AskNodes(t.Context(), contexts)
	assert.NotEmpty(t, nodes[0].Error)
	assert.Equal(t, "n2", nodes[1].Leader, nodes[1].Error)
}
