package status

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

func TestAVoterWithoutAStatusCountsAsTheLeaderReportsIt(t *testing.T) {
	report := func(responding bool) admin.Node {
		return reportOn(cluster.MemberStatus{ID: "n3", Role: "voter", Responding: responding})
	}
	for says, others := range map[string][]admin.Node{
		`^SERVING, .*all 3 members respond.*tolerate the loss of 1 more.*no response from node-4`: {unreachableNode("node-4"), report(true)},
		`^SERVING, .*all 3 members respond.*tolerate the loss of 1 more.*no response from n3`:     {unreachableNode("n3"), report(true)},
		`^SERVING, .*not ready: n3; .*one more failure would stop`:                                {report(false)},
		`^SERVING, .*not ready: n3; 2 of 3 voters`:                                                {unreachableNode("n3"), report(false)},
		`(?s)^SERVING, .*the queried nodes are ready.*\nn3 +voter[- ]+\n`:                         {report(true)},
	} {
		nodes := append(readyNodes("n1", "n2", "n3")[:2], others...)
		assert.Regexp(t, says, statusOutput(t, nodes, "table"))
		assert.Error(t, checkReady(nodes, ""), "a response to the leader does not prove readiness")
		assert.Error(t, checkReady(nodes, "n3"), says)
	}
}

func TestAContextThatIsNoMemberDoesNotCount(t *testing.T) {
	members := readyNodes("n1", "n2", "n3")
	for _, other := range []admin.Node{unreachableNode("node-4"), members[2]} {
		nodes := append(members[:3:3], other)
		assert.Regexp(t, "^healthy: all 3 ", statusOutput(t, nodes, "table"))
		assert.NoError(t, checkReady(nodes, ""))
		assert.Error(t, checkReady(nodes, "n4"))
	}
}

func TestWaitSucceedsWithoutASilentNonMemberUnlessItIsAboutToJoin(t *testing.T) {
	nodes := append(readyNodes("n1", "n2"), unreachableNode("node-3"))
	assert.NoError(t, checkReady(nodes, ""))
	nodes[2].Waits = true
	assert.Error(t, checkReady(nodes, ""), "it is running")
	nodes[2].Waits, nodes[0].Pod = false, &admin.PodStatus{}
	assert.Error(t, checkReady(nodes, ""), "it is a Pod")
}

func TestStatusAsksTheLeaderAboutAMemberWithoutAContext(t *testing.T) {
	leader := readyNodes("n1", "n2")[0]
	leader.Role, leader.ElectionTimeout = "leader", time.Millisecond
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var response any = leader.NodeStatus
		if r.URL.Path == admin.MembersPath {
			response = admin.MemberList{Members: []cluster.MemberStatus{{ID: "n1", Responding: true}, {ID: "n2", Role: "voter"}}}
		}
		_ = json.NewEncoder(w).Encode(response)
	}))
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	data, err := kubeconfig.Encode([]kubeconfig.Server{{Name: "cluster", URL: server.URL}}, ca, "admin", "secret")
	require.NoError(t, err)
	path := filepath.Join(t.TempDir(), "kubeconfig")
	require.NoError(t, os.WriteFile(path, data, 0o600))

	out, err := program.Run(t, "status", "--kubeconfig", path)
	require.NoError(t, err)
	assert.Contains(t, out, "n2: the leader reports that this member does not respond")
}
