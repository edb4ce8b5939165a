package status

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

func unreachableNode(id string) admin.Node {
	return admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{ID: id}}, Error: "connection refused"}
}

// twoOfFive returns a cluster without a quorum. n4 has the longer log, but has restarted and so applied none of it.
func twoOfFive() []admin.Node {
	nodes := readyNodes("n1", "n2", "n3", "n4", "n5")
	for i := range 3 {
		nodes[i] = unreachableNode(nodes[i].ID)
	}
	for i, index := range map[int]uint64{3: 300, 4: 12} {
		n := &nodes[i]
		n.Ready, n.Leader, n.Cluster, n.ConfigFile = false, "", "old", printable.Raw(n.ID+"/serve.yaml")
		n.LogEnd.Term, n.LogEnd.Index, n.LastIndex = 2, index, index
	}
	nodes[4].AppliedIndex, nodes[4].CommitIndex = 12, 12
	return nodes
}

func statusOutput(t *testing.T, nodes []admin.Node, format string) string {
	var out strings.Builder
	require.NoError(t, printStatus(&out, nodes, format))
	return out.String()
}

func TestStatusNamesTheNodeToRecoverFrom(t *testing.T) {
	empty := func(n *admin.Node) { n.Status, n.Error = cluster.Status{ID: n.ID, Role: "waiting"}, "" }
	third := func(n []admin.Node) { n[0] = n[4]; n[0].ID = "n1" }
	for name, c := range map[string]struct {
		change     func(n []admin.Node)
		from, says string
	}{
		"longer log":            {func([]admin.Node) {}, "n4", "(?s)cluster ID: old.*First try to bring back.*only n1, n2, n3 .*recover --config n4/serve.yaml\n$"},
		"later term":            {func(n []admin.Node) { n[4].LogEnd.Term = 3 }, "n5", "term 3, index 12"},
		"non-voter":             {func(n []admin.Node) { third(n); n[3].Members[3].Voter = false }, "n4", ""},
		"nodes without data":    {func(n []admin.Node) { empty(&n[0]); empty(&n[4]) }, "n4", "^NOT SERVING: 0 of 5"},
		"their writes are lost": {func(n []admin.Node) { empty(&n[4]) }, "n4", "(?s)only n1, n2, n3, n5 would.*\nn5 responded without a log.*replaced-TIME"},
		"no node has data":      {func(n []admin.Node) { empty(&n[3]); empty(&n[4]) }, "", ""},
		"a prepared node":       {func(n []admin.Node) { empty(&n[3]); n[3].Prepared = true }, "", "^NOT SERVING: n4 has not started its recovered"},
		"a quorum responds":     {third, "", ""},
		"a reverted leader":     {func(n []admin.Node) { third(n); n[0].Reverted = true }, "n4", ""},
		"it has the newest log": {func(n []admin.Node) { n[3].Reverted = true }, "n4", "add --force"},
		"it has an equal log":   {func(n []admin.Node) { n[3].Reverted, n[3].LogEnd = true, n[4].LogEnd }, "n5", ""},
		"it has applied nothing": {func(n []admin.Node) {
			empty(&n[4])
			n[3].Reverted, n[3].LastIndex, n[3].LogEnd = true, 900, cluster.LogEnd{}
		}, "n4", "add --force"},
		"a node is ready":          {func(n []admin.Node) { n[4].Ready = true }, "", ""},
		"log conflict":             {func(n []admin.Node) { n[4].Conflicts = []string{"n1"} }, "", "After a revert to a disk image"},
		"two clusters":             {func(n []admin.Node) { n[4].Cluster = "new" }, "", ""},
		"replaced, as n5 knows":    {func(n []admin.Node) { n[4].ReplacedBy = "new" }, "", "(?s)^REPLACED: n4, n5 in cluster old.*--force on n4,"},
		"successor without quorum": {func(n []admin.Node) { n[3].ReplacedBy, n[4].Cluster = "new", "new" }, "n5", ""},
		"no configuration file":    {func(n []admin.Node) { n[3].ConfigFile = "" }, "n4", "recover --from .* --id n4 "},
		"unusual path":             {func(n []admin.Node) { n[3].ConfigFile = "a b\x1b" }, "n4", `--config 'a b'"\$\(printf '\\033'\)"''`},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := twoOfFive()
			c.change(nodes)
			text := statusOutput(t, nodes, "table")
			assert.Regexp(t, c.says, text)
			assert.Equal(t, c.from != "", strings.Contains(text, "leasehold recover"), text)
			var printed []admin.Node
			require.NoError(t, json.Unmarshal([]byte(statusOutput(t, nodes, "json")), &printed))
			for _, n := range printed {
				assert.Equal(t, n.ID == c.from, n.RecoverFrom, n.ID)
				assert.Equal(t, n.ID == c.from, strings.Contains(text, "recover from "+n.ID), text)
			}
		})
	}
}

