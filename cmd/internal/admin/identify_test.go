package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

func TestASilentNodeGetsTheIDOfItsMemberUnlessInDoubt(t *testing.T) {
	// The members are n1, n2, ... A URL with ! does not answer, and the others are the member at the same place.
	for name, c := range map[string]struct{ urls, peers, want string }{
		"by host":                   {"!a:1 b:1 c:1", "a:2 b:2 c:2", "n1 n2 n3"},
		"two by host":               {"!b:1 !a:1 c:1", "a:2 b:2 c:2", "n2 n1 n3"},
		"two on one host":           {"!a:2 !a:1 a:3", "a:11 a:12 a:13", "n2 n1 n3"},
		"ports without a pattern":   {"!a:1 a:5 a:3", "a:17 a:12 a:19", "n1 n2 n3"},
		"peers in their own net":    {"!a:1 b:1 c:1", "x:2 y:2 z:2", "n1 n2 n3"},
		"two of them":               {"!a:1 !b:1 c:1", "x:2 y:2 z:2", "node-1 node-2 n3"},
		"a member was replaced":     {"!a:1 b:1 c:1", "d:2 b:2 c:2", "node-1 n2 n3"},
		"replaced on the same host": {"!a:1 a:2 a:3", "a:14 a:12 a:13", "node-1 n2 n3"},
		"none answers":              {"!a:1 !b:1", "a:2 b:2", "node-1 node-2"},
	} {
		var members []cluster.Member
		for i, address := range strings.Fields(c.peers) {
			members = append(members, cluster.Member{ID: fmt.Sprint("n", i+1), Address: address})
		}
		var nodes []Node
		var contexts []kubeconfig.Context
		for i, address := range strings.Fields(c.urls) {
			var n Node
			address, silent := strings.CutPrefix(address, "!")
			if n.ID, n.Members = members[i].ID, members; silent {
				n.ID, n.Members, n.Error = fmt.Sprint("node-", i+1), nil, "no answer"
			}
			nodes, contexts = append(nodes, n), append(contexts, kubeconfig.Context{URL: "https://" + address})
		}
		identify(nodes, contexts)
		var got []string
		for _, n := range nodes {
			got = append(got, n.ID)
		}
		assert.Equal(t, c.want, strings.Join(got, " "), name)
	}
}
