package proposer

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster/internal/leaderview"
	"github.com/leasehold/leasehold/cluster/internal/rpc"
	"github.com/leasehold/leasehold/cluster/internal/vary"
	"github.com/leasehold/leasehold/fsm"
)

// Errors of Propose, besides rpc.ErrOverloaded and rpc.ErrClosed. Package cluster exports and explains them.
var (
	ErrUnknownOutcome = errors.New("outcome unknown: the change may or may not have been made")
	ErrUnavailable    = errors.New("no quorum of the cluster responded in time")
	ErrTooLarge       = errors.New("object exceeds the maximum size of a log entry")
)

// Config connects a Proposer to its node.
type Config struct {
	ID      string // of the node
	Machine *fsm.Machine
	Leaders *leaderview.Publisher
	Logger  hclog.Logger

	// Send sends encoded commands to a leader. It calls done once, possibly before it returns, with a result for each
	// command or an error. Only rpc.ErrNotApplied proves that the commands reached no log.
	Send func(leader string, commands []byte, count int, done func([]fsm.Result, error))
	// Hung is called when a leader has not answered for HungAfter. The group is then sent again, unless the connection is alive.
	Hung      func(leader string) (alive bool)
	HungAfter time.Duration
	// Again is called with the number of commands that are queued to be sent again.
	Again func(commands int)
	// CommitTime, unless nil, returns how long a commit takes while disks are slow, and otherwise 0.
	CommitTime func() time.Duration

	MaxEntry           int // bytes of one group; a larger command gets a group of its own
	MaxCommand         int // bytes of one command
	MaxWaiting         int // bytes of the proposals that wait
	MaxWaitingCommands int // their number
	Vary               vary.Func
}

// Proposer gathers this node's proposals into groups, sends each group to the leader, and sends it again until it is
// answered.
type Proposer struct {
	config Config
	seed   maphash.Seed
	wake   chan struct{} // capacity 1: there may be something to send

	maxFlights int
	pause      time.Duration

	mu        sync.Mutex // guards what follows, all proposals and all flights
	closed    bool
	waiting   []*proposal
	bytes     int // of waiting
	flights   map[*flight]struct{}
	session   *session
	resume    time.Time // no proposal is sent before this time
	unapplied []answeredFlight

	unappliedCount int // answered proposals that wait for this node's machine: those in unapplied, and those that AwaitApplied has taken from it

	answered chan struct{} // capacity 1: there may be something in unapplied
}

// New returns a Proposer. The caller starts Run and AwaitApplied.
func New(config Config) *Proposer {
	return &Proposer{
		config:   config,
		seed:     maphash.MakeSeed(),
		wake:     make(chan struct{}, 1),
		flights:  make(map[*flight]struct{}),
		session:  newSession(),
		answered: make(chan struct{}, 1),

		maxFlights: vary.Constant(config.Vary, "maxFlights", maxFlights, 1),
		pause:      vary.Constant(config.Vary, "resendPause", pause, pause/2),
	}
}

// proposal is one command on its way, from Propose's call to its return. The proposer's lock guards it.
type proposal struct {
	command fsm.Command
	done    chan struct{} // closed once result or err is final and the machine here has it
	result  fsm.Result
	err     error
	expires time.Time // the caller's deadline, if any

	session   *session // the session that seq belongs to
	revision  uint64   // of this node's machine before any copy was sent
	answered  bool     // result or err is final; done may still wait for this node's machine
	abandoned bool     // its caller has gone
	uncertain bool     // an earlier copy may have reached a log
	flying    bool     // is in a flight now
	timing    *timing  // nil unless the caller is traced
}

// Propose returns the result of a command once this node's machine has applied it, or ctx has ended.
func (r *Proposer) Propose(ctx context.Context, command fsm.Command) (fsm.Result, error) {
	if size := commandSize(&command); size > r.config.MaxCommand {
		return fsm.Result{}, fmt.Errorf("%d bytes: %w", size, ErrTooLarge)
	}
	command.SetNonce(nonce(r.seed, &command, rand.Uint64(), time.Now()))
	p := &proposal{command: command, done: make(chan struct{}), timing: newTiming(ctx)}
	p.expires, _ = ctx.Deadline()
	if err := r.add(p); err != nil {
		return fsm.Result{}, err
	}
	select {
	case <-p.done:
	case <-ctx.Done():
		r.abandon(p)
	}
	p.timing.report(ctx, p.err)
	return p.result, p.err
}

