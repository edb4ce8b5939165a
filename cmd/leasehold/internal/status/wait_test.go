package status

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/admin"
)

// readyNodes returns a healthy cluster whose first node leads.
func readyNodes(ids ...string) (nodes []admin.Node) {
	var members []cluster.Member
	for _, id := range ids {
		members = append(members, cluster.Member{ID: id, Voter: true})
	}
	for _, id := range ids {
		nodes = append(nodes, admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{ID: id, Leader: ids[0], Ready: true, Members: members}}})
	}
	return nodes
}

func TestWaitLastsUntilAllNodesAreReadyOrWaitingCannotHelp(t *testing.T) {
	healthy, degraded := readyNodes("n1", "n2", "n3"), readyNodes("n1", "n2", "n3")
	degraded[2].Ready = false
	down, rejected := []admin.Node{{Error: "connection refused"}}, []admin.Node{{Error: "Unauthorized", Barred: admin.ErrRefused}}
	joining := []admin.Node{{Error: "responded with 503", Waits: true}}
	pods := append(readyNodes("n1", "n2"), down...)
	pods[0].Pod = &admin.PodStatus{}
	for name, c := range map[string]struct {
		results  [][]admin.Node // the last one repeats
		timesOut bool
	}{
		"starting":              {[][]admin.Node{down, degraded, healthy}, false},
		"one node stays behind": {[][]admin.Node{down, degraded}, true},
		"one node has to join":  {[][]admin.Node{append(readyNodes("n1", "n2"), down...), append(readyNodes("n1", "n2"), joining...), healthy}, false},
		"one Pod has to start":  {[][]admin.Node{pods, healthy}, false},
		"stays down":            {[][]admin.Node{down}, true},
		"rejected":              {[][]admin.Node{rejected}, false},
		"one context":           {[][]admin.Node{down, healthy[:1]}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var messages strings.Builder
			asked := 0
			nodes, err := awaitStatus(t.Context(), &messages, func(context.Context) ([]admin.Node, error) {
				asked++
				return c.results[min(asked, len(c.results))-1], nil
			}, time.Minute, "")
			require.NoError(t, err, name)
			assert.Equal(t, c.results[len(c.results)-1], nodes, name)
			assert.Equal(t, c.timesOut, strings.Contains(messages.String(), "timed out after 1m0s"), name)
			assert.Equal(t, c.timesOut, asked > len(c.results), name)
		})
	}
}

func TestStatusDoesNotTrustAReadyNodeUntilItCouldHaveNoticedAFailure(t *testing.T) {
	// result has a letter for each node: a Leader, a Follower, a node that is Unready, or one that is Down.
	result := func(states string, timeout time.Duration) []admin.Node {
		nodes := readyNodes("n1", "n2", "n3")
		for i, state := range states {
			nodes[i].ElectionTimeout = timeout
			switch state {
			case 'L':
				nodes[i].Role = "leader"
			case 'U':
				nodes[i].Ready, nodes[i].Leader = false, ""
			case 'D':
				nodes[i] = admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{ID: nodes[i].ID}}, Error: "connection refused"}
			}
		}
		return nodes[:len(states)]
	}
	for name, c := range map[string]struct {
		before, after    string
		notices, timeout time.Duration
		says             string
	}{
		"the followers died":             {"LDD", "UDD", 2 * time.Second, 0, "NOT SERVING"},
		"the leader and a follower died": {"DDF", "DDU", 2 * time.Second, 0, "NOT SERVING"},
		"with a long election timeout":   {"DDF", "DDU", 8 * time.Second, 2 * time.Second, "NOT SERVING"},
		"the leader died":                {"DFF", "DLF", time.Second, 0, "SERVING, n2 leads"},
		"only one node is queried":       {"F", "U", 2 * time.Second, 0, "NOT SERVING"},
		"a firewall hides two nodes":     {"DDF", "DDU", time.Minute, 0, "SERVING, n1 leads"},
		"a majority needs no repetition": {"LFD", "DDD", time.Nanosecond, 0, "SERVING, n1 leads"},
		"an outage needs no repetition":  {"UDD", "LFF", time.Nanosecond, 0, "NOT SERVING"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			nodes, err := confirmed(func(context.Context) ([]admin.Node, error) {
				if time.Since(began) < c.notices {
					return result(c.before, c.timeout), nil
				}
				return result(c.after, c.timeout), nil
			})(t.Context())
			require.NoError(t, err, name)
			sentence, _ := verdict(nodes)
			assert.Regexp(t, "^"+c.says, sentence, name)
		})
	}
}

