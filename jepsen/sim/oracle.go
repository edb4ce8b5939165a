package sim

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

// oracle remembers what the nodes and clients of a trial have seen. Each method returns an error for a contradiction.
type oracle struct {
	mu       sync.Mutex // guards what follows
	facts    map[fact]any
	copies   map[[2]uint64]int // for index and term of an entry, the number of disks that have taken it
	newest   revisions
	leaders  map[uint64]string // by term
	lastTerm uint64
	changes  []uint64      // indexes of the applied changes of members, in order
	members  []raft.Server // after the last of them, sorted by ID
	proposed []configuration
	added    map[raft.ServerAddress]uint64 // index of the first applied configuration with each directory

	lastApplied uint64
}

// fact names something on which all must agree for ever.
type fact struct {
	what, name   string
	number, term uint64
}

func (f fact) String() string {
	text := strings.TrimSpace(f.what + " " + f.name)
	if f.number > 0 {
		text += fmt.Sprint(" ", f.number)
	}
	if f.term > 0 {
		text += fmt.Sprint(" in term ", f.term)
	}
	return text
}

// revisions holds the last revision of each key that a client has seen.
type revisions map[fsm.Key]uint64

func newOracle() *oracle {
	return &oracle{
		facts: make(map[fact]any), copies: make(map[[2]uint64]int), newest: make(revisions), leaders: make(map[uint64]string),
		added: make(map[raft.ServerAddress]uint64),
	}
}

// first records the value of a fact unless it has one, and returns the recorded value.
func (o *oracle) first(f fact, value any) (recorded any, known bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if recorded, known = o.facts[f]; known {
		return recorded, true
	}
	o.facts[f] = value
	return value, false
}

func (o *oracle) agree(f fact, value any) error {
	if recorded, _ := o.first(f, value); recorded != value {
		return fmt.Errorf("conflicting observations: %v is %v, but was %v earlier", f, value, recorded)
	}
	return nil
}

// stored checks that index and term identify an entry.
func (o *oracle) stored(entries []*raft.Log) (err error) {
	type content struct {
		Type raft.LogType
		Sum  uint32
	}
	for _, e := range entries {
		err = cmp.Or(err, o.agree(fact{what: "entry", number: e.Index, term: e.Term}, content{e.Type, crc32.ChecksumIEEE(e.Data)}))
		if e.Type == raft.LogConfiguration {
			o.mu.Lock()
			o.proposed = append(o.proposed, configuration{e.Index, raft.DecodeConfiguration(e.Data).Servers})
			o.mu.Unlock()
		}
	}
	return err
}

// sent checks that a term has one leader, and that its appends come from one log (the Raft paper, figure 3).
func (o *oracle) sent(by string, req *raft.AppendEntriesRequest) (err error) {
	o.mu.Lock()
	leader := cmp.Or(o.leaders[req.Term], by)
	o.leaders[req.Term], o.lastTerm = leader, max(o.lastTerm, req.Term)
	o.mu.Unlock()
	if leader != by {
		return fmt.Errorf("node is leader in term %d, but %s was already leader in that term", req.Term, leader)
	}
	before := req.PrevLogTerm
	for _, e := range req.Entries {
		if e.Term > req.Term {
			return fmt.Errorf("node sent entry %d of term %d while it was leader in the earlier term %d", e.Index, e.Term, req.Term)
		}
		err = cmp.Or(err, o.agree(fact{what: "the term before entry", number: e.Index, term: e.Term}, before))
		before = e.Term
	}
	return err
}

// lastLeader returns the leader of the highest term, "" before the first.
func (o *oracle) lastLeader() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.leaders[o.lastTerm]
}

// voted records a vote, and reports whether it was recorded before.
func (o *oracle) voted(by, candidate string, term uint64) bool {
	_, known := o.first(fact{what: "a vote of " + by, name: candidate, term: term}, true)
	return known
}

// written counts entries that a disk has synced, or may have synced before a crash.
func (o *oracle) written(by string, entries []*raft.Log) {
	for _, e := range entries {
		if _, again := o.first(fact{"written by", by, e.Index, e.Term}, true); !again {
			o.mu.Lock()
			o.copies[[2]uint64{e.Index, e.Term}]++
			o.mu.Unlock()
		}
	}
}

// durable checks that a command is on the disks of a majority when a node applies it. That can be the
// majority of the next configuration.
func (o *oracle) durable(e *raft.Log) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, before := o.facts[appliedTerm(e.Index)]; before || e.Type != raft.LogCommand {
		return nil
	}
	voters := len(o.members)
	for _, servers := range o.possible() {
		voters = min(voters, len(slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return s.Suffrage != raft.Voter })))
	}
	if copies := o.copies[[2]uint64{e.Index, e.Term}]; 2*copies <= voters {
		return fmt.Errorf("node applied entry %d, which only %d of %d voters have on disk", e.Index, copies, voters)
	}
	return nil
}

