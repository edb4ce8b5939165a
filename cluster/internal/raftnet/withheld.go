package raftnet

import (
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// awaitWithheld delays an append until those of its entries are committed with which the peer could block every election.
//
// The library lets a node stand only if it is a voter in its own newest configuration. A node that cannot stand but has the newest log
// votes for nobody, although others may need its vote. So two kinds of entry reach it only after a majority has them:
//
//   - Its own removal. Nodes without that entry still count it as a voter.
//   - The no-op that begins a term, if it is a non-voter. Another node may hold its promotion from an earlier term.
//
// The commit of these entries never needs the peer.
func (t *Transport) awaitWithheld(id raft.ServerID, req *raft.AppendEntriesRequest) error {
	r := t.raft.Load()
	if r == nil {
		return nil
	}
	for _, entry := range req.Entries {
		if entry.Index <= req.LeaderCommitIndex || !withheld(r, id, req.Term, entry) {
			continue
		}
		for r.CommitIndex() < entry.Index {
			if r.State() != raft.Leader || r.CurrentTerm() != req.Term {
				return errFormerTerm
			}
			time.Sleep(time.Millisecond)
		}
	}
	return nil
}

func withheld(r *raft.Raft, id raft.ServerID, term uint64, entry *raft.Log) bool {
	switch entry.Type {
	case raft.LogNoop:
		return !slices.Contains(Voters(r), id)
	case raft.LogConfiguration: // Raft may send the entry before Voters shows it; one of an earlier term predates the peer's join
		return entry.Term == term && !slices.ContainsFunc(raft.DecodeConfiguration(entry.Data).Servers, func(s raft.Server) bool { return s.ID == id })
	}
	return false
}
