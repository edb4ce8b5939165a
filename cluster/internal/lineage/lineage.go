// Package lineage identifies a cluster and its committed history. Raft rules out two histories in one cluster, unless members forget
// votes and entries, as they do when they start from older copies of their data directories. The package starts no goroutine.
package lineage

import (
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// Point names a log entry. Members that were rolled back can reuse a term, so index and term alone do not identify one.
type Point struct {
	Index  uint64 `json:"index"`
	Term   uint64 `json:"term"`
	Sum    uint32 `json:"sum,omitempty"`    // checksum of the entry's data and type; 0 if unknown
	Leader uint32 `json:"leader,omitempty"` // random name of the term's leader; 0 unless it was recorded up to Index
}

// Before reports whether a log that ends at p is less up to date than one that ends at other (the Raft paper, 5.4.1).
func (p Point) Before(other Point) bool {
	return p.Term < other.Term || p.Term == other.Term && p.Index < other.Index
}

// crosses reports whether no log can have both entries: terms never fall along a log.
func (p Point) crosses(other Point) bool {
	return p.Index >= other.Index && p.Term < other.Term || p.Index <= other.Index && p.Term > other.Term
}

// Relation is the result of a comparison. Of the results of two members, the greater one holds.
type Relation int

const (
	Unknown  Relation = iota // the entry is compacted, or not committed here yet
	Shared                   // both histories contain the entry
	Conflict                 // no single history contains both
)

// History is a log that is committed up to End.
type History struct {
	Log   raft.LogStore
	End   Point
	Terms Terms // optional
}

// Tip returns End, with its sum if the log still has that entry.
func (h History) Tip() Point {
	if p, held := h.at(h.End.Index); held && p.Term == h.End.Term {
		h.End.Sum = p.Sum
	}
	return h.End
}

// Compare judges an entry that another member has committed, or that the current leader has in its log.
func (h History) Compare(p Point) Relation {
	switch {
	case p.Index == 0 || h.End.Index == 0:
		return Unknown
	case p.crosses(h.End), p.Term == h.End.Term && p.Leader != 0 && h.End.Leader != 0 && p.Leader != h.End.Leader:
		return Conflict
	}
	return max(h.Terms.compare(p), h.compareEntry(p))
}

func (h History) compareEntry(p Point) Relation {
	switch {
	case p.Index > h.End.Index:
		return Unknown
	case p.Index == h.End.Index && p.Sum == 0:
		return Shared
	}
	switch own, held := h.at(p.Index); {
	case !held:
		return Unknown
	case own.Term != p.Term, own.Sum != 0 && p.Sum != 0 && own.Sum != p.Sum:
		return Conflict
	}
	return Shared
}

// Contradicts reports whether an append of the current leader conflicts with the history. Raft would delete the committed entries.
func (h History) Contradicts(req *raft.AppendEntriesRequest) bool {
	if h.Compare(Point{Index: req.PrevLogEntry, Term: req.PrevLogTerm}) == Conflict {
		return true
	}
	for _, entry := range req.Entries {
		if entry.Index <= h.End.Index && h.Compare(PointOf(entry)) == Conflict {
			return true
		}
	}
	return false
}

func (h History) at(index uint64) (p Point, held bool) {
	var entry raft.Log
	if index == 0 || h.Log.GetLog(index, &entry) != nil {
		return Point{}, false
	}
	return PointOf(&entry), true
}

// PointOf returns the index, term and checksum of an entry.
func PointOf(entry *raft.Log) Point {
	return Point{Index: entry.Index, Term: entry.Term, Sum: crc32.ChecksumIEEE(entry.Data) + uint32(entry.Type)}
}
