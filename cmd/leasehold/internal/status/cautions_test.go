package status

import (
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/printable"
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

func TestStatusNamesEachExpiringClientOnce(t *testing.T) {
	now := time.Now()
	soon := now.Add(50 * time.Hour)
	nodes := readyNodes("n1", "n2", "n3")
	nodes[1].ExpiringClients = []admin.ClientCertificate{{User: "job\u009b", Expires: soon, LastUsed: now}, {User: "admin", Expires: soon}}
	nodes[2].ExpiringClients = nodes[1].ExpiringClients[:1]
	nodes[0].ClientUser, nodes[0].ClientCertificateExpires = "admin", soon
	nodes[0].Overlaps = []admin.Overlap{{Flags: [2]string{"a\u009b", "b"}}}
	var out strings.Builder
	require.NoError(t, printStatus(&out, nodes, "table"))
	assert.Equal(t, 1, strings.Count(out.String(), `user "job\u009b" expires at `+soon.UTC().Format(time.RFC3339)), out.String())
	assert.Contains(t, out.String(), "leasehold kubeconfig --user admin --force")
	assert.NotContains(t, out.String(), `user "admin"`)
	assert.NotContains(t, out.String(), "\u009b")
	assert.True(t, final(nodes, nil, ""), "a warning neither fails the command nor delays --wait")
}

func TestStatusNamesTheExpiredCertificateOfItsKubeconfig(t *testing.T) {
	sentence, good := verdict([]admin.Node{{Error: "Unauthorized", Barred: admin.ErrRefused, ClientCertificateExpires: time.Now().Add(-time.Hour)}})
	assert.Equal(t, "REJECTED: the client certificate of this kubeconfig has expired", sentence)
	assert.False(t, good)
}

func TestStatusQuotesTheUserInItsCommand(t *testing.T) {
	for user, want := range map[printable.Raw]string{"Jane $(id)": `'Jane $(id)'`, "a\x1bb": `'a'"$(printf '\033')"'b'`} {
		var out strings.Builder
		require.NoError(t, printStatus(&out, []admin.Node{{Error: "rejected", ClientUser: user, ClientCertificateExpires: time.Unix(1, 0)}}, ""))
		assert.Contains(t, out.String(), "leasehold kubeconfig --user "+want+" --force")
	}
}

func TestWaitStopsOnlyAtANodeThatLacksKeysWhichOthersHave(t *testing.T) {
	nodes := readyNodes("n1", "n2", "n3")
	nodes[0].IssuerProblems = []admin.IssuerProblem{{URL: "https://a"}}
	nodes[2].IssuerProblems = []admin.IssuerProblem{{URL: "https://b", NoKeys: true}}
	all := cautions(nodes, time.Now())
	require.Len(t, all, 2)
	assert.Equal(t, "OIDC keys are missing on n3", all[0].short)
	assert.Equal(t, "OIDC keys cannot be refreshed on n1", all[1].short)
	assert.NoError(t, checkReady(nodes, ""))

	nodes[2].IssuerProblems[0].KeysElsewhere = true
	assert.False(t, final(nodes, nil, ""))
	assert.ErrorContains(t, checkReady(nodes, ""), "n3 has no signing keys")
	assert.NoError(t, checkReady(nodes, "n2"))
}

func TestStatusShowsTheLowestQuotaAndTheLargestNamespace(t *testing.T) {
	node := func(id string, quota int64) (n admin.Node) {
		n.ID, n.Usage = id, admin.Usage{Bytes: 9 << 20, Quota: quota, LargestNamespace: "team\x1b", LargestBytes: 8 << 20}
		return n
	}
	older, roomy, tight := admin.Node{}, node("n2", 100<<20), node("n3", 10<<20)
	assert.Empty(t, usageLine([]admin.Node{older}))
	assert.Empty(t, quotaCautions([]admin.Node{older, roomy}))
	all := []admin.Node{older, roomy, tight}
	assert.Equal(t, `stored: 9.0 MiB of 10.0 MiB; largest namespace: "team\x1b", 8.0 MiB`, usageLine(all))
	assert.Equal(t, "90% of the storage quota of n3 is used", quotaCautions(all)[0].short)
}

func TestStatusBlamesNoNamespaceForALeakOverMany(t *testing.T) {
	for _, c := range []struct {
		namespace string
		bytes     int64
		want      string
	}{
		{"pay", 20 << 10, ""},
		{"pay", 9 << 20, ""},
		{"ci", 10 << 20, `; largest namespace: "ci", 10.0 MiB`},
		{"", 9 << 20, ""},
		{"", 40 << 20, "; Namespace objects use 40.0 MiB"},
	} {
		var n admin.Node
		n.Usage = admin.Usage{Bytes: 100 << 20, Quota: 100 << 20, LargestNamespace: c.namespace, LargestBytes: c.bytes}
		assert.Equal(t, "stored: 100.0 MiB of 100.0 MiB"+c.want, usageLine([]admin.Node{n}))
	}
}

func TestStatusDoesNotSayThatAFullStoreRejectsEveryNamespace(t *testing.T) {
	var n admin.Node
	n.ID, n.Usage = "n1", admin.Usage{Bytes: 104 << 20, Quota: 100 << 20}
	assert.Equal(t, "stored: 104.0 MiB of 100.0 MiB", usageLine([]admin.Node{n}))
	warning := quotaCautions([]admin.Node{n})[0]
	assert.Equal(t, "104% of the storage quota of n1 is used", warning.short)
	assert.Contains(t, warning.detail, "n1 may reject writes that create or enlarge objects")
}

func TestStatusNamesTheMinorityAndTheNodesToRestart(t *testing.T) {
	nodes, groups := readyNodes("n1", "n2", "n3", "n4", "n5"), [][]string{{"n1", "n2", "n3"}, {"n4", "n5"}}
	nodes[0].Differences = []admin.Difference{{Flag: "backup-dir", Groups: groups}, {Flag: "anonymous-auth", Groups: groups}, {Flag: "history-age", Groups: groups}}
	nodes[4].PendingKeys = []string{"history-age"}
	all := cautions(nodes, time.Now())
	require.Len(t, all, 2)
	assert.Equal(t, "n5 needs a restart (history-age)", all[0].short)
	assert.Equal(t, "n4, n5 have different values for --anonymous-auth, --backup-dir than n1, n2, n3", all[1].short)
	assert.Contains(t, all[1].detail, "`leasehold config deliver`")
}

func TestWaitGivesADifferenceTimeToDisappearButDoesNotFail(t *testing.T) {
	same, different := readyNodes("n1", "n2", "n3"), readyNodes("n1", "n2", "n3")
	different[2].Differences = []admin.Difference{{Flag: "rbac-path", Files: true, Groups: [][]string{{"n1", "n2"}, {"n3"}}}}
	for _, later := range [][]admin.Node{same, different} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			nodes, err := awaitStatus(t.Context(), io.Discard, func(context.Context) ([]admin.Node, error) {
				require.Less(t, time.Since(start), time.Minute)
				if time.Since(start) < 4*time.Second {
					return different, nil
				}
				return later, nil
			}, time.Hour, "")
			require.NoError(t, err)
			assert.Equal(t, later, nodes)
			assert.NoError(t, checkReady(nodes, ""))
		})
	}
}
