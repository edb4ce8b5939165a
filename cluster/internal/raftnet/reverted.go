package raftnet

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/lineage"
)

// Raft assumes that index and term identify an entry (the Raft paper, 5.3). A leader that is reverted to a VM snapshot with memory
// continues its term with a shorter log, and writes other entries at the same indexes. So entries are also compared by checksum:
//
//   - A follower that is still in that term rejects all requests of that leader, which therefore confirms no write and no read.
//   - The leader of a later term replaces those entries, like any others that conflict with its log.

var (
	// errLeaderLacks travels between nodes by its text, which must not change.
	errLeaderLacks  = errors.New("the leader lacks an entry of its own term")
	errEntryDiffers = errors.New("this node has a different entry with the same index and term")
)

type reverts struct {
	log      raft.LogStore                 // nil switches the comparison off
	minTerm  atomic.Uint64                 // this node sends nothing as the leader of an earlier term
	replaced atomic.Pointer[lineage.Point] // the entry that resolveConflicts is having Raft replace
	received *raft.AppendEntriesRequest    // the last one with entries, which Raft may still be storing; only forward uses it
}

// summary describes the leader's log in each append and heartbeat. It travels in the deprecated field Leader, which the library
// ignores if the header has an address (raft.go, appendEntries).
type summary struct {
	last    uint64          // index; 0 if the request has no summary
	entries []lineage.Point // that the request relies on, but does not contain
}

const (
	summaryHead  = 1 + 8     // bytes: a zero, with which no node ID begins, and last
	summaryEntry = 8 + 8 + 4 // bytes: index, term and checksum
	// maxSummarized bounds the entries of a summary. A leader has only a few uncommitted entries of its own term.
	maxSummarized = 16
)

func (s summary) encode() []byte {
	data := binary.BigEndian.AppendUint64(make([]byte, 1, summaryHead+len(s.entries)*summaryEntry), s.last)
	for _, p := range s.entries {
		data = binary.BigEndian.AppendUint64(data, p.Index)
		data = binary.BigEndian.AppendUint64(data, p.Term)
		data = binary.BigEndian.AppendUint32(data, p.Sum)
	}
	return data
}

func decodeSummary(data []byte) (s summary) {
	if len(data) < summaryHead || data[0] != 0 {
		return s
	}
	s.last = binary.BigEndian.Uint64(data[1:])
	for data = data[summaryHead:]; len(data) >= summaryEntry; data = data[summaryEntry:] {
		s.entries = append(s.entries, lineage.Point{
			Index: binary.BigEndian.Uint64(data), Term: binary.BigEndian.Uint64(data[8:]), Sum: binary.BigEndian.Uint32(data[16:]),
		})
	}
	return s
}

// Log switches the comparison on, and returns the store that Raft must use in place of log. Call it before Raft starts.
func (t *Transport) Log(log raft.LogStore) raft.LogStore {
	t.reverts.log = log
	return comparedLog{log, &t.reverts}
}

// comparedLog reports term 0 for an entry that is to be replaced, because Raft compares only terms.
type comparedLog struct {
	raft.LogStore
	reverts *reverts
}

func (l comparedLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if p := l.reverts.replaced.Load(); err == nil && p != nil && *p == lineage.PointOf(entry) {
		entry.Term = 0
	}
	return err
}

// sendWithSummary sends a request. If the follower has an entry of this term that this node lacks, the node stops sending in this
// term, and steps down for lack of contact. A single voter cannot step down.
func (t *Transport) sendWithSummary(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	r := t.raft.Load()
	if r == nil || t.reverts.log == nil {
		return t.inner.AppendEntries(id, raft.ServerAddress(id), req, resp)
	}
	for {
		s, sent := t.summarize(r, id, req), *req
		if err := t.inTerm(req.Term); err != nil { // the summary may be that of a later leader's log
			return err
		}
		sent.Leader = s.encode()
		err := t.inner.AppendEntries(id, raft.ServerAddress(id), &sent, resp)
		if err == nil || err.Error() != errLeaderLacks.Error() {
			return err
		}
		if r.LastIndex() != s.last { // a later append may have overtaken this request
			continue
		}
		if len(Voters(r)) > 1 && t.inTerm(req.Term) == nil && t.reverts.minTerm.Swap(req.Term+1) <= req.Term {
			t.logger.Warn("stepping down: a follower has entries of this term that this node lacks, as after a revert to a VM snapshot",
				"follower", id, "term", req.Term)
		}
		return err
	}
}

// revertedErr returns an error until another node has begun a term after the one in which this leader was reverted. Until then it must
// not campaign: its log can be as long as the others without having their entries.
func (t *Transport) revertedErr() error {
	if r := t.raft.Load(); r != nil && r.CurrentTerm() < t.reverts.minTerm.Load() {
		return errLeaderLacks
	}
	return nil
}

