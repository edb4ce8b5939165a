package raftnet

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/lineage"
)

// Raft assumes that index and term identify an entry (the Raft paper, 5.3). A leader that is reverted to a VM snapshot with memory
// continues its term with a shorter log, and writes other entries at the same indexes. So entries are also compared by checksum:
//
//   - A follower that is still in that term rejects all requests of that leader, which therefore confirms no write and no read.
//   - A node that has stored such an entry never applies it. It stops once it knows that its entry is the wrong one.
//
// These checks only reject requests. Raft gets the others unchanged.

var (
	// The first two travel between nodes by their text, which must not change.
	errLeaderLacks  = errors.New("the leader lacks an entry of its own term")
	errEntryDiffers = errors.New("the leader and a follower have different entries, as after a leader was reverted to a VM snapshot")
	errOwnEntry     = errors.New("this follower has a log entry that conflicts with the leader's, and is about to exit")
	errStillLeads   = errors.New("the AppendEntries request went to a node that has not yet stepped down as leader")
)

// disputeTimeouts is how many election timeouts a follower needs to give up its leader and elect another.
const disputeTimeouts = 6

type reverts struct {
	minTerm   atomic.Uint64 // this node sends nothing as the leader of an earlier term
	disputers sync.Map      // raft.ServerID to the last term in which it has rejected this leader with errEntryDiffers

	// Only forward uses the rest.
	received     *raft.AppendEntriesRequest // the last one with entries, which Raft may still be storing
	disputed     uint64                     // term whose leader has an uncommitted entry that differs from this node's
	disputedTill time.Time                  // that leader is rejected until then, so that another can be elected
}

// summary describes the leader's log in each append and heartbeat. Between two transports it takes the place of the field Leader,
// which repeats the address in the header.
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

// sendWithSummary sends a request. If the follower has an entry of this term that this node lacks, the node stops sending in this
// term, and steps down for lack of contact. A single voter cannot step down.
func (t *Transport) sendWithSummary(id raft.ServerID, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	r := t.raft.Load()
	if r == nil || t.Log == nil {
		return t.inner.AppendEntries(id, raft.ServerAddress(id), req, resp)
	}
	for {
		s, sent := t.summarize(r, id, req), *req
		if err := t.inTerm(req.Term); err != nil { // the summary may be that of a later leader's log
			return err
		}
		sent.Leader = s.encode()
		err := t.inner.AppendEntries(id, raft.ServerAddress(id), &sent, resp)
		if Disputed(err) {
			t.noteDispute(r, id, req.Term)
		}
		if err == nil || err.Error() != errLeaderLacks.Error() {
			return cmp.Or(err, t.revertedIn(req.Term))
		}
		if r.LastIndex() != s.last { // a later append may have overtaken this request
			continue
		}
		if len(Voters(r)) > 1 && t.inTerm(req.Term) == nil && t.reverts.minTerm.Swap(req.Term+1) <= req.Term {
			t.logger.Warn("stepping down: a follower has entries of this term that this node lacks, as after a revert to a VM snapshot",
				"follower", id, "term", req.Term)
			t.Reverted(string(id), req.Term)
		}
		return err
	}
}

// revertedIn returns an error if this node has lost entries of a term. Responses that are still in flight must then confirm nothing.
func (t *Transport) revertedIn(term uint64) error {
	if t.reverts.minTerm.Load() > term {
		return errFormerTerm
	}
	return nil
}

// Disputed reports whether a follower has rejected a request because it has another entry with the same index and term.
func Disputed(err error) bool {
	return err != nil && strings.HasSuffix(err.Error(), errEntryDiffers.Error())
}

// noteDispute stops a leader whose log differs from that of a majority. It could commit nothing, but would win every election.
func (t *Transport) noteDispute(r *raft.Raft, by raft.ServerID, term uint64) {
	t.reverts.disputers.Store(by, term)
	voters, against := Voters(r), 0
	for _, id := range voters {
		if last, _ := t.reverts.disputers.Load(id); last == term {
			against++
		}
	}
	if against > len(voters)/2 {
		t.reportWrong(errEntryDiffers)
	}
}

