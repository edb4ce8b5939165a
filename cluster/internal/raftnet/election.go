package raftnet

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

var (
	errElecting   = errors.New("an election is in progress")
	errNotVoter   = errors.New("this node is not a voter")
	errLogChanged = errors.New("not requesting votes, because this node's log has changed since its pre-vote")
)

// busyTerm is the term of a pre-vote request that only says "I am storing a term or a vote".
const busyTerm = 0

// election keeps the time that disks take out of the election timeout.
//
// A candidate stores its term and its vote, and then each voter does: eight fsyncs in a row. On slow disks the candidate's round would
// expire first, and other nodes would start competing rounds. So a node reports a slow write to the other voters for as long as it lasts.
// Each report restarts a candidate's timer, and no node starts an election within one timeout of a report. A node whose disk hangs is
// muted, which ends its reports.
//
// Those reports affect only timers and pre-votes, on which safety does not depend.
type election struct {
	mu       sync.Mutex                  // guards all below, and Raft's reloadable settings; never held across a wait
	busy     time.Time                   // of the last report, this node's own included
	round    *raft.RequestPreVoteRequest // the last that a peer has granted
	granted  int                         // pre-votes of peers in round
	restarts int
}

// Reload changes Raft's settings. Nothing else may call ReloadConfig: it replaces all settings, and would undo a concurrent change.
func (t *Transport) Reload(change func(*raft.ReloadableConfig)) error {
	t.election.mu.Lock()
	defer t.election.mu.Unlock()
	r := t.raft.Load()
	settings := r.ReloadableConfig()
	change(&settings)
	return r.ReloadConfig(settings)
}

// restartRound sets the election timeout to its normal value plus extra, and restarts the timer if this node is a candidate. Raft does
// that when a reload both lowers the heartbeat timeout and changes the election timeout, by however little (raft.go, runCandidate).
func (t *Transport) restartRound(extra time.Duration) {
	r := t.raft.Load()
	candidate := r.State() == raft.Candidate
	_ = t.Reload(func(settings *raft.ReloadableConfig) { // valid: the election timeout exceeds the heartbeat timeout
		t.election.restarts++
		settings.ElectionTimeout = settings.HeartbeatTimeout + extra + time.Duration(1+t.election.restarts%1000)
		if candidate {
			raised := *settings
			raised.HeartbeatTimeout++
			_ = r.ReloadConfig(raised)
		}
	})
	if !candidate && r.State() == raft.Candidate { // it may have read the former timeout
		t.restartRound(extra)
	}
}

// Electing reports whether a node has been slow to store a term or a vote within the last election timeout.
func (t *Transport) Electing() bool {
	t.election.mu.Lock()
	defer t.election.mu.Unlock()
	return time.Since(t.election.busy) < t.ElectionTimeout
}

func (t *Transport) noteBusy() {
	t.election.mu.Lock()
	t.election.busy = time.Now()
	t.election.mu.Unlock()
	t.restartRound(0)
}

// RequestPreVote fails while an election is in progress, or if this node is not a voter.
func (t *Transport) RequestPreVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if err := t.checkVoter(); err != nil {
		return err
	}
	if t.Electing() {
		return errElecting
	}
	if err := t.sendFresh(func() error { return t.inner.RequestPreVote(id, raft.ServerAddress(id), req, resp) }); err != nil {
		return err
	}
	if resp.Granted && t.wonPreVote(req) {
		// Raft is about to start its timer and then block in two writes, during which nothing can restart it.
		t.restartRound(time.Minute)
		time.AfterFunc(t.ElectionTimeout/5, func() { t.restartRound(0) })
		time.Sleep(time.Millisecond) // Raft should see the reload before the response; otherwise slow disks need another round
	}
	if t.Electing() {
		return errElecting
	}
	return nil
}

// wonPreVote counts a granted pre-vote, and reports whether its round has a majority.
func (t *Transport) wonPreVote(round *raft.RequestPreVoteRequest) bool {
	e, r := &t.election, t.raft.Load()
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.round != round {
		e.round, e.granted = round, 0
	}
	e.granted++
	return r != nil && e.granted >= len(Voters(r))/2
}

