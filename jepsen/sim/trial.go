package sim

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/jepsen/check"
)

// trial is a short life of a cluster: rounds of dense faults, each followed by healing. Its clients call package cluster.
type trial struct {
	plan   trialPlan
	limits cluster.Config
	rand   *rand.Rand // of the main goroutine
	oracle *oracle
	tamper func(*cluster.Config) // only tests set it
	move   *moveTrial            // nil in a trial of the core

	bed     *testbed
	scratch string
	began   time.Time
	ctx     context.Context // ends at the first failure, or with the trial
	end     context.CancelFunc
	round   atomic.Pointer[context.Context] // of the faults; nil while the cluster heals
	tasks   sync.WaitGroup
	stilled chan struct{} // capacity 1: held during synctest.Wait, which allows one caller
	writes  atomic.Uint64 // that clients have begun

	exchanges    sync.Map                         // *exchange by its number
	exchanged    atomic.Int64                     // the last such number
	addresses    atomic.Int64                     // that newAddress has returned
	fsync        atomic.Int64                     // nanoseconds that each fsync of each disk takes in addition
	formed       atomic.Bool                      // a read has succeeded
	oneSuccessor atomic.Bool                      // see transferToAll
	onChange     atomic.Pointer[func(*trialNode)] // called when a node stores a configuration
	rolledBack   atomic.Bool                      // Raft's guarantees no longer hold: see rollBack
	absent       []func()                         // each brings back a member that outage has taken; only the main goroutine uses it

	mu        sync.Mutex            // guards what follows; never held while waiting
	nodes     map[string]*trialNode // the last process of each instance
	instances []*instance
	hosts     map[string]string // the name of the instance at each address
	sites     map[[2]string]*site
	constants map[string]int64
	counts    map[string]int
	trace     io.Writer
	failure   string
}

func newTrial(seed uint64, o Options) *trial {
	t := newPlainTrial(seed, o)
	if !t.plan.Churning && t.rand.IntN(5) < 2 {
		t.plan.Nodes = cmp.Or(o.Nodes, pick(t.rand, 3, 3, 3, 4, 5))
		t.plan.addAccidents(&t.limits, t.rand)
	}
	return t
}

// newPlainTrial returns a trial without accidents.
func newPlainTrial(seed uint64, o Options) *trial {
	r := rand.New(rand.NewPCG(seed, 5))
	t := &trial{
		plan: newTrialPlan(seed, o.Nodes, r), limits: drawLimits(r), rand: r,
		nodes: make(map[string]*trialNode), sites: make(map[[2]string]*site), constants: make(map[string]int64),
		counts: map[string]int{countTrials: 1}, hosts: make(map[string]string),
	}
	t.oracle = newOracle()
	if r.IntN(3) == 0 {
		t.plan.churn(&t.limits, r)
	}
	return t
}

// bubble runs and judges the trial.
func (t *trial) bubble(test *testing.T, o Options) (b Bubble, err error) {
	began, logs := time.Now(), new(logTail)
	if t.trace = logs; o.Trace != nil {
		t.trace = io.MultiWriter(logs, o.Trace)
	}
	b = Bubble{Seed: t.plan.Seed, Nodes: t.plan.Nodes, Report: check.Report{Verdict: check.Pass, Counts: t.counts}}
	if t.scratch, err = os.MkdirTemp(o.Scratch, "trial"); err != nil {
		return b, err
	}
	defer os.RemoveAll(t.scratch)
	if left := inBubble(test, func() { b.Simulated = t.run() }); left != nil && t.failure == "" {
		t.failure = left.Error()
	}
	if t.failure != "" {
		fmt.Fprintln(t.trace, "FAIL", t.failure)
		b.Report.Verdict = check.Broken
		b.Report.Sentence, _, _ = strings.Cut(t.failure, "\n")
	}
	b.Took = time.Since(began)
	if o.Keep != nil {
		err = o.Keep(b, Remains{logs: logs})
	}
	return b, err
}

// run is the bubble's main goroutine. It returns the simulated time.
func (t *trial) run() time.Duration {
	t.began, t.stilled = time.Now(), make(chan struct{}, 1)
	t.ctx, t.end = context.WithCancel(context.Background())
	t.note("plan", fmt.Sprintf("%+v %+v", t.plan, t.limits))
	s := &settings{Config: t.limits, open: t.open}
	s.Logger = hclog.NewNullLogger()
	t.bed = newTestbed(t.plan.Nodes, s, timing{t.plan.Link, t.plan.Sync}, t.plan.Seed)
	if t.move != nil {
		t.move.run()
	} else {
		t.runRounds()
	}
	took := time.Since(t.began)
	t.close()
	return took
}

// form starts the initial members.
func (t *trial) form() {
	ids := t.bed.nodes
	if t.plan.Grown {
		ids = ids[:1]
	}
	initial := make(map[string]string)
	var members []*instance
	for _, id := range ids {
		initial[id] = id + peerPort
		members = append(members, t.newInstance(id, flags{address: initial[id], initial: initial}, false, nil))
	}
	t.oracle.begin(members)
	for _, i := range members {
		i.release()
	}
}

