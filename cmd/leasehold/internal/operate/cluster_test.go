package operate

import (
	"bytes"
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

func TestOperatorsAreAnsweredByANodeThatIsReady(t *testing.T) {
	var refused, answered []string
	waiting := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		refused = append(refused, r.URL.Path)
		http.Error(w, "not ready", http.StatusServiceUnavailable)
	}))
	defer waiting.Close()
	ready := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answered = append(answered, r.URL.Path)
		_ = json.NewEncoder(w).Encode(admin.NodeStatus{Status: cluster.Status{Ready: true}})
	}))
	defer ready.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ready.Certificate().Raw})
	config, err := kubeconfig.Encode([]kubeconfig.Server{{Name: "cluster", URL: waiting.URL}, {Name: "node-1", URL: waiting.URL}, {Name: "node-2", URL: ready.URL}}, ca, "admin", "secret")
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(file, config, 0o600))

	members := ClusterCommand()
	members.SetArgs([]string{"members", "--kubeconfig", file})
	require.NoError(t, members.Execute())
	save := snapshotSaveCommand()
	save.SilenceErrors, save.SilenceUsage = true, true
	save.SetArgs([]string{filepath.Join(t.TempDir(), "backup"), "--kubeconfig", file})
	require.ErrorContains(t, save.Execute(), "backup") // the answer is no backup

	assert.Equal(t, []string{admin.StatusPath, admin.MembersPath, admin.StatusPath, admin.SnapshotPath}, answered)
	assert.NotContains(t, refused, admin.MembersPath)
	assert.NotContains(t, refused, admin.SnapshotPath)
}

func TestMembersArePrintedForPeople(t *testing.T) {
	var out bytes.Buffer
	members := []cluster.MemberStatus{
		{ID: "n1", Address: "h1:1", Role: "leader", Responding: true},
		{ID: "n4", Role: "awaited", Promotion: "by command"},
	}
	require.NoError(t, (&asking{output: "table"}).print(&out, nil, func(to io.Writer) { printMembers(to, members) }))
	assert.Equal(t, strings.Join([]string{
		"ID   PEER ADDRESS   ROLE      RESPONDING   BEHIND   PROMOTION",
		"n1   h1:1           leader    yes          0        -",
		"n4   -              awaited   no           0        by command",
		"",
	}, "\n"), out.String())
}
