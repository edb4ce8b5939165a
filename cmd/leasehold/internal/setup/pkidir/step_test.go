package pkidir

import (
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cluster"
)

// clusterOf takes ID=HOST for each node, with + before one that has joined, and - before a retired one.
func clusterOf(text string) *Cluster {
	s := &Cluster{}
	for word := range strings.FieldsSeq(text) {
		id, host, _ := strings.Cut(strings.TrimLeft(word, "+-"), "=")
		s.Nodes = append(s.Nodes, Node{ID: id, API: Address{host, apiPort}, Joined: word[0] == '+', Retired: word[0] == '-'})
	}
	s.setRetiredAside()
	return s
}

// membersOf takes IDs, the leader first. One that ends in ? does not respond, and one that ends in ~ is catching up.
func membersOf(text string) (list members) {
	for word := range strings.FieldsSeq(text) {
		member := cluster.MemberStatus{ID: strings.TrimRight(word, "?~"), Role: "voter", Responding: !strings.HasSuffix(word, "?")}
		if strings.Contains(word, "~") {
			member.Role, member.Promotion = "non-voter", "automatic"
		} else if list == nil {
			member.Role = "leader"
		}
		list = append(list, member)
	}
	return list
}

func TestNextStepNeverWeakensTheCluster(t *testing.T) {
	const moving = "n1=a n2=b -n3=c +n4=d"
	for _, c := range []struct{ name, nodes, members, remove, add, held string }{
		{"a working node waits for its replacement", moving, "n1 n2 n3", "", "n4", ""},
		{"and for it to catch up", moving, "n1 n2 n3 n4~", "", "", "n4 has not joined"},
		{"and then leaves", moving, "n1 n2 n3 n4", "n3", "", ""},
		{"an interrupted join is started again", moving, "n1 n2 n3 n4~?", "", "n4", ""},
		{"a dead node leaves first", moving, "n1 n2 n3?", "n3", "n4", ""},
		{"a host is reused one node at a time", "n1=a -n2=b -n3=c +n4=b +n5=c", "n1 n2 n3", "n3", "n5", ""},
		{"the leader leaves last", "-n1=a -n2=b n3=c", "n1 n2 n3", "n2", "", ""},
		{"the only voter stays", "-n1=a +n2=a", "n1", "", "", "the only voter"},
		{"an unknown member stops everything", moving, "n1 n2 n3? n9", "", "", ""},
		{"a founder is not started again", "n1=a n2=b n3=c", "n1", "", "", ""},
		{"without a quorum nothing happens", moving, "", "", "", ""},
	} {
		s := clusterOf(c.nodes)
		next := s.nextStep(s.compare(membersOf(c.members)), nil, func([]Node) error { return nil })
		assert.Equal(t, c.remove, next.remove, c.name)
		assert.Equal(t, c.add, strings.Join(next.add, " "), c.name)
		if c.held == "" {
			assert.NoError(t, next.held, c.name)
		} else {
			assert.ErrorContains(t, next.held, c.held, c.name)
		}
	}
}

func TestNodeThatAClientNeedsStaysWhileNewNodesAreAdded(t *testing.T) {
	s, needed := clusterOf("n1=a n2=b -n3=c +n4=d"), errors.New("needed")
	next := s.nextStep(s.compare(membersOf("n1 n2 n3?")), nil, func([]Node) error { return needed })
	assert.Equal(t, step{add: []string{"n4"}, held: needed}, next)
}