// applied checks that all nodes apply the same entries.
func (o *oracle) applied(e *raft.Log) error {
	o.mu.Lock()
	if e.Type == raft.LogConfiguration && (len(o.changes) == 0 || e.Index > slices.Max(o.changes)) {
		o.commit(e.Index, raft.DecodeConfiguration(e.Data).Servers)
	}
	o.lastApplied = max(o.lastApplied, e.Index)
	o.mu.Unlock()
	return o.agree(appliedTerm(e.Index), e.Term)
}

func appliedTerm(index uint64) fact { return fact{what: "the term of applied entry", number: index} }

// overruled reports whether another entry was applied at the index of e.
func (o *oracle) overruled(e *raft.Log) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	term, known := o.facts[appliedTerm(e.Index)]
	return known && term != e.Term
}

// snapshotTaken checks that a snapshot has the last change of members that it covers.
func (o *oracle) snapshotTaken(index, membersIndex uint64) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, change := range o.changes {
		if membersIndex < change && change <= index {
			return fmt.Errorf("a snapshot up to entry %d is missing the membership change in entry %d", index, change)
		}
	}
	return nil
}

// installed checks that replication advances. A leader may repeat an acknowledged snapshot once: the follower's own compaction
// can take the previous entry of an append just before Raft looks for it.
func (o *oracle) installed(on string, req *raft.InstallSnapshotRequest) error {
	for _, what := range []string{"installed on", "installed again on"} {
		if _, known := o.first(fact{what, on, req.LastLogIndex, req.Term}, true); !known {
			return nil
		}
	}
	return fmt.Errorf("leader sent the snapshot up to entry %d a third time, although %s has acknowledged it", req.LastLogIndex, on)
}

func (o *oracle) hasMembers(members []cluster.Member) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	same := func(m cluster.Member, s raft.Server) bool {
		return m.ID == string(s.ID) && m.Voter == (s.Suffrage == raft.Voter)
	}
	slices.SortFunc(members, func(a, b cluster.Member) int { return strings.Compare(a.ID, b.ID) })
	if !slices.EqualFunc(members, o.members, same) {
		return fmt.Errorf("node reports the members %v, but the log has the members %v", members, o.members)
	}
	return nil
}

// known returns what a call that begins now must take into account.
func (o *oracle) known() revisions {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.newest)
}

// saw checks that a write has one revision, and a revision one write.
func (o *oracle) saw(key fsm.Key, revision uint64, value []byte) error {
	o.mu.Lock()
	o.newest[key] = max(o.newest[key], revision)
	o.mu.Unlock()
	return cmp.Or(o.agree(revisionOf(value), revision), o.agree(fact{what: "the value written at revision", number: revision}, string(value)))
}

func revisionOf(value []byte) fact { return fact{what: "the revision of", name: string(value)} }

// replaced checks that one write alone follows a version of an object. Revision 0 is the time before its creation.
func (o *oracle) replaced(key fsm.Key, revision, by uint64) error {
	if revision == 0 && key == fleeting {
		return nil
	}
	return o.agree(fact{what: "the write that replaced", name: key.Name, number: revision}, by)
}

// wrote checks a definite answer to a write. The zero result stands for an error that promised that nothing was done.
func (o *oracle) wrote(before revisions, command fsm.Command, result fsm.Result) error {
	if result.Outcome != fsm.Accepted {
		return o.agree(revisionOf(command.Object), "none")
	}
	for _, revision := range before {
		if result.Revision <= revision {
			return fmt.Errorf("a write got revision %d, but a client had already seen revision %d", result.Revision, revision)
		}
	}
	err := o.saw(command.Key, result.Revision, command.Object)
	if command.Op == fsm.OpCreate || command.Expect.Revision > 0 {
		err = cmp.Or(err, o.replaced(command.Key, command.Expect.Revision, result.Revision))
	}
	return err
}

// read checks that a state has everything that a client had seen before the read began.
func (o *oracle) read(before revisions, state *fsm.State) (err error) {
	for key, revision := range before {
		object := state.Get(key)
		if state.Revision() < revision || object == nil && key != fleeting || object != nil && object.Revision < revision {
			return fmt.Errorf("stale read: revision %d is missing revision %d of %s, which a client had already seen", state.Revision(), revision, key.Name)
		}
	}
	for object := range state.All() {
		err = cmp.Or(err, o.saw(object.Key, object.Revision, object.Data))
	}
	return err
}

// watched checks the event that a watch delivers after a revision.
func (o *oracle) watched(after uint64, event fsm.Event) error {
	if event.Revision != after+1 {
		return fmt.Errorf("a watch skipped or reordered events: revision %d followed revision %d", event.Revision, after)
	}
	var previous uint64
	if event.Previous != nil {
		previous = event.Previous.Revision
	}
	return cmp.Or(o.saw(event.Object.Key, event.Revision, event.Object.Data), o.replaced(event.Object.Key, previous, event.Revision))
}