// Session returns the ID of the session in which the Proposer sends, or is about to.
func (r *Proposer) Session() fsm.SessionID {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.session.id
}

func (r *Proposer) add(p *proposal) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	size := commandSize(&p.command)
	switch {
	case r.closed:
		return rpc.ErrClosed
	case r.full(size) && (!r.forget() || r.full(size)):
		return rpc.ErrOverloaded
	}
	p.revision = r.config.Machine.State().Revision()
	r.enqueue(p)
	if len(r.flights) < r.maxFlights {
		signal(r.wake)
	}
	return nil
}

// enqueue numbers p in the current session and queues it. A VM snapshot of a queued proposal thus includes its number.
func (r *Proposer) enqueue(p *proposal) {
	p.session = r.session
	p.command.Session, p.command.Seq = r.session.id, r.session.next()
	r.waiting = append(r.waiting, p)
	r.bytes += commandSize(&p.command)
}

// full reports whether a further proposal of size bytes would exceed the limits.
func (r *Proposer) full(size int) bool {
	return len(r.waiting)+r.unappliedCount >= r.config.MaxWaitingCommands ||
		len(r.waiting) > 0 && r.bytes+size > r.config.MaxWaiting
}

// forget drops waiting proposals whose callers have gone, and reports whether there were any. While no leader is known,
// nothing else drops them.
func (r *Proposer) forget() bool {
	before := len(r.waiting)
	r.waiting = slices.DeleteFunc(r.waiting, func(p *proposal) bool {
		if p.answered {
			r.bytes -= commandSize(&p.command)
		}
		return p.answered
	})
	return len(r.waiting) < before
}

// abandon ends p because its caller's context has ended. On return p.result or p.err is final.
func (r *Proposer) abandon(p *proposal) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if p.answered {
		return
	}
	if p.uncertain || p.flying {
		r.answer(p, fsm.Result{}, ErrUnknownOutcome)
	} else {
		r.answer(p, fsm.Result{}, ErrUnavailable)
	}
	p.abandoned = true
}

// answer records the result or error of p. It does not wake the caller of Propose.
func (r *Proposer) answer(p *proposal, result fsm.Result, err error) {
	p.answered, p.result, p.err = true, result, err
	p.timing.answer()
	p.session.finish(p.command.Seq)
}

// Run sends groups until ctx ends.
func (r *Proposer) Run(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		current, changed := r.config.Leaders.View()
		next := r.send(current)
		if next > 0 {
			timer.Reset(next)
		} else {
			timer.Stop()
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
			r.mu.Lock()
			r.resume = time.Time{}
			r.mu.Unlock()
		case <-timer.C:
		case <-r.wake:
			// Callers that were woken together propose again together: let all of them join the next group.
			runtime.Gosched()
		}
	}
}

// Close refuses new proposals.
func (r *Proposer) Close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
}

// Idle reports whether no flight is under way, no flight waits in unapplied, and no caller waits for its proposal to be
// sent.
func (r *Proposer) Idle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget()
	return len(r.flights) == 0 && len(r.waiting) == 0 && len(r.unapplied) == 0
}

// Stop ends every proposal that is left. By then the proposer must have stopped sending.
func (r *Proposer) Stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	for f := range r.flights {
		r.requeue(f, true)
	}
	for _, p := range r.waiting {
		if p.answered {
			continue // its caller has gone
		}
		err := rpc.ErrClosed
		if p.uncertain {
			err = ErrUnknownOutcome
		}
		r.answer(p, fsm.Result{}, err)
		close(p.done)
	}
	for _, s := range r.unapplied {
		release(s.proposals)
	}
	r.waiting, r.unapplied = nil, nil
}

// commandSize returns a rough upper bound on the encoded size of a command.
func commandSize(c *fsm.Command) int {
	return 96 + len(c.Key.Resource) + len(c.Key.Namespace) + len(c.Key.Name) + len(c.UID) + len(c.Object) + len(c.Expect.UID)
}

// signal wakes the receiver of a channel of capacity 1. It does nothing if the channel holds a token already.
func signal(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}
