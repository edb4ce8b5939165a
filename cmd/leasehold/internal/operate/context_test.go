package operate

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/testkit/commandtest"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/move"
)

func TestCommandsReachOnlyTheClusterOfTheirContext(t *testing.T) {
	var production atomic.Int32
	other := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { production.Add(1) }))
	defer other.Close()
	staging := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != admin.StatusPath {
			http.Error(w, "this is staging", http.StatusBadRequest)
			return
		}
		_ = json.NewEncoder(w).Encode(admin.NodeStatus{Status: cluster.Status{Ready: true}})
	}))
	defer staging.Close()
	dead := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer dead.Close()

	config := api.NewConfig()
	config.CurrentContext = "node-1"
	for name, to := range map[string][2]string{
		"node-1": {other.URL, "production"}, "node-2": {staging.URL, "staging"}, "staging": {staging.URL, "staging"}, "cluster": {dead.URL, "staging"},
		"twin": {dead.URL, "production"},
	} {
		config.Clusters[name] = &api.Cluster{Server: to[0], InsecureSkipTLSVerify: true}
		config.AuthInfos[to[1]] = &api.AuthInfo{Token: "secret"}
		config.Contexts[name] = &api.Context{Cluster: name, AuthInfo: to[1]}
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "kubeconfig")
	require.NoError(t, clientcmd.WriteToFile(*config, file))
	program := commandtest.Of(ClusterCommand, move.Command, RepairCommand, SnapshotCommand)
	run := func(line, context string) error {
		_, err := program.Run(t, append(strings.Fields(line), "--kubeconfig", file, "--context", context)...)
		return err
	}

	save := "snapshot save " + filepath.Join(dir, "backup")
	for _, line := range []string{
		"cluster members", "cluster add n4", "cluster promote n4", "cluster remove n4", "cluster transfer-leader",
		"move start", "move status", "move cut", "move seal " + filepath.Join(dir, "sealed"), "move back", "move finish",
		"repair --id n2 --data-dir " + damagedDir(t), save,
	} {
		assert.ErrorContains(t, run(line, "staging"), "this is staging", line)
		assert.ErrorContains(t, run(line, "mistyped"), `"mistyped"`, line)
		assert.Error(t, run(line, "twin"), "%s: a CA and a user do not identify a cluster", line)
		if line != save {
			assert.ErrorContains(t, run(line, "cluster"), "this is staging", "%s uses another node of the context's cluster", line)
		}
	}
	assert.ErrorContains(t, run(save, "cluster"), dead.URL, "a backup is read only from the named server")
	assert.Zero(t, production.Load())
}
