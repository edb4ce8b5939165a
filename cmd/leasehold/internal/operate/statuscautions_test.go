package operate

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
)

func TestTheStatusTellsWhatWillGoWrong(t *testing.T) {
	members := []cluster.Member{{ID: "n1", Voter: true}, {ID: "n2", Voter: true, Address: "b:7543"}, {ID: "n3", Voter: true, Address: "c:7543"}}
	now := time.Now()
	with := func(change func(nodes []admin.Node)) string {
		var nodes []admin.Node
		for _, member := range members {
			nodes = append(nodes, admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{
				ID: member.ID, Role: map[bool]string{true: "leader", false: "follower"}[member.ID == "n1"], Term: 7, Ready: true, Members: members},
				Time: now, Certificates: []admin.Certificate{{Name: "server", File: "/etc/server.crt", Expires: now.Add(31 * 24 * time.Hour)}}}})
		}
		change(nodes)
		var out strings.Builder
		require.NoError(t, printStatus(&out, nodes, "table"))
		return out.String()
	}
	assert.True(t, strings.HasPrefix(with(func([]admin.Node) {}), "healthy: all 3 nodes are ready, n1 leads in term 7\n"))
	for _, c := range []struct {
		change       func(nodes []admin.Node)
		first, below string
	}{
		{func(nodes []admin.Node) { nodes[0].BootstrapsAlone = true }, "n1 could bootstrap a second cluster", "`join: b:7543,c:7543`"},
		{func(nodes []admin.Node) {
			nodes[1].Unusable = []admin.UnusableFile{{Flag: "rbac-path", Reason: "roles.yaml: line 3"}}
		},
			"a restart of n2 would fail because a file in --rbac-path is invalid; the running node still uses the previous permissions", "roles.yaml: line 3"},
		{func(nodes []admin.Node) { nodes[0].ReviewFailure, nodes[2].ReviewFailure = "refused", "Unauthorized" },
			"authorization reviews fail on n1, n3", "Unauthorized"},
		{func(nodes []admin.Node) {
			nodes[0].Differences = []admin.Difference{{Flag: "token-auth-file", Files: true, Access: true, Groups: [][]string{{"n1", "n2"}, {"n3"}}}}
		}, "n3 has different files for --token-auth-file than n1, n2", "copy the same files"},
		{func(nodes []admin.Node) {
			nodes[0].Overlaps = []admin.Overlap{{Flags: [2]string{"client-ca-file", "peer-ca-file"}, Reason: "both hold the root"}}
			nodes[2].Overlaps = nodes[0].Overlaps
		}, "the CAs in --client-ca-file and --peer-ca-file overlap on n1, n3", "n1, n3: both hold the root"},
		{func(nodes []admin.Node) { nodes[0].Clocks = map[string]float64{"n2": 0.9, "n3": -3.25} }, "the clock of n1 differs by 3.2 s from that of n3", "synchronize"},
		{func(nodes []admin.Node) { nodes[2].Certificates[0].Expires = now.Add(3*24*time.Hour + time.Minute) }, "the server certificate of n3 expires in 3 days", "/etc/server.crt"},
		{func(nodes []admin.Node) { nodes[2].Certificates[0].Expires = now.Add(-time.Hour) }, "the server certificate of n3 has expired", "/etc/server.crt"},
		{func(nodes []admin.Node) {
			for i := range nodes {
				nodes[i].ClientCertificateExpires = now.Add(29*24*time.Hour + time.Minute)
			}
		}, "the client certificate of this kubeconfig expires in 29 days", "leasehold kubeconfig --user NAME --force"},
	} {
		first, below, _ := strings.Cut(with(c.change), "\n")
		assert.Equal(t, "SERVING: all 3 nodes are ready, n1 leads in term 7; warning: "+c.first, first)
		assert.Contains(t, below, c.below)
	}
}

func TestAnUncertainCertificateProblemCountsOnlyIfAnotherNodeLacksIt(t *testing.T) {
	now := time.Now()
	node := func(id string, problems ...admin.CertificateProblem) (n admin.Node) {
		n.ID, n.CertificateProblems = id, problems
		n.Certificates = []admin.Certificate{{Name: "etcd", Expires: now.AddDate(1, 0, 0)}}
		return n
	}
	uncertain, likely := admin.CertificateProblem{Name: "etcd", Reason: "why"}, admin.CertificateProblem{Name: "etcd", Reason: "why", Likely: true}
	want := []caution{{"clients may reject the etcd certificate of n1", "n1: why"}}
	assert.Equal(t, want, cautions([]admin.Node{node("n1", likely)}, now))
	assert.Equal(t, want, cautions([]admin.Node{node("n1", uncertain), node("n2")}, now))
	assert.Empty(t, cautions([]admin.Node{node("n1", uncertain), node("n2", uncertain)}, now))
}

func TestShortLivedCertificatesAreReportedInTheirLastQuarter(t *testing.T) {
	issued, nodes := time.Now(), readyNodes("n1")
	nodes[0].ClientNotBefore, nodes[0].ClientCertificateExpires = issued, issued.Add(72*time.Hour)
	nodes[0].Certificates = []admin.Certificate{{NotBefore: issued, Expires: issued.Add(72 * time.Hour)}}
	assert.Empty(t, cautions(nodes, issued.Add(53*time.Hour)))
	assert.Len(t, cautions(nodes, issued.Add(55*time.Hour)), 2)
}
