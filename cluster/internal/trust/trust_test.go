package trust

import (
	"encoding/json"
	"fmt"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/lineage"
	"github.com/leasehold/leasehold/cluster/internal/peerport"
)

type says = peerport.Introduction

func TestAffiliationGoesByClusterIDsAndThenByIncarnations(t *testing.T) {
	for name, c := range map[string]struct {
		own, peer says
		want      Affiliation
	}{
		"equal IDs, a replaced directory":    {says{Cluster: "x"}, says{Cluster: "x", Expects: "former"}, SameCluster},
		"different IDs, the right directory": {says{Cluster: "x"}, says{Cluster: "y", Expects: "own"}, OtherCluster},
		"the peer knows this directory":      {says{}, says{Cluster: "x", Expects: "own"}, SameCluster},
		"this node knows the peer's":         {says{Cluster: "x", Expects: "peer"}, says{Incarnation: "peer", Expects: "former"}, SameCluster},
		"the peer expects another directory": {says{}, says{Incarnation: "peer", Expects: "former"}, OtherCluster},
		"both are new":                       {says{}, says{Incarnation: "peer"}, Unproven},
		"the peer says nothing":              {says{Cluster: "x"}, says{}, Unproven},
	} {
		c.own.Incarnation = "own"
		assert.Equal(t, c.want, Handshake{Own: c.own, Peer: c.peer}.Affiliation(), name)
	}
}

func TestWhichConnectionsAreAccepted(t *testing.T) {
	own := says{Cluster: "x", Incarnation: "own", Expects: "peer"}
	strict := says{Cluster: "x", Incarnation: "peer", Expects: "own", Strict: true}
	for name, c := range map[string]struct {
		peer               says
		member, leaderless bool
		raft, calls        error
	}{
		"a member":                     {strict, true, false, nil, nil},
		"another cluster":              {says{Cluster: "y", Incarnation: "peer"}, true, true, ErrOtherCluster, ErrOtherCluster},
		"its replacement":              {says{Cluster: "x", Incarnation: "next"}, true, false, nil, ErrNotIncarnation},
		"expects a former directory":   {says{Cluster: "x", Incarnation: "peer", Expects: "former", Strict: true}, true, false, ErrOtherDirectory, nil},
		"unknown, with a leader":       {strict, false, false, peerport.ErrNotMember, peerport.ErrNotMember},
		"unknown, without a leader":    {strict, false, true, nil, peerport.ErrNotMember},
		"unknown, and proves no claim": {says{Incarnation: "peer"}, false, true, peerport.ErrNotMember, peerport.ErrNotMember},
	} {
		h := Handshake{ID: "b", Own: own, Peer: c.peer}
		assert.ErrorIs(t, h.AcceptRaft(c.member, c.leaderless), c.raft, name)
		assert.ErrorIs(t, h.AcceptCalls(c.member), c.calls, name)
	}
}

func TestOnlyANodeThatBootstrapsAloneYieldsToAClaim(t *testing.T) {
	for claim, want := range map[Claim]Reaction{
		{WillForm: 1}:                           NeverBootstrap,
		{WillForm: 3}:                           Ignore,
		{Formed: 1, Members: 1}:                 Suspend,
		{Formed: 1, Members: 2}:                 Ignore,
		{Formed: 3, Members: 1}:                 Ignore,
		{Formed: 1, Members: 1, Restored: true}: Ignore,
	} {
		assert.Equal(t, want, claim.Reaction(), "%+v", claim)
	}
}

func TestAConflictSuspendsOnlyTheSideWithoutMoreVoters(t *testing.T) {
	own := []string{"a", "b"}
	for name, c := range map[string]struct {
		relation lineage.Relation
		diverged bool
		theirs   []string
		want     Agreement
	}{
		"no evidence":               {lineage.Unknown, false, []string{"a", "c"}, Undecided},
		"the directory is back":     {lineage.Shared, true, []string{"a", "c"}, Agreed},
		"the evidence is compacted": {lineage.Unknown, true, nil, Diverged},
		"the same voters":           {lineage.Conflict, false, own, Diverged},
		"fewer voters":              {lineage.Conflict, false, []string{"c"}, Diverged},
		"as many other voters":      {lineage.Conflict, false, []string{"a", "c"}, Outvoted},
		"more voters":               {lineage.Unknown, true, []string{"a", "b", "c"}, Outvoted},
	} {
		assert.Equal(t, c.want, Agree(c.relation, c.diverged, own, c.theirs), name)
	}
}