// RequestVote asks again for as long as the voter's writes may have outlasted networkTimeout. Raft repeats a vote that it has stored.
func (t *Transport) RequestVote(id raft.ServerID, _ raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if err := cmp.Or(t.checkVoter(), t.checkRound(req)); err != nil {
		return err
	}
	ask := func() error { return t.inner.RequestVote(id, raft.ServerAddress(id), req, resp) }
	for {
		began := time.Now()
		err := t.sendFresh(ask)
		timedOut := err != nil && time.Since(began) > staleWithin
		if !timedOut || !t.Electing() || t.raft.Load().State() != raft.Candidate || t.inTerm(req.Term) != nil {
			return err
		}
	}
}

// checkVoter returns an error unless this node is a voter in its newest configuration. The library checks that only when a follower's
// timer fires. A candidate that receives its own removal, or a non-voter that is asked to lead, would stand and could win (see eligible).
func (t *Transport) checkVoter() error {
	if r := t.raft.Load(); r != nil && !slices.Contains(Voters(r), t.self) {
		return errNotVoter
	}
	return nil
}

// checkRound returns an error if this node's log has changed between its pre-vote and its request for votes. The library computes the
// quorum before the pre-vote (raft.go, runCandidate). A candidate can then receive new voters (see Leader), and win with too few votes.
func (t *Transport) checkRound(req *raft.RequestVoteRequest) error {
	t.election.mu.Lock()
	defer t.election.mu.Unlock()
	if pre := t.election.round; pre != nil && (pre.LastLogIndex != req.LastLogIndex || pre.LastLogTerm != req.LastLogTerm) {
		return errLogChanged
	}
	return nil
}

// beforeTimeoutNow forgets the last pre-vote if its round is over, because the election of a transfer has none.
func (t *Transport) beforeTimeoutNow() {
	t.election.mu.Lock() // before the state is read, so that the pre-vote of a round that begins now is kept
	defer t.election.mu.Unlock()
	if t.raft.Load().State() != raft.Candidate {
		t.election.round = nil
	}
}

// Stable returns the store in which Raft must keep its term and vote, so that slow writes are reported.
func (t *Transport) Stable(store raft.StableStore) raft.StableStore { return reportedStore{store, t} }

type reportedStore struct {
	raft.StableStore
	transport *Transport
}

func (s reportedStore) Set(key, value []byte) error {
	defer s.transport.reportBusy()()
	return s.StableStore.Set(key, value)
}

// SetUint64 skips a term that is stored already. Raft stores it again when a candidate hears from the winner, whose lease would expire
// meanwhile. Raft changes the term in memory only after it has stored it.
func (s reportedStore) SetUint64(key []byte, value uint64) error {
	if r := s.transport.raft.Load(); r != nil && string(key) == "CurrentTerm" && value == r.CurrentTerm() {
		return nil
	}
	defer s.transport.reportBusy()()
	return s.StableStore.SetUint64(key, value)
}

// reportBusy reports a write to all voters, from a hundredth of the election timeout on, until done is called.
func (t *Transport) reportBusy() (done func()) {
	r := t.raft.Load()
	if r == nil {
		return func() {}
	}
	writing, done := context.WithCancel(context.Background())
	for _, id := range Voters(r) {
		t.spawn(func() {
			for wait := t.ElectionTimeout / 100; ; wait = t.ElectionTimeout / 5 {
				select {
				case <-time.After(max(wait, time.Millisecond)):
					t.sendBusy(id)
				case <-writing.Done():
					return
				case <-t.closed:
					return
				}
			}
		})
	}
	return done
}

func (t *Transport) sendBusy(id raft.ServerID) {
	if id == t.self {
		t.noteBusy()
		return
	}
	req := &raft.RequestPreVoteRequest{RPCHeader: headerOf(t.self), Term: busyTerm}
	_ = t.sendFresh(func() error {
		return t.inner.RequestPreVote(id, raft.ServerAddress(id), req, new(raft.RequestPreVoteResponse))
	})
}
