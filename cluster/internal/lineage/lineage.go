// Package lineage detects that two members have committed different histories. Raft rules that out unless members forget votes and
// entries, as they do when they start from older copies of their data directories. The package only compares; it starts no goroutine.
package lineage

import (
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// Point names a log entry. Members that were rolled back can reuse a term, so index and term alone do not identify one.
type Point struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	Sum   uint32 `json:"sum,omitempty"` // CRC of a command's data; 0 if unknown
}

// Before reports whether a log that ends at p is less up to date than one that ends at other (the Raft paper, 5.4.1).
func (p Point) Before(other Point) bool {
	return p.Term < other.Term || p.Term == other.Term && p.Index < other.Index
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
	Log raft.LogStore
	End Point
}

// Tip returns End, with its sum if the log still has that entry.
func (h History) Tip() Point {
	if p, held := h.at(h.End.Index); held && p.Term == h.End.Term {
		return p
	}
	return h.End
}

// Compare judges an entry that another member has committed, or that the current leader has in its log.
func (h History) Compare(p Point) Relation {
	switch {
	case p.Index == 0 || h.End.Index == 0:
		return Unknown
	case p.Index >= h.End.Index && p.Term < h.End.Term, p.Index <= h.End.Index && p.Term > h.End.Term: // terms never fall along a log
		return Conflict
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
		if entry.Index <= h.End.Index && h.Compare(pointOf(entry)) == Conflict {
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
	return pointOf(&entry), true
}

func pointOf(entry *raft.Log) Point {
	p := Point{Index: entry.Index, Term: entry.Term}
	if entry.Type == raft.LogCommand {
		p.Sum = crc32.ChecksumIEEE(entry.Data)
	}
	return p
}
