package lineage

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/fsm"
)

// Records are stored as sessions with reserved node names. Every version applies those commands and keeps the sessions in its snapshots,
// so they need no feature level. They take no revision, and backups do not contain them.
const (
	clusterPrefix = "\x00" // followed by the cluster's ID
	termPrefix    = "\x01" // followed by the term modulo keptTerms; the session ID is the term (4 bytes), index (8) and leader (4)
	keptTerms     = 256
)

// ClusterCommand sets the cluster's ID. Only the first has an effect, because a session belongs to one node.
func ClusterCommand(id string) fsm.Command {
	return fsm.Command{Op: fsm.OpOpenSession, Session: fsm.SessionID([]byte("LeaseholdCluster")), Node: clusterPrefix + id}
}

// Cluster returns the ID that a ClusterCommand has set, or "".
func Cluster(machine *fsm.Machine) string {
	sessions, _, _ := machine.Sessions()
	for node := range sessions {
		if id, ok := strings.CutPrefix(node, clusterPrefix); ok {
			return id
		}
	}
	return ""
}

// TermCommand records a committed entry at the start of a term, with its leader. It replaces the record of keptTerms terms earlier.
func TermCommand(p Point) fsm.Command {
	command := fsm.Command{Op: fsm.OpOpenSession, Node: fmt.Sprint(termPrefix, p.Term%keptTerms)}
	binary.BigEndian.PutUint32(command.Session[0:], uint32(p.Term))
	binary.BigEndian.PutUint64(command.Session[4:], p.Index)
	binary.BigEndian.PutUint32(command.Session[12:], p.Leader)
	return command
}

// Terms are the records of TermCommand. Unlike the log, they outlast a compaction.
type Terms struct {
	Applied Point            // they are complete up to here
	starts  map[uint64]Point // by term modulo keptTerms
}

// TermsOf reads the records of a machine.
func TermsOf(machine *fsm.Machine) Terms {
	sessions, index, term := machine.Sessions()
	t := Terms{Applied: Point{Index: index, Term: term}, starts: make(map[uint64]Point)}
	for node, id := range sessions {
		if strings.HasPrefix(node, termPrefix) {
			p := Point{Term: uint64(binary.BigEndian.Uint32(id[0:])), Index: binary.BigEndian.Uint64(id[4:]), Leader: binary.BigEndian.Uint32(id[12:])}
			t.starts[p.Term%keptTerms] = p
		}
	}
	if start := t.starts[term%keptTerms]; start.Term == term {
		t.Applied.Leader = start.Leader
	}
	return t
}

func (t Terms) compare(p Point) Relation {
	for _, start := range t.starts {
		if p.crosses(start) {
			return Conflict
		}
	}
	switch start := t.starts[p.Term%keptTerms]; {
	case p.Leader == 0:
		return Unknown
	case start.Term == p.Term && start.Leader != p.Leader:
		return Conflict
	case p.Index > t.Applied.Index || start.Term > p.Term:
		return Unknown
	case start.Term < p.Term: // the other history recorded this term before p
		return Conflict
	}
	return Shared
}