func TestAFailedWaitDoesNotSayHealthy(t *testing.T) {
	blocked := admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{ID: "n4", Role: "waiting"}}}
	starting := admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{ID: "n4"}}, Error: "responded with 503", Waits: true}
	silent := admin.Node{NodeStatus: admin.NodeStatus{Status: cluster.Status{ID: "n4"}}, Error: "connection refused"}
	for name, c := range map[string]struct {
		outside []admin.Node
		only    string
		fails   bool
	}{
		"it cannot join":          {[]admin.Node{blocked}, "", true},
		"it waits for its disk":   {[]admin.Node{starting}, "", true},
		"it has no context":       {nil, "n4", true},
		"it was removed":          {[]admin.Node{silent}, "", false},
		"another node is awaited": {[]admin.Node{blocked}, "n1", false},
	} {
		nodes := append(readyNodes("n1", "n2", "n3"), c.outside...)
		assert.Equal(t, c.fails, checkReady(nodes, c.only) != nil, name)
		want := "^healthy: "
		if c.fails {
			want = "^SERVING: .*; warning: --wait gave up on n4\n"
		}
		assert.Regexp(t, want, tableOf(t, nodes, awaitedCautions(nodes, c.only)...), name)
	}
}

func TestWaitDoesNotBlameAReadyNodeForTwoClusters(t *testing.T) {
	nodes := readyNodes("n1", "n2")
	nodes[0].Cluster, nodes[1].Cluster = "a", "b"
	var messages strings.Builder
	_, err := awaitStatus(t.Context(), &messages, func(context.Context) ([]admin.Node, error) { return nodes, nil }, time.Nanosecond, "n1")
	require.NoError(t, err)
	assert.Contains(t, messages.String(), "waiting for the nodes to belong to one cluster")
}

func TestWaitGivesANonvoterTimeForItsPromotion(t *testing.T) {
	promoted, joined := readyNodes("n1", "n2", "n3"), readyNodes("n1", "n2", "n3")
	joined[0].Members[2].Voter = false // the nodes share the list
	for name, later := range map[string][]admin.Node{"promoted": promoted, "stays a non-voter": joined} {
		synctest.Test(t, func(t *testing.T) {
			var messages strings.Builder
			start := time.Now()
			nodes, err := awaitStatus(t.Context(), &messages, func(context.Context) ([]admin.Node, error) {
				if time.Since(start) < time.Second {
					return joined, nil
				}
				return later, nil
			}, time.Minute, "")
			require.NoError(t, err, name)
			assert.Equal(t, later, nodes, name)
			assert.Empty(t, messages.String(), name)
			assert.Less(t, time.Since(start), time.Minute, name)
		})
	}
}

func TestStatusOfAClusterThatIsDownHasOneLineForEachNode(t *testing.T) {
	var down admin.Node
	down.ID, down.URL, down.Error = "node-1", "https://127.0.0.1:7443", "dial tcp 127.0.0.1:7443: connect: connection refused"
	var out strings.Builder
	require.NoError(t, printStatus(&out, []admin.Node{down, down}, "table"))
	assert.Regexp(t, `^NO RESPONSE.*\n\n(node-1 at https://127.0.0.1:7443: connection refused\n){2}$`, out.String())
}

func TestAnOutdatedKubeconfigDoesNotHideAMember(t *testing.T) {
	nodes := readyNodes("n2", "n3", "n4")
	assert.NoError(t, checkReady(nodes, ""))
	assert.ErrorContains(t, checkReady(nodes[:2], ""), "cannot check 1 of the 3 members")
	removed := admin.Node{Error: "connection refused"}
	removed.ID = "node-1"
	nodes[2] = removed
	assert.ErrorContains(t, checkReady(nodes, ""), "not all nodes are ready")
	sentence, _ := verdict(nodes)
	assert.Contains(t, sentence, "the kubeconfig has no context for these members: n4")
}