func TestStatusAdvisesNoRecoveryIfItDidNotQueryAMajority(t *testing.T) {
	from, advice := recoveryAdvice(twoOfFive()[3:])
	assert.Empty(t, from)
	assert.Contains(t, advice, "may be serving")
}

func TestStatusFailsOnTwoClustersOrALogConflict(t *testing.T) {
	for says, change := range map[string]func(n []admin.Node){
		`(?s)^DIFFERENT CLUSTERS: n1, n2 in cluster a \(serving\); n3 in cluster b \(serving\)\n.*two holders`: func(n []admin.Node) { n[2].Cluster = "b" },
		`(?s)^DIFFERENT CLUSTERS: .*\(not serving, replaced by b\).*n1: leasehold repair --config f\n  n2: [^\n]*\nThis discards the writes.*--force on n[12]\.`: func(n []admin.Node) {
			n[0].Ready, n[1].Ready, n[0].ReplacedBy, n[0].ConfigFile, n[2].Cluster = false, false, "b", "f", "b"
		},
		`(?s)^DIFFERENT CLUSTERS: .*; another cluster is still serving at the addresses of former members: h1:7543, h2:7543\n.*Clients lose the writes`: func(n []admin.Node) {
			n[0].FormerServing, n[2].FormerServing = []string{"h2:7543"}, []string{"h1:7543", "h2:7543"}
		},
		`(?s)^DIFFERENT CLUSTERS: .*n3 stays out, because n1 at h1:7543 has served.*repair --abandon-recovery --config f --kubeconfig.*recover --force --config f\n`: func(n []admin.Node) {
			n[2].Cluster, n[2].Ready, n[2].YieldedTo, n[2].ConfigFile = "b", false, "n1 at h1:7543", "f"
		},
		`(?s)^NOT SERVING: n3 has restarted .* waits for the former members at h1:7543, h2:7543\n.*start their nodes.*leasehold recover --config f\n`: func(n []admin.Node) {
			n[0], n[1] = unreachableNode("n1"), unreachableNode("n2")
			n[2].Ready, n[2].FormerAwaited, n[2].ConfigFile = false, []string{"h1:7543", "h2:7543"}, "f"
		},
		`^LOG CONFLICT: n1 conflicts with n3\n`: func(n []admin.Node) { n[0].Conflicts, n[2] = []string{"n3"}, unreachableNode("n3") },
		`^LOG CONFLICT: n2 conflicts with n1\n`: func(n []admin.Node) { n[1].Conflicts, n[1].Members[1].Voter = []string{"n1"}, false },
	} {
		nodes := readyNodes("n1", "n2", "n3")
		nodes[0].Role, nodes[2].Role = "leader", "leader"
		nodes[1].Cluster, nodes[2].Cluster = "a", "a"
		require.NoError(t, checkReady(nodes, ""), "a change of leader during a rolling upgrade")
		nodes[0].Cluster = "a"
		change(nodes)
		assert.Regexp(t, says, statusOutput(t, nodes, "table"))
		_, good := verdict(nodes)
		assert.False(t, good, says)
		assert.Error(t, checkReady(nodes, ""), says)
		assert.Error(t, checkReady(nodes, "n1"), says)
	}
}

func TestStatusAfterARecoveryToOneNode(t *testing.T) {
	nodes := append([]admin.Node{unreachableNode("node-1"), unreachableNode("node-2")}, readyNodes("n3")...)
	sentence, good := verdict(nodes)
	assert.True(t, good)
	assert.Regexp(t, "^SERVING: the only member is ready, .*cannot tolerate a failure.*not members: node-1, node-2$", sentence)
	assert.NoError(t, checkReady(nodes, "n3"))
	assert.ErrorContains(t, checkReady(nodes, "n4"), `"n4"`)
	assert.NoError(t, checkReady(nodes, ""))

	nodes[0] = twoOfFive()[4]
	nodes[0].Cluster = "" // an old host with an older version has returned
	sentence, _ = verdict(nodes)
	assert.Contains(t, sentence, "1 of 1 voters are needed")
}