// runRounds runs the rounds of a trial of the core.
func (t *trial) runRounds() {
	t.form()
	t.tasks.Go(t.watch)
	if !t.plan.Early {
		t.awaitAll(t.read)
	}
	joins, removals := t.plan.Joins, t.plan.Removals
	for left := t.plan.Rounds; left > 0 && t.ctx.Err() == nil; left-- {
		round, cancel := context.WithTimeout(t.ctx, t.plan.Round)
		for ; joins > 0 && t.rand.IntN(left) == 0; joins-- {
			t.sometimeIn(round, t.newMember(t.newID(), t.newAddress()).release)
		}
		for ; removals > 0 && t.rand.IntN(left) == 0; removals-- {
			i := pick(t.rand, t.instancesWith((*instance).member)...)
			i.leaving.Store(true)
			t.sometimeIn(round, func() { _ = t.remove(round, i) })
		}
		t.disturb(round, t.callNodes)
		cancel()
		t.outage()
		t.endOutage()
		t.settle()
	}
	for _, kind := range t.plan.Accidents {
		t.suffer(kind)
	}
	if len(t.absent) > 0 {
		t.endOutage()
		t.settle()
	}
}

// settle demands that all present members serve. Reads come first: a write may lead to a new snapshot, and that may free a node
// that is stuck.
func (t *trial) settle() { t.awaitAll(t.read, t.writeWatched, t.read, t.knowsMembers) }

// disturb runs clients and faults until the round ends.
func (t *trial) disturb(round context.Context, clients func(context.Context)) {
	t.round.Store(&round)
	t.tasks.Go(func() { clients(round) })
	for sleep(round, time.Duration(t.rand.ExpFloat64()*float64(t.plan.FaultEvery))) {
		t.strike(round, pick(t.rand, t.plan.Faults...), pick(t.rand, t.callable()...), t.rand.IntN(2) == 0)
	}
	t.round.Store(nil)
	t.note("all", "healed")
}

// strike causes a fault at a node, or at the leader if that is preferred and there is one.
func (t *trial) strike(round context.Context, kind fault, id string, preferLeader bool) {
	if leader := t.oracle.lastLeader(); preferLeader && leader != "" {
		id = leader
	}
	if n := t.node(id); n != nil && round.Err() == nil {
		t.cause(round, kind, n)
	}
}

func (t *trial) sometimeIn(round context.Context, do func()) {
	pause := time.Duration(t.rand.Int64N(int64(t.plan.Round)))
	t.tasks.Go(func() {
		sleep(round, pause)
		do()
	})
}

// awaitAll demands that each step succeeds on all present members, within patience and without help.
func (t *trial) awaitAll(steps ...func(context.Context, *process) error) {
	deadline := time.Now().Add(patience)
	for _, step := range steps {
		for _, i := range t.instancesWith((*instance).present) {
			t.await(deadline, i.name+" is stuck after the last fault", func() error {
				if !t.hasQuorum() { // a change of members has made the absent ones necessary
					t.endOutage()
				}
				if !i.present() {
					return nil
				}
				return t.call(i.name, time.Second, step)
			})
		}
	}
}

// await repeats step until it succeeds, and fails the trial at the deadline.
func (t *trial) await(deadline time.Time, failure string, step func() error) {
	for err := step(); err != nil && sleep(t.ctx, 50*ms); err = step() {
		if time.Now().After(deadline) {
			t.noteStatuses()
			t.fail(fmt.Errorf("%s: %w", failure, err))
		}
	}
}

func (t *trial) noteStatuses() {
	for _, id := range t.machines() {
		_ = t.call(id, time.Second, func(_ context.Context, p *process) error {
			t.note(id, fmt.Sprintf("status %+v", p.node.Summary()))
			return nil
		})
	}
}

func (t *trial) close() {
	t.end()
	t.tasks.Wait()
	_ = t.bed.Kill(t.machines()...)
	_ = t.bed.close() // its errors are those of a graceful stop
	t.counts[countElections] = len(t.oracle.leaders)
}

// node returns the last process of a node, nil before the first.
func (t *trial) node(id string) *trialNode {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.nodes[id]
}

// fail ends the trial, unless err is nil or the trial is over.
func (t *trial) fail(err error) {
	if err == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx.Err() == nil {
		t.failure = err.Error()
		t.end()
	}
}

func (t *trial) count(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[name]++
}

// note adds a line to the trace.
func (t *trial) note(who, what string, details ...any) {
	if t.ctx.Err() != nil {
		return
	}
	at := time.Since(t.began)
	line := fmt.Appendln(fmt.Appendf(make([]byte, 0, 128), "%d.%06d %s %s ", at/time.Second, at%time.Second/time.Microsecond, who, what), details...)
	t.mu.Lock()
	defer t.mu.Unlock()
	_, _ = t.trace.Write(line) // the copy in memory comes first, and never fails
}

// sleep waits for d, and reports whether ctx is still alive.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
