package proposer

import (
	"cmp"
	"slices"

	"github.com/leasehold/leasehold/fsm"
)

// Save copies the session and its pending proposals for a simulator. revert, which may be called once, resumes from the copy: it
// reuses the later seqs, and sends the proposals that were accepted meanwhile again, as if for the first time and without a caller.
func (r *Proposer) Save() (revert func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	saved := *r.session
	saved.over = slices.Clone(saved.over)
	pending := slices.Clone(r.waiting)
	for f := range r.flights {
		pending = append(pending, f.proposals...)
	}
	pending = slices.DeleteFunc(pending, func(p *proposal) bool { return p.answered || p.session != r.session })
	slices.SortFunc(pending, func(a, b *proposal) int { return cmp.Compare(a.command.Seq, b.command.Seq) })
	copies := make([]*proposal, len(pending))
	for i, p := range pending {
		copies[i] = &proposal{command: p.command, done: make(chan struct{}), session: &saved, revision: p.revision}
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.session = &saved
		for i, p := range copies {
			if pending[i].result.Outcome != fsm.Accepted {
				saved.finish(p.command.Seq)
				continue
			}
			r.waiting = append(r.waiting, p)
			r.bytes += commandSize(&p.command)
		}
		signal(r.wake)
	}
}