// summarize names the previous entry if an earlier leader wrote it, and this leader's uncommitted entries after those of req that
// the peer has not acknowledged. A usual append needs neither.
func (t *Transport) summarize(r *raft.Raft, id raft.ServerID, req *raft.AppendEntriesRequest) summary {
	s := summary{last: r.LastIndex()}
	if req.PrevLogTerm < req.Term {
		if p, held := t.reverts.stored(req.PrevLogEntry); held {
			s.entries = append(s.entries, p)
		}
	}
	known := max(end(req), r.CommitIndex(), t.HoldsUpTo(id, req.Term))
	for index := s.last; index > known && len(s.entries) < maxSummarized; index-- {
		p, held := t.reverts.stored(index)
		if !held || p.Term != req.Term {
			break
		}
		s.entries = append(s.entries, p)
	}
	return s
}

// admit returns an error if an incoming call must not reach Raft. A reverted leader is rejected before Screen would disconnect it:
// it has not committed the entries that differ.
func (t *Transport) admit(call raft.RPC) error {
	if req, ok := call.Command.(*raft.AppendEntriesRequest); ok && t.reverts.log != nil && t.leaderLacks(req) {
		return errLeaderLacks
	}
	return t.screen(call)
}

// leaderLacks reports whether this node has an entry of the current term that the leader did not have when it sent req.
func (t *Transport) leaderLacks(req *raft.AppendEntriesRequest) bool {
	r := t.raft.Load()
	if req.Term != r.CurrentTerm() {
		return false
	}
	s, last, find := decodeSummary(req.Leader), r.LastIndex(), t.reverts.stored
	if received := t.reverts.received; received != nil && received.Term == req.Term {
		first, count := received.Entries[0].Index, uint64(len(received.Entries))
		last = max(last, first+count-1)
		find = func(index uint64) (lineage.Point, bool) {
			if index >= first && index < first+count {
				return lineage.PointOf(received.Entries[index-first]), true
			}
			return t.reverts.stored(index)
		}
	}
	if s.last > 0 && last > s.last {
		if own, _ := find(last); own.Term == req.Term || last <= t.Covered() {
			return true
		}
	}
	for _, entry := range req.Entries {
		if entry.Index <= last {
			s.entries = append(s.entries, lineage.PointOf(entry))
		}
	}
	return slices.ContainsFunc(s.entries, func(p lineage.Point) bool {
		if p.Term != req.Term || p.Index > last {
			return false
		}
		own, _ := find(p.Index)
		return differ(own, p)
	})
}

// resolveConflicts applies rules 2 and 3 of AppendEntries (the Raft paper, figure 2) to entries that differ only in their content.
// It returns the request for Raft. It never replaces an entry that this node knows to be committed.
func (t *Transport) resolveConflicts(req *raft.AppendEntriesRequest) (*raft.AppendEntriesRequest, error) {
	r := t.raft.Load()
	if t.reverts.log == nil || req.Term < r.CurrentTerm() {
		return req, nil
	}
	if len(req.Entries) > 0 {
		t.reverts.received = req
	}
	if named := decodeSummary(req.Leader).entries; len(named) > 0 && named[0].Index == req.PrevLogEntry {
		leads := r.State() == raft.Leader // it may yet write that entry before Raft takes the request
		if own, held := t.reverts.stored(req.PrevLogEntry); differ(own, named[0]) || !held && leads {
			mismatched := *req
			mismatched.PrevLogTerm = 0
			return &mismatched, nil
		}
	}
	for _, entry := range req.Entries {
		if entry.Index > r.LastIndex() {
			break
		}
		own, _ := t.reverts.stored(entry.Index)
		if !differ(own, lineage.PointOf(entry)) {
			continue
		}
		// In an earlier term this node may still be sending its log. A heartbeat raises the term.
		if own.Index <= r.CommitIndex() || req.Term != r.CurrentTerm() || !t.replace(own, req) {
			return nil, errEntryDiffers
		}
		break
	}
	return req, nil
}

// replace makes Raft store the entries of req in place of own and all that follows it.
func (t *Transport) replace(own lineage.Point, req *raft.AppendEntriesRequest) bool {
	t.reverts.replaced.Store(&own)
	defer t.reverts.replaced.Store(nil)
	return t.accepts(req)
}

// stored returns an entry of this node's log. It leaves out the first, which no leader has written.
func (v *reverts) stored(index uint64) (p lineage.Point, held bool) {
	var entry raft.Log
	if index <= 1 || v.log.GetLog(index, &entry) != nil {
		return p, false
	}
	return lineage.PointOf(&entry), true
}

func differ(a, b lineage.Point) bool { return a.Index == b.Index && a.Term == b.Term && a.Sum != b.Sum }
