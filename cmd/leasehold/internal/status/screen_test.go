package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
)

func TestTheFirstLineOfTheStatusSaysWhatIsWrongAndWhatToDo(t *testing.T) {
	members := []cluster.Member{{ID: "n1", Voter: true}, {ID: "n2", Voter: true}, {ID: "n3", Voter: true}}
	node := func(id, role string, ready bool) admin.Node {
		return admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{ID: id, Role: role, Term: 7, Ready: ready, Members: members, HashIndex: 5, Hash: "aa"}}}
	}
	gone := func(id string) admin.Node {
		return admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{ID: id}}, Error: "connection refused"}
	}
	refusing := gone("n2")
	refusing.Barred = admin.ErrRefused
	alone := node("n2", "follower", true)
	alone.Leader = "n1"
	other := node("n3", "follower", true)
	other.Hash = "bb"
	away := gone("node-4")
	away.URL = "https://host4:7443"
	foreign := gone("node-4")
	foreign.Barred = admin.ErrForeign
	older := gone("n3")
	older.Barred = cluster.ErrNotTold
	full := gone("n1")
	full.Waits = true
	fresh := node("n1", "waiting", false)
	fresh.Members = nil
	pair := node("n1", "leader", true)
	pair.Members = members[:2]
	for _, c := range []struct {
		nodes []admin.Node
		says  []string
		good  bool
	}{
		{[]admin.Node{node("n1", "leader", true), node("n2", "follower", true), node("n3", "follower", true)}, []string{"healthy: all 3 nodes are ready, n1 leads in term 7"}, true},
		{[]admin.Node{node("n1", "leader", true), node("n2", "follower", true), gone("n3")}, []string{"SERVING, n1 leads", "not ready: n3", "2 of 3 voters", "one more failure would stop the cluster"}, true},
		{[]admin.Node{node("n1", "leader", true), node("n2", "follower", true)}, []string{"SERVING, n1 leads", "no context for 1 of the 3 members"}, true},
		{[]admin.Node{alone}, []string{"SERVING, n1 leads in term 7", "no context for 2 of the 3 members"}, true},
		{[]admin.Node{node("n1", "leader", true), node("n2", "follower", true), node("n3", "follower", true), away}, []string{"healthy: all 3 members", "lists nodes that are not members: node-4 (host4:7443)"}, true},
		{[]admin.Node{node("n1", "candidate", false), gone("n2"), gone("n3")}, []string{"NOT SERVING", "0 of 3 nodes are ready and 2 are needed", "bring back n2, n3:"}, false},
		{[]admin.Node{fresh, fresh, away}, []string{"NOT SERVING", "once all its members are running", "start node-4 (host4:7443)"}, false},
		{[]admin.Node{pair, away}, []string{"SERVING", "not ready: node-4 (host4:7443)"}, true},
		{[]admin.Node{pair, node("n2", "follower", true), away}, []string{"healthy: all 2 members", "2 voters cannot tolerate a failure"}, true},
		{[]admin.Node{node("n1", "leader", true), node("n2", "follower", true), older}, []string{"SERVING, n1 leads in term 7, and the queried nodes are ready; the state of n3 is unknown"}, true},
		{[]admin.Node{node("n1", "leader", true), node("n2", "follower", true), node("n3", "follower", true), foreign}, []string{"healthy: all 3 nodes are ready", "the state of node-4 is unknown"}, true},
		{[]admin.Node{gone("n1"), gone("n2")}, []string{"NO RESPONSE"}, false},
		{[]admin.Node{gone("n2"), full}, []string{"NOT SERVING: the nodes are running", "below"}, false},
		{[]admin.Node{gone("n1"), refusing}, []string{"REJECTED", "expired"}, false},
		{[]admin.Node{node("n1", "leader", true), node("n2", "follower", true), other}, []string{"REPLICAS DIFFER: n1 and n3", "index 5"}, false},
	} {
		sentence, good := verdict(c.nodes)
		for _, says := range c.says {
			assert.Contains(t, sentence, says)
		}
		assert.Equal(t, c.good, good, sentence)
	}
}

func TestTheStatusTellsHowFarANodeLagsBehind(t *testing.T) {
	ahead := admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{ID: "n1", CommitIndex: 120, AppliedIndex: 120, Ready: true}}}
	behind := admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{ID: "n2", CommitIndex: 90, AppliedIndex: 85, NotReady: "no quorum"}, URL: "https://host2"}}
	var out strings.Builder
	require.NoError(t, printStatus(&out, []admin.Node{ahead, behind}, "table"))
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	require.Len(t, lines, 7)
	assert.Equal(t, []string{"n2", "0", "0", "85", "35", "no"}, strings.Fields(lines[4]))
	assert.Equal(t, "n2 at https://host2: no quorum", lines[6])
}

func TestTheTableShowsNeitherAnIdleLeaderNorTheRevisionOfAnUnloadedStore(t *testing.T) {
	for row, status := range map[string]cluster.Status{
		"n1 excluded 0 5000 7": {Role: "leader", Revision: 5000, AppliedIndex: 7, YieldedTo: "n2 at host2:7543"},
		"n1 replaced 0 5000 7": {Role: "leader", Revision: 5000, AppliedIndex: 7, ReplacedBy: "b"},
		"n1 waiting 0 5000 7":  {Role: "leader", Revision: 5000, AppliedIndex: 7, FormerAwaited: []string{"host2:7543"}},
		"n1 follower 0 - 0":    {Role: "follower", Revision: 1000, LastIndex: 90},
		"n1 waiting 0 - 0":     {Role: "waiting", Revision: 1000, Prepared: true},
	} {
		status.ID = "n1"
		table := tableOf(t, []admin.Node{{NodeStatus: admin.NodeStatus{Status: status}}})
		assert.Contains(t, strings.Join(strings.Fields(table), " "), "READY "+row+" ")
	}
}

func TestTheStatusFitsIntoANarrowTerminal(t *testing.T) {
	large := uint64(9_999_999_999)
	ready := admin.Node{NodeStatus: admin.NodeStatus{URL: "https://leasehold-0.leasehold.prod.svc:7443", Version: "v0.10.0", Status: cluster.Status{
		ID: "node-1", Role: "candidate", Term: 9999, Revision: large, CommitIndex: large, AppliedIndex: large, Ready: true}}}
	var out strings.Builder
	require.NoError(t, printStatus(&out, []admin.Node{ready, ready}, "table"))
	_, table, _ := strings.Cut(out.String(), "\n\n")
	for line := range strings.Lines(table) {
		assert.LessOrEqual(t, len(strings.TrimSpace(line)), 80, line)
	}
}
