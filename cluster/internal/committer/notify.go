package committer

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/internal/raftnet"
	"github.com/leasehold/leasehold/cluster/internal/vary"
)

// callAgain is the pause after a call that failed.
const callAgain = 10 * time.Millisecond

// probeAfter is how long a follower may go without a commit index that none of its callers waits for.
const probeAfter = 10 * time.Millisecond

// notifier sends empty AppendEntries calls to the followers while this node leads. After a commit they carry the commit
// index, so that these need not wait for the next entry to learn of it. In a read round they show which nodes
// still follow. At most one call to each follower is under way. A request for a call meanwhile makes one more follow.
type notifier struct {
	config *Config

	mu        sync.Mutex // guards what follows
	ctx       context.Context
	term      uint64
	followers map[raft.ServerID]*follower
	tasks     sync.WaitGroup
}

// follower is one follower that the notifier calls.
type follower struct {
	id      raft.ServerID
	wake    chan struct{} // capacity 1: a call may be due
	probing atomic.Bool   // a call is due even if there is no new commit index
	timer   *time.Timer   // a call may be due

	// The notifier's lock guards these.
	due       uint64    // a caller there waits for this commit index
	timed     uint64    // timer runs for this commit index; 0 once it has fired
	committed time.Time // of the previous entry
}

// start has the notifier call followers as the leader of term, until ctx ends.
func (s *notifier) start(ctx context.Context, term uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ctx, s.term, s.followers = ctx, term, make(map[raft.ServerID]*follower)
}

// committed must be called when the machine has applied an entry. In a quiet cluster the followers learn of it at once. Under load the
// next append is likely to tell them, and a call follows only if none has after probeAfter.
func (s *notifier) committed() {
	index, _ := s.config.Machine.Applied()
	now, delay := time.Now(), vary.Constant(s.config.Vary, "probeAfter", probeAfter, probeAfter/10)
	s.each(func(l *follower) {
		switch told := s.config.Transport.Told(l.id, s.term); {
		case told < l.due || now.Sub(l.committed) >= delay:
			l.ring()
		case told >= l.timed:
			l.timed = index
			l.timer.Reset(delay)
		}
		l.committed = now
	})
}

// probe calls all followers.
func (s *notifier) probe() {
	s.each(func(l *follower) {
		l.probing.Store(true)
		l.ring()
	})
}

// hurry sends a follower the commit index without delay.
func (s *notifier) hurry(id raft.ServerID) {
	s.each(func(l *follower) {
		if l.id != id {
			return
		}
		l.due = s.config.Raft().CommitIndex()
		if s.config.Transport.Told(id, s.term) < l.due {
			l.ring()
		}
	})
}

// notice returns what a call would now tell a follower. It does not count as told, because the follower may never get it.
func (s *notifier) notice(id raft.ServerID) raftnet.Notice {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx == nil || s.ctx.Err() != nil {
		return raftnet.Notice{}
	}
	index, indexTerm := s.config.Machine.Applied()
	return s.config.Transport.Notice(id, s.term, index, indexTerm)
}

// each calls do with each follower while this node leads, under the lock.
func (s *notifier) each(do func(*follower)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx == nil || s.ctx.Err() != nil {
		return
	}
	for _, server := range s.config.Raft().GetConfiguration().Configuration().Servers {
		id := server.ID
		if id == raft.ServerID(s.config.ID) {
			continue
		}
		l, ok := s.followers[id]
		if !ok {
			l = &follower{id: id, wake: make(chan struct{}, 1), timer: time.NewTimer(0)}
			s.followers[id] = l
			ctx, term := s.ctx, s.term
			s.tasks.Go(func() { s.run(ctx, l, term) })
		}
		do(l)
	}
}

func (l *follower) ring() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// run calls one follower whenever it is woken. The call names the entry that the machine applied last, both as previous
// entry and as commit index. That entry is committed, so this is safe in any term that this node leads. So it is for
// any entry before it.
//
// A call names only entries that the follower is known to hold. The majority may have an entry before this follower has it.
// The follower would reject a call that names that entry, and would learn of the commit only with the next entry. So the
// call follows once the follower has acknowledged the entry.
func (s *notifier) run(ctx context.Context, l *follower, term uint64) {
	defer l.timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-l.timer.C:
			s.mu.Lock()
			l.timed = 0
			s.mu.Unlock()
		}
		probing := l.probing.Swap(false)
		index, indexTerm := s.config.Machine.Applied()
		index, indexTerm = s.config.Transport.Known(l.id, term, index, indexTerm, l.wake)
		if index <= s.config.Transport.Told(l.id, term) && !probing {
			continue
		}
		req := raft.AppendEntriesRequest{Term: term, PrevLogEntry: index, PrevLogTerm: indexTerm, LeaderCommitIndex: index}
		if err := s.config.Transport.Probe(l.id, req); err == nil {
			continue
		}
		select { // the follower is away: it must not be called in a tight loop
		case <-ctx.Done():
		case <-time.After(vary.Constant(s.config.Vary, "callAgain", callAgain, callAgain/4)):
		}
	}
}
