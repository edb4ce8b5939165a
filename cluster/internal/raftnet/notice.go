package raftnet

import (
	"cmp"
	"encoding/binary"

	"github.com/hashicorp/raft"
)

// Notice says that the leader of Term has committed the entry Index, whose term is IndexTerm. It stands for an empty AppendEntries
// request, and travels with the answer to a proposal. The zero value says nothing.
type Notice struct{ Term, Index, IndexTerm uint64 }

const noticeBytes = 3 * 8

// Notice returns a notice of a committed entry for a follower, or of the last one before it that the follower is known to hold.
// It returns the zero value if this node is muted or has left the term.
func (t *Transport) Notice(id raft.ServerID, term, index, indexTerm uint64) Notice {
	known := t.matches.of(id, term)
	if known.index == 0 || cmp.Or(t.mutedErr(), t.inTerm(term)) != nil {
		return Notice{}
	}
	if known.index < index {
		index, indexTerm = known.index, known.indexTerm
	}
	return Notice{term, index, indexTerm}
}

// Append appends the notice to dst.
func (n Notice) Append(dst []byte) []byte {
	if n == (Notice{}) {
		return dst
	}
	for _, number := range [...]uint64{n.Term, n.Index, n.IndexTerm} {
		dst = binary.BigEndian.AppendUint64(dst, number)
	}
	return dst
}

// Heed passes the notice at the start of data to Raft, as a request of leader. Raft checks its term and its entry like those of any
// other. Heed does not block: it drops a notice that finds too many others waiting, and the leader's next request makes up for it.
func (t *Transport) Heed(leader raft.ServerID, data []byte) {
	if len(data) < noticeBytes {
		return
	}
	n := Notice{binary.BigEndian.Uint64(data), binary.BigEndian.Uint64(data[8:]), binary.BigEndian.Uint64(data[16:])}
	select {
	case t.notices <- &raft.AppendEntriesRequest{
		RPCHeader: headerOf(leader), Term: n.Term, PrevLogEntry: n.Index, PrevLogTerm: n.IndexTerm, LeaderCommitIndex: n.Index,
	}:
	default:
	}
}
