package cluster

import (
	"encoding/json"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/trust"
	"github.com/leasehold/leasehold/fsm"
)

// A join records a node before Raft's configuration lists it, so the record alone does not make it a member.
func TestAMemberThatCatchesUpAdmitsNobodyByItsRecords(t *testing.T) {
	n := &Node{config: Config{ID: "late"}, machine: fsm.New(fsm.Options{}), addresses: new(addresses), lifecycle: newLifecycle(false)}
	n.peers = &peers{Peers: trust.NewPeers(trust.Record{}, 0), node: n}
	entry := fsm.AppendCommand([]byte{fsm.EntryHeader}, &fsm.Command{Op: fsm.OpLevel, Level: fsm.LevelMembers})
	entry = fsm.AppendCommand(entry, &fsm.Command{Op: fsm.OpMember, Node: "joining", Incarnation: "one"})
	n.machine.Apply(&raft.Log{Index: 1, Term: 1, Data: entry})
	question := query{Version: helloVersion, ID: "joining", Incarnation: "one", Level: fsm.LevelNewest}
	_, err := n.handleQuery(t.Context(), nil, question, nil)
	require.ErrorContains(t, err, "has not caught up")

	n.bootstrapRecord.dataDirIDs = map[string]string{"joining": "one"}
	_, err = n.handleQuery(t.Context(), nil, question, nil)
	require.NoError(t, err, "the node that forms a cluster has put the initial members into the configuration")
}

// Otherwise the joining node would start Raft without an join index.
func TestAMemberThatCatchesUpVouchesForNobodyByItsRecords(t *testing.T) {
	n := &Node{config: Config{ID: "late"}, machine: fsm.New(fsm.Options{}), addresses: new(addresses), lifecycle: newLifecycle(false)}
	n.peers = &peers{Peers: trust.NewPeers(trust.Record{}, 0), node: n}
	entry := fsm.AppendCommand([]byte{fsm.EntryHeader}, &fsm.Command{Op: fsm.OpLevel, Level: fsm.LevelMembers})
	entry = fsm.AppendCommand(entry, &fsm.Command{Op: fsm.OpMember, Node: "joining", Incarnation: "one"})
	n.machine.Apply(&raft.Log{Index: 1, Term: 1, Data: entry})
	require.Empty(t, n.identity("joining").CallerDataDirID)
}

// An early part of the log may list only the node's own ID, but the node needs a peer to ask whether it was removed.
func TestANodeKeepsTheMembersOfItsJoinUntilItHasItsAdmission(t *testing.T) {
	n := &Node{config: Config{ID: "a"}, machine: fsm.New(fsm.Options{}), addresses: &addresses{stored: map[string]string{"b": "b:1"}}, lifecycle: newLifecycle(false)}
	n.addresses.node.Store(n)
	entry := fsm.AppendCommand([]byte{fsm.EntryHeader}, &fsm.Command{Op: fsm.OpForm, Incarnations: map[string]string{"a": "former"}})
	n.machine.Apply(&raft.Log{Index: 1, Term: 1, Data: entry})
	require.NotContains(t, n.addresses.known(), "b")
	n.joinIndex.Store(9)
	require.Equal(t, "b:1", n.addresses.known()["b"])
}

// A member that joined while another was away knows only that one's old address.
func TestAnOldAddressFromOneMemberHidesNoNewOneFromAnother(t *testing.T) {
	a := newAddresses(nil)
	a.setReported("a", map[string]string{"c": "new:1"})
	a.setReported("e", map[string]string{"c": "old:1"})
	require.ElementsMatch(t, []string{"new:1", "old:1"}, a.resolve("c"))
}

func TestEachPurposeKeepsItsWireFormat(t *testing.T) {
	for to, flags := range map[queryPurpose]string{
		purposeJoin:            ``,
		purposeCheckJoin:       `,"unbound":true`,
		purposeCheckMembership: `,"only":true`,
		purposeProbe:           `,"only":true,"probe":true`,
		purposeReportConflict:  `,"only":true,"probe":true,"callBack":true`,
	} {
		wire := `{"version":0,"id":"","incarnation":"","address":"","level":0` + flags + `}`
		require.JSONEq(t, wire, string(encodeJSON(query{purposeFlags: to.flags()})))
		var received query
		require.NoError(t, json.Unmarshal([]byte(wire), &received))
		require.Equal(t, to, received.purpose())
	}
}
