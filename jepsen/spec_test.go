package jepsen

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/report"
)

func fine() Spec {
	return Spec{Workloads: []string{"mixed"}, Nemesis: []string{"kill"}, Duration: time.Minute, Interval: time.Second, Nodes: 3, Rate: 100, Clients: 5, Mode: "auto", Binary: "leasehold"}
}

func TestASpecThatCannotBeRunSaysAllThatIsWrong(t *testing.T) {
	s := fine()
	require.NoError(t, s.Validate())
	s.Pairs = []string{"kill-leader+delay"}
	require.NoError(t, s.Validate())
	s.Workloads, s.Mode, s.Rate, s.Binary, s.Nemesis, s.Pairs = []string{"dance"}, "moon", 0, "", []string{"kil"}, []string{"kill+delay"}
	s.Protocol = "smoke"
	err := s.Validate()
	for _, flag := range []string{"--workload", "--protocol", "--mode", "--rate", "--bin", `--nemesis: unknown fault "kil"`, `kind+kind, not "kill+delay"`} {
		assert.ErrorContains(t, err, flag)
	}
}

func TestNoHarmIsDoneToAClusterThatSomebodyElseRuns(t *testing.T) {
	s := fine()
	s.Binary, s.Remote = "", &Remote{URLs: []string{"https://127.0.0.1:1"}}
	require.ErrorContains(t, s.Validate(), "--nemesis")
	s.Nemesis = nil
	require.NoError(t, s.Validate())
	s.Protocol = "etcd"
	require.ErrorContains(t, s.Validate(), "--protocol")
}

func TestARunsFolderTellsHowToDoItAgain(t *testing.T) {
	s := fine()
	s.Only, s.Remote = []int{1, 4}, &Remote{URLs: []string{"https://127.0.0.1:1"}, Token: "secret"}
	dir := t.TempDir()
	require.NoError(t, report.WriteJSON(dir, specFile, s))
	read, err := ReadSpec(dir)
	require.NoError(t, err)
	s.Remote.Token = "" // the folder holds no secret
	assert.Equal(t, s, read)
}

func TestFoldersOfOneSecondHaveDifferentNames(t *testing.T) {
	store, now := t.TempDir(), time.Unix(1_800_000_000, 0)
	a, err := makeFolder(store, "mixed/../kill+pause-1", now)
	require.NoError(t, err)
	b, err := makeFolder(store, "mixed/../kill+pause-1", now)
	require.NoError(t, err)
	assert.NotEqual(t, a, b)
	assert.Contains(t, a, "20270115T080000Z-mixed..kill-pause-1")
}

func TestABugIsTriedOnTheServerThatHasIt(t *testing.T) {
	names := make(map[string]bool)
	for _, b := range Bugs() {
		assert.False(t, names[b.Name], "%s is there twice", b.Name)
		names[b.Name] = true
		assert.NotEmpty(t, b.Guarantees, b.Name)
		s := b.spec(fine())
		assert.NoError(t, s.Validate(), b.Name)
		assert.Equal(t, b.Name, s.bug())
	}
	assert.Len(t, names, 19)
	plain := fine()
	assert.Empty(t, plain.bug())
}

func TestARunMustShowWhatItsWorkloadsAreFor(t *testing.T) {
	s := fine()
	s.Rate = 500
	f := facts{Nodes: []string{"n1", "n2", "n3"}, Publishes: true}
	o := s.checkOptions(f)
	assert.Subset(t, o.Need, []string{"register.O5", "list.L4", "list.L5", "watch.W6", "append.O3", "heartbeat.D5", "list.D1", "hash.D4", "identities.I1"})
	assert.Equal(t, 360, o.Floors["register-"])
	assert.Equal(t, 1, o.MinHolders)

	assert.True(t, o.Remembers)
	little := s
	little.Flags = []string{"--history-bytes=1048576"}
	assert.False(t, little.checkOptions(f).Remembers)

	s.Rate = 10
	assert.Equal(t, []string{"hash.D4", "identities.I1"}, s.checkOptions(f).Need, "too little is asked for to see all that a workload does")

	s.Workloads = []string{"election"}
	o = s.checkOptions(facts{Nodes: []string{"n1"}})
	assert.Empty(t, o.Need, "one node has nobody to be compared with")
	assert.Zero(t, o.MinOperations, "electors keep times of their own")
	assert.Equal(t, 1, o.MinHolders)
}

func TestHoldersRejectWhatWouldShowNothing(t *testing.T) {
	for message, change := range map[string]func(*Spec){
		"holders cannot be combined":          func(s *Spec) { s.Workloads = append(s.Workloads, "register") },
		`"kill-all" cannot be used with`:      func(s *Spec) { s.Nemesis = []string{"kill-all"} },
		`"one-node" needs --workload holders`: func(s *Spec) { s.Workloads = []string{"mixed"} },
		"is too short for --workload holders": func(s *Spec) { s.Interval = 5 * time.Second },
		"etcd needs --kube-apiserver":         func(s *Spec) { s.Holders.Store = "etcd" },
		"--kube-apiserver and --etcd must":    func(s *Spec) { s.Holders.APIServer = "kube-apiserver" },
		`leasehold or etcd, not "redis"`:      func(s *Spec) { s.Holders.Store = "redis" },
	} {
		s := fine()
		s.Workloads, s.Nemesis, s.Interval = []string{"holders"}, []string{"one-node", "flood-lists"}, 20*time.Second
		require.NoError(t, s.Validate())
		change(&s)
		assert.ErrorContains(t, s.Validate(), message)
	}
}

func TestAFleetBypassesTheHarnessUnlessAFaultNeedsItsNetwork(t *testing.T) {
	for fault, direct := range map[string]bool{"all-nodes": true, "frozen": true, "dns": true, "isolated": false, "lossy": false, "one-node": false} {
		s := Spec{Nemesis: []string{"leader-killed", fault}}
		assert.False(t, s.direct(), "%s without a fleet", fault)
		s.Holders.Hosts = 100
		assert.Equal(t, direct, s.direct(), fault)
		s.RoundTrip = time.Millisecond
		assert.False(t, s.direct(), "%s with a round trip", fault)
	}
}
