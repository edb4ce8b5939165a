package raftnet

import "github.com/hashicorp/raft"

// maxAppendBytes bounds the data in one AppendEntries, and so its deadline (see pacedConn). Raft bounds only the number of entries.
// It reads that many for each call, so a much lower limit would read large entries many times.
const maxAppendBytes = 4 << 20

// trim cuts req to limit bytes (but to no fewer than one entry) and its commit index to what it proves. It changes
// req in place: raft reads the request again after the call to learn which entries the peer holds now, and goes on from
// there.
//
// The commit index that a leader may send is at most the index of the last entry that the same request carries or
// checks (the Raft paper, figure 2, AppendEntries rule 5). Raft sends its own whole commit index and the follower takes
// the lesser of it and the end of its *own* log, of which entries after the request's may belong to another leader.
func trim(req *raft.AppendEntriesRequest, limit int) {
	size := 0
	for i, entry := range req.Entries {
		size += len(entry.Data) + len(entry.Extensions)
		if size > limit && i > 0 {
			req.Entries = req.Entries[:i]
			break
		}
	}
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, end(req))
}

// end returns the last entry that req carries or checks.
func end(req *raft.AppendEntriesRequest) uint64 { return req.PrevLogEntry + uint64(len(req.Entries)) }
