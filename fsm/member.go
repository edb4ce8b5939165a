package fsm

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
)

// Feature levels. A cluster begins at LevelFirst, and OpLevel raises its level. Commands and parts of a snapshot that
// belong to a higher level are written only once the cluster has reached it. Until then every member can go back to the
// version before.
const (
	LevelFirst   = 1 // known to v0.1.0
	LevelMembers = 2 // OpMember, OpForget
	LevelMove    = 3 // OpMove
	LevelNewest  = LevelMove
)

// Member is what the machine knows of a member of the cluster, or of a node that may become one.
type Member struct {
	Incarnation string // the name of its data directory, "" until it has joined
	Address     string // host:port of its peer port, "" if unknown
	Nonvoter    bool   // it stays a non-voter until it is promoted by command
}

// record is the part of a Member that OpMember sets and OpForm does not.
type record struct {
	address  string
	nonvoter bool
}

// Level returns the cluster's feature level, LevelFirst at least.
func (m *Machine) Level() uint64 { return max(LevelFirst, m.view.Load().level) }

// Members returns what is known of each member, by ID. The caller owns the map.
func (m *Machine) Members() map[string]Member {
	v := m.view.Load()
	members := make(map[string]Member, len(v.incarnations)+len(v.records))
	for node, incarnation := range v.incarnations {
		members[node] = Member{Incarnation: incarnation}
	}
	for node, record := range v.records {
		members[node] = Member{v.incarnations[node], record.address, record.nonvoter}
	}
	return members
}

// Member returns what is known of one node, and whether anything is.
func (m *Machine) Member(node string) (Member, bool) {
	v := m.view.Load()
	incarnation, formed := v.incarnations[node]
	record, recorded := v.records[node]
	return Member{incarnation, record.address, record.nonvoter}, formed || recorded
}

// member records a node. If the node is known with another data directory, that directory was wiped: member then
// returns Exists and changes nothing.
func (b *batch) member(command *Command) Outcome {
	if b.next.level < LevelMembers {
		return Early
	}
	incarnation := b.next.incarnations[command.Node]
	if incarnation != "" && incarnation != command.Incarnation {
		return Exists
	}
	node := strings.Clone(command.Node)
	if incarnation == "" && command.Incarnation != "" {
		b.next.incarnations = with(b.next.incarnations, node, strings.Clone(command.Incarnation))
	}
	b.next.records = with(b.next.records, node, record{strings.Clone(command.Address), command.Nonvoter})
	return Accepted
}

// forget removes a node from the records and ends its sessions. A node with the same ID may join later with another
// data directory.
func (b *batch) forget(node string) Outcome {
	if b.next.level < LevelMembers {
		return Early
	}
	b.sessions.end(node)
	b.next.incarnations = without(b.next.incarnations, node)
	b.next.records = without(b.next.records, node)
	return Accepted
}

// with returns a copy of m in which key is value. Published maps never change.
func with[V any](m map[string]V, key string, value V) map[string]V {
	next := make(map[string]V, len(m)+1)
	maps.Copy(next, m)
	next[key] = value
	return next
}

func without[V any](m map[string]V, key string) map[string]V {
	if _, there := m[key]; !there {
		return m
	}
	next := maps.Clone(m)
	delete(next, key)
	return next
}

// appendLevel writes the fields that a snapshot has only above LevelFirst.
func (v *view) appendLevel(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, v.level)
	dst = binary.AppendUvarint(dst, uint64(len(v.records)))
	for _, node := range slices.Sorted(maps.Keys(v.records)) {
		record := v.records[node]
		dst = field(field(dst, node), record.address)
		dst = append(dst, flag(record.nonvoter))
	}
	return dst
}

// readLevel reads what appendLevel wrote.
func (v *view) readLevel(c *cursor) {
	v.level = c.uvarint()
	for range c.uvarint() {
		node, address, nonvoter := strings.Clone(c.string()), strings.Clone(c.string()), c.boolean()
		if c.failed {
			return
		}
		if v.records == nil {
			v.records = make(map[string]record)
		}
		v.records[node] = record{address, nonvoter}
	}
}

func flag(set bool) byte {
	if set {
		return 1
	}
	return 0
}