func TestEvidenceExpiresButAConflictLastsUntilTheDirectoryChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPeers(Record{}, time.Second)
		p.Suspension.Set(ErrOtherCluster)
		p.Diverge("b", "first")
		p.Meet("b", Contact{Incarnation: "first", At: time.Now()})
		p.Meet("c", Contact{At: time.Now()})
		assert.Len(t, p.Recent(), 1)
		assert.Error(t, p.Suspension.Err())
		time.Sleep(time.Second)
		assert.Empty(t, p.Recent())
		assert.NoError(t, p.Suspension.Err())

		p = NewPeers(p.Record(), time.Second)
		assert.Error(t, p.DivergedFrom("b"))
		p.Meet("b", Contact{Incarnation: "second"})
		assert.NoError(t, p.DivergedFrom("b"))
	})
}

func TestACandidateThatIsBehindMeansARollbackOnlyIfTheVotersLostTheEntry(t *testing.T) {
	old, entry, committed := lineage.Point{Index: 5, Term: 2}, lineage.Point{Index: 9, Term: 2}, time.Unix(100, 0)
	holder := Contact{Committed: entry, since: committed}
	lacks := Contact{LogEnd: old, At: committed.Add(time.Second)}
	for name, c := range map[string]struct {
		recent map[string]Contact
		want   error
	}{
		"nobody has applied more":            {map[string]Contact{"a": lacks, "c": {LogEnd: entry}}, nil},
		"a voter has applied it":             {map[string]Contact{"a": lacks, "b": lacks, "c": holder}, ErrCandidateBehind},
		"a non-voter, and a voter holds it":  {map[string]Contact{"a": lacks, "b": lacks, "c": {LogEnd: entry}, "spare": holder}, ErrCandidateBehind},
		"a non-voter, and voters are down":   {map[string]Contact{"a": lacks, "spare": holder}, ErrCandidateBehind},
		"a non-voter, and a report is older": {map[string]Contact{"a": lacks, "b": {LogEnd: old, At: time.Unix(99, 0)}, "spare": holder}, ErrCandidateBehind},
		"a non-voter, and an older version":  {map[string]Contact{"a": lacks, "b": {At: lacks.At}, "spare": holder}, ErrCandidateBehind},
		"a non-voter, and a majority lacks":  {map[string]Contact{"a": lacks, "b": lacks, "spare": holder}, errDiverged},
	} {
		assert.ErrorIs(t, CheckCandidate(old, c.recent, []string{"a", "b", "c"}), c.want, name)
	}
}

func TestWhichClusterSucceedsWhich(t *testing.T) {
	first := Generation{Cluster: "first"}
	second := Generation{Cluster: "second", Started: 20, Replaces: Ancestry(first)}
	third := Generation{Cluster: "third", Started: 10, Replaces: Ancestry(second)}
	sibling := Generation{Cluster: "sibling", Started: 30, Replaces: Ancestry(first)}
	for name, c := range map[string]struct {
		newer, older Generation
		want         bool
	}{
		"it names the other":           {second, first, true},
		"two generations later":        {third, first, true},
		"with a slow clock":            {third, second, true},
		"the later sibling":            {sibling, second, true},
		"by its backup ID":             {Generation{Cluster: "x", Replaces: []string{"id"}}, Generation{Cluster: "y", BackupID: "id"}, true},
		"a sibling with a larger bump": {sibling, Generation{Cluster: "x", Since: 99, Started: 5, Replaces: second.Replaces}, true},
		"a sibling that asked nobody":  {Generation{Cluster: "x", Since: 99, Replaces: second.Replaces}, second, false},
		"it has an unknown origin":     {Generation{Cluster: "x", Started: 40, Replaces: []string{Unidentified}}, second, true},
		"the other has one":            {second, Generation{Cluster: "x", Started: 5, Replaces: []string{Unidentified}}, true},
		"the other was not restored":   {Generation{Cluster: "x", Started: 40, Replaces: []string{Unidentified}}, first, false},
		"itself":                       {second, Generation{Cluster: "second", Replaces: second.Replaces}, false},
		"not formed yet":               {Generation{Replaces: second.Replaces}, first, false},
		"a restore of no origin":       {Generation{Cluster: "drill", Since: 40}, second, false},
		"another family":               {Generation{Cluster: "x", Started: 40, Replaces: []string{"y"}}, second, false},
	} {
		assert.Equal(t, c.want, c.newer.Succeeds(c.older), name)
		assert.False(t, c.older.Succeeds(c.newer), name)
	}
}