// summarize names the previous entry if an earlier leader wrote it, and this leader's uncommitted entries after those of req that
// the peer has not acknowledged. A usual append needs neither.
func (t *Transport) summarize(r *raft.Raft, id raft.ServerID, req *raft.AppendEntriesRequest) summary {
	s := summary{last: r.LastIndex()}
	if req.PrevLogTerm < req.Term {
		if p, held := t.stored(req.PrevLogEntry); held {
			s.entries = append(s.entries, p)
		}
	}
	known := max(end(req), r.CommitIndex(), t.HoldsUpTo(id, req.Term))
	for index := s.last; index > known && len(s.entries) < maxSummarized; index-- {
		p, held := t.stored(index)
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
	if req, ok := call.Command.(*raft.AppendEntriesRequest); ok && t.Log != nil {
		switch {
		case t.leaderLacks(req):
			if len(Voters(t.raft.Load())) == 1 { // a single voter has committed them, so Screen must record the conflict
				_ = t.screen(call)
			}
			return errLeaderLacks
		case req.Term == t.reverts.disputed && time.Now().Before(t.reverts.disputedTill):
			return errEntryDiffers
		}
	}
	return t.screen(call)
}

// leaderLacks reports whether this node has an entry of the current term that the leader did not have when it sent req.
func (t *Transport) leaderLacks(req *raft.AppendEntriesRequest) bool {
	r := t.raft.Load()
	if req.Term != r.CurrentTerm() {
		return false
	}
	s, last, find := decodeSummary(req.Leader), r.LastIndex(), t.stored
	if received := t.reverts.received; received != nil && received.Term == req.Term {
		first, count := received.Entries[0].Index, uint64(len(received.Entries))
		last = max(last, first+count-1)
		find = func(index uint64) (lineage.Point, bool) {
			if index >= first && index < first+count {
				return lineage.PointOf(received.Entries[index-first]), true
			}
			return t.stored(index)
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

// checkEntries rejects an append that relies on an entry which differs from this node's only in its content. This node's uncommitted
// entry is the wrong one if the leader's is committed, or if this node was reverted in that term.
func (t *Transport) checkEntries(req *raft.AppendEntriesRequest) error {
	r := t.raft.Load()
	if t.Log == nil || req.Term < r.CurrentTerm() {
		return nil
	}
	var theirs []lineage.Point
	if previous := Previous(req); previous.Index > 0 {
		if r.State() == raft.Leader && req.PrevLogEntry > r.LastIndex() { // it may yet write that entry; the next heartbeat deposes it
			return errStillLeads
		}
		theirs = append(theirs, previous)
	}
	for _, entry := range req.Entries {
		if entry.Index <= r.LastIndex() {
			theirs = append(theirs, lineage.PointOf(entry))
		}
	}
	for _, p := range theirs {
		if own, _ := t.stored(p.Index); !differ(own, p) {
			continue
		}
		err := fmt.Errorf("entry %d of term %d: %w", p.Index, p.Term, errEntryDiffers)
		if reverted := p.Term+1 == t.reverts.minTerm.Load(); p.Index > r.CommitIndex() && (reverted || p.Index <= req.LeaderCommitIndex) {
			t.reportWrong(err)
			return errOwnEntry // it must not count against the leader
		}
		t.reverts.disputed, t.reverts.disputedTill = req.Term, time.Now().Add(disputeTimeouts*t.ElectionTimeout)
		return err
	}
	if len(req.Entries) > 0 {
		t.reverts.received = req
	}
	return nil
}

// Previous returns the entry before those of an append, with its checksum, or the zero value if the summary does not name it.
func Previous(req *raft.AppendEntriesRequest) lineage.Point {
	if named := decodeSummary(req.Leader).entries; len(named) > 0 && named[0].Index == req.PrevLogEntry {
		return named[0]
	}
	return lineage.Point{}
}

// withoutSummary returns the request as the leader's Raft made it.
func withoutSummary(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	plain := *req
	if decodeSummary(req.Leader).last > 0 {
		plain.Leader = req.Addr
	}
	return &plain
}

// stored returns an entry of this node's log. It leaves out the first, which no leader has written.
func (t *Transport) stored(index uint64) (p lineage.Point, held bool) {
	var entry raft.Log
	if index <= 1 || t.Log.GetLog(index, &entry) != nil {
		return p, false
	}
	return lineage.PointOf(&entry), true
}

func differ(a, b lineage.Point) bool { return a.Index == b.Index && a.Term == b.Term && a.Sum != b.Sum }
