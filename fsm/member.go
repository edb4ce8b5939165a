package fsm

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"
)

// Feature levels are the versions of the log and snapshot formats. A cluster starts at LevelFirst, and OpLevel raises its level. A level's
// commands and snapshot fields are written only once the cluster has reached that level. Until then, members can go back to an older binary.
const (
	LevelFirst   = 1 // supported since v0.1.0
	LevelMembers = 2 // adds membership records: OpMember and OpForget
	LevelMove    = 3 // adds migration from and to etcd: OpMove
	LevelNewest  = LevelMove
)

// Member is the replicated record of a cluster member, or of a node that is allowed to join.
type Member struct {
	Incarnation string // random ID of the node's data directory; "" until the node has joined
	Address     string // host:port of the node's peer port; "" if unknown
	Nonvoter    bool   // the node stays a non-voter until an operator promotes it
}

// memberConfig is a member's peer address and its non-voter setting. view.dataDirIDs stores the rest of its Member record.
type memberConfig struct {
	address  string
	nonvoter bool
}

// Level returns the cluster's feature level, which is at least LevelFirst.
func (m *Machine) Level() uint64 { return max(LevelFirst, m.view.Load().level) }

// Members returns all member records by node ID. The caller may modify the map.
func (m *Machine) Members() map[string]Member {
	v := m.view.Load()
	members := make(map[string]Member, len(v.dataDirIDs)+len(v.memberConfigs))
	for node, dataDirID := range v.dataDirIDs {
		members[node] = Member{Incarnation: dataDirID}
	}
	for node, config := range v.memberConfigs {
		members[node] = Member{v.dataDirIDs[node], config.address, config.nonvoter}
	}
	return members
}

// Member returns the record of one node, and whether it exists.
func (m *Machine) Member(node string) (Member, bool) {
	v := m.view.Load()
	dataDirID, hasDataDirID := v.dataDirIDs[node]
	config, hasConfig := v.memberConfigs[node]
	return Member{dataDirID, config.address, config.nonvoter}, hasDataDirID || hasConfig
}

// applyMember adds or updates a member record. If the node is already recorded with a different incarnation (data directory ID), the node has
// lost its data, so applyMember returns Exists and changes nothing.
func (b *batch) applyMember(command *Command) Outcome {
	if b.next.level < LevelMembers {
		return Early
	}
	dataDirID := b.next.dataDirIDs[command.Node]
	if dataDirID != "" && dataDirID != command.Incarnation {
		return Exists
	}
	node := strings.Clone(command.Node)
	if dataDirID == "" && command.Incarnation != "" {
		b.next.dataDirIDs = withEntry(b.next.dataDirIDs, node, strings.Clone(command.Incarnation))
	}
	b.next.memberConfigs = withEntry(b.next.memberConfigs, node, memberConfig{strings.Clone(command.Address), command.Nonvoter})
	return Accepted
}

// applyForget deletes a node's member record and ends its session. A node with the same ID may then join with a new data directory.
func (b *batch) applyForget(node string) Outcome {
	if b.next.level < LevelMembers {
		return Early
	}
	b.sessions.endSession(node)
	b.next.dataDirIDs = withoutEntry(b.next.dataDirIDs, node)
	b.next.memberConfigs = withoutEntry(b.next.memberConfigs, node)
	return Accepted
}

// withEntry returns a copy of m with key set to value. Maps in a published view must not be modified.
func withEntry[V any](m map[string]V, key string, value V) map[string]V {
	next := make(map[string]V, len(m)+1)
	maps.Copy(next, m)
	next[key] = value
	return next
}

func withoutEntry[V any](m map[string]V, key string) map[string]V {
	if _, ok := m[key]; !ok {
		return m
	}
	next := maps.Clone(m)
	delete(next, key)
	return next
}

// appendLevelFields encodes the snapshot fields that were added in feature level 2: the level itself and the member configurations.
func (v *view) appendLevelFields(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, v.level)
	dst = binary.AppendUvarint(dst, uint64(len(v.memberConfigs)))
	for _, node := range slices.Sorted(maps.Keys(v.memberConfigs)) {
		config := v.memberConfigs[node]
		dst = appendField(appendField(dst, node), config.address)
		dst = append(dst, boolByte(config.nonvoter))
	}
	return dst
}

// readLevelFields decodes the output of appendLevelFields: the feature level and the member configurations.
func (v *view) readLevelFields(c *cursor) {
	v.level = c.uvarint()
	for range c.uvarint() {
		node, address, nonvoter := strings.Clone(c.string()), strings.Clone(c.string()), c.boolean()
		if c.failed {
			return
		}
		if v.memberConfigs == nil {
			v.memberConfigs = make(map[string]memberConfig)
		}
		v.memberConfigs[node] = memberConfig{address, nonvoter}
	}
}

func boolByte(set bool) byte {
	if set {
		return 1
	}
	return 0
}