func TestARecoveredClusterClaimsOnlyNodesThatCannotBeProduction(t *testing.T) {
	for name, c := range map[string]struct {
		replaces string
		other    Generation
		want     bool
	}{
		"an empty node":                 {"old", Generation{}, true},
		"it has bootstrapped again":     {"old", Generation{Cluster: "x"}, true},
		"the replaced cluster":          {"old", Generation{Cluster: "old"}, false},
		"a member":                      {"old", Generation{Cluster: "own"}, false},
		"a restored cluster":            {"old", Generation{Cluster: "x", Since: 5}, false},
		"a restored node":               {"old", Generation{Replaces: []string{"old"}}, false},
		"perhaps the replaced cluster":  {Unidentified, Generation{Cluster: "x"}, false},
		"an empty node, origin unknown": {Unidentified, Generation{}, true},
	} {
		g := Generation{Cluster: "own", Replaces: []string{c.replaces}}
		assert.Equal(t, c.want, g.Claims(c.other, WeakEvidence), name)
		assert.Equal(t, c.want || c.replaces == Unidentified, g.Claims(c.other, StrongEvidence), name)
		assert.False(t, g.Claims(c.other, NoEvidence), name)
	}
}

func TestAncestryKeepsTheLatestClusters(t *testing.T) {
	var g Generation
	for i := range 100 {
		g = Generation{Cluster: fmt.Sprint(i), Replaces: Ancestry(g, g)}
	}
	assert.Len(t, g.Replaces, maxReplaces)
	assert.Equal(t, []string{"98", "97"}, g.Replaces[:2])
}

func TestOfSeveralRestoredNodesOnlyOneProceeds(t *testing.T) {
	own := Generation{Replaces: []string{"second", "first"}}
	for name, c := range map[string]struct {
		id    string
		other Generation
		want  Precedence
	}{
		"no response":            {"", Generation{}, Proceed},
		"the replaced cluster":   {"a", Generation{Cluster: "second", Since: 5, Replaces: []string{"first"}}, Proceed},
		"a sibling has begun":    {"c", Generation{Since: 9, Replaces: []string{"first"}}, Yield},
		"a lower ID is waiting":  {"a", own, Yield},
		"a higher ID is waiting": {"c", own, Wait},
	} {
		assert.Equal(t, c.want, own.Precedence("b", c.id, c.other, false), name)
	}
	assert.Equal(t, Yield, own.Precedence("b", "c", Generation{Cluster: "second"}, true), "the replaced cluster is back")
}

func TestACallerIsACloneOnlyIfAnotherProcessResponds(t *testing.T) {
	for name, c := range map[string]struct {
		responding string
		found      bool
		want       Caller
	}{
		"the caller":       {"new", true, Confirmed},
		"nobody":           {"", false, Unreachable},
		"another process":  {"original", true, Clone},
		"an older version": {"", true, Clone},
	} {
		assert.Equal(t, c.want, Identify("new", c.responding, c.found), name)
	}
}

func TestAStoredAbstentionLastsUntilAConflict(t *testing.T) {
	data, err := os.ReadFile("testdata/reverted.json")
	require.NoError(t, err)
	var stored Record
	require.NoError(t, json.Unmarshal(data, &stored))
	p := NewPeers(stored, time.Second)
	assert.EqualValues(t, 7, p.Record().Reverted)
	p.Diverge("b", "of b")
	p.Abstain("b", 8)
	assert.Zero(t, p.Record().Reverted)
	p.Abstain("c", 9)
	p.Diverge("b", "of b")
	assert.EqualValues(t, 9, p.Record().Reverted, "that conflict is not new")
}
