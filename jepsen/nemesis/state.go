package nemesis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// stopTime bounds how long a node may take to end gracefully, and to start.
const stopTime = 45 * time.Second

// wantedState merges the active faults and applies the result to the nodes. Faults use the target only through it. So two faults of one node or
// link never contradict each other, and the node or link is healthy again only when both are over.
//
// Locks that are held while the target is called are channels: in a simulation, time must go on while a goroutine waits for one.
type wantedState struct {
	target Target
	nodes  []string
	states map[string]*appliedState

	mu      sync.Mutex // guards what follows; never held while the target is called
	wants   map[string]map[string]nodeState
	damaged map[string]string // by fault, the node whose damage was not undone
	claims  map[string]claim  // by node
	leftOut map[string]string // by node, the reason why it stays down

	links *linkState
}

// nodeState is the state that one fault wants of one node. The zero value wants nothing.
type nodeState struct {
	down    bool
	paused  bool
	full    bool
	disk    Disk
	clock   time.Duration
	options StartOptions
}

// mergeStates merges the states that several faults want of a node. What is bad in one of them is bad in the result, and delays and clock
// offsets add up.
func mergeStates(wants map[string]nodeState) nodeState {
	var all nodeState
	for _, name := range slices.Sorted(maps.Keys(wants)) {
		d := wants[name]
		all.down = all.down || d.down
		all.paused = all.paused || d.paused
		all.full = all.full || d.full
		all.disk.SyncDelay += d.disk.SyncDelay
		all.disk.SyncError = all.disk.SyncError || d.disk.SyncError
		all.disk.WriteError = all.disk.WriteError || d.disk.WriteError
		all.clock += d.clock
		all.options.Flags = append(all.options.Flags, d.options.Flags...)
		all.options.Env = append(all.options.Env, d.options.Env...)
	}
	return all
}

func sameOptions(a, b StartOptions) bool {
	return slices.Equal(a.Flags, b.Flags) && slices.Equal(a.Env, b.Env)
}

// appliedState is what was last applied to a node. Only the holder of lock may use it.
type appliedState struct {
	lock  chan struct{}
	up    bool
	now   nodeState // up replaces its field down
	doubt bool      // a call failed: apply everything again
}

func newWantedState(target Target) *wantedState {
	w := &wantedState{target: target, nodes: target.Nodes(), states: make(map[string]*appliedState), wants: make(map[string]map[string]nodeState),
		damaged: make(map[string]string), claims: make(map[string]claim), leftOut: make(map[string]string), links: newLinkState(target)}
	for _, node := range w.nodes {
		w.states[node] = &appliedState{lock: make(chan struct{}, 1), up: true}
		w.wants[node] = make(map[string]nodeState)
	}
	return w
}

// lock takes the locks of nodes, always in the same order.
func (w *wantedState) lock(nodes ...string) (unlock func()) {
	ordered := slices.Sorted(slices.Values(nodes))
	for _, node := range ordered {
		w.states[node].lock <- struct{}{}
	}
	return func() {
		for _, node := range ordered {
			<-w.states[node].lock
		}
	}
}

// want changes what a fault wants of a node. apply puts it in force.
func (w *wantedState) want(fault, node string, change func(*nodeState)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	d := w.wants[node][fault]
	change(&d)
	w.wants[node][fault] = d
}

func (w *wantedState) wanted(node string) nodeState {
	w.mu.Lock()
	defer w.mu.Unlock()
	return mergeStates(w.wants[node])
}

// mayRun reports whether no fault wants a node down or paused.
func (w *wantedState) mayRun(node string) bool {
	want := w.wanted(node)
	return !want.down && !want.paused
}

// firstUntouched returns the first of the nodes of which no fault wants anything, or else the first of all.
func (w *wantedState) firstUntouched(nodes []string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return nodes[max(0, slices.IndexFunc(nodes, func(node string) bool { return len(w.wants[node]) == 0 }))]
}

// set changes what a fault wants of nodes, and applies it.
func (w *wantedState) set(ctx context.Context, fault string, nodes []string, change func(*nodeState)) error {
	var errs []error
	for _, node := range nodes {
		w.want(fault, node, change)
		errs = append(errs, w.apply(ctx, node))
	}
	return errors.Join(errs...)
}

// pause pauses the running ones of the nodes with one call.
func (w *wantedState) pause(fault string, nodes []string) error {
	defer w.lock(nodes...)()
	var running []string
	for _, node := range nodes {
		w.want(fault, node, func(d *nodeState) { d.paused = true })
		if s := w.states[node]; s.up && !s.now.paused {
			running = append(running, node)
		}
	}
	if len(running) == 0 {
		return nil
	}
	err := w.target.Pause(running...)
	for _, node := range running {
		w.states[node].now.paused = true
		w.states[node].doubt = err != nil || w.states[node].doubt
	}
	return err
}

// errKilled means that a node had to be killed.
var errKilled = errors.New("did not shut down gracefully and was killed")

// stop ends a running node gracefully, and kills it if it does not end. The caller holds its lock.
func (w *wantedState) stop(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, stopTime)
	defer cancel()
	if err := w.target.Stop(ctx, node); err != nil {
		return errors.Join(fmt.Errorf("%s %w: %w", node, errKilled, err), w.end(w.target.Kill, node))
	}
	w.states[node].up = false
	return nil
}

// down calls end once, for the running ones of the nodes. They stay down until no fault wants it any more.
func (w *wantedState) down(fault string, end func(...string) error, nodes []string) error {
	defer w.lock(nodes...)()
	for _, node := range nodes {
		w.want(fault, node, func(d *nodeState) { d.down = true })
	}
	return w.end(end, nodes...)
}

// end calls Kill or PowerLoss for the running ones of the nodes, and records the result. The caller holds their locks.
func (w *wantedState) end(how func(...string) error, nodes ...string) error {
	running := slices.DeleteFunc(slices.Clone(nodes), func(node string) bool { return !w.states[node].up })
	if len(running) == 0 {
		return nil
	}
	err := how(running...)
	for _, node := range running {
		if s := w.states[node]; err == nil {
			s.up, s.now.paused = false, false
		} else {
			s.doubt = true // apply kills it again
		}
	}
	return err
}

// release removes all that a fault wants, applies the change to its nodes and links, and ends its claims. The error reports all that failed.
func (w *wantedState) release(ctx context.Context, fault string) error {
	defer w.unclaim(fault)
	errs := []error{w.links.set(fault, nil)}
	for _, node := range w.nodes {
		w.mu.Lock()
		_, concerned := w.wants[node][fault]
		delete(w.wants[node], fault)
		w.mu.Unlock()
		if concerned {
			errs = append(errs, w.apply(ctx, node))
		}
	}
	return errors.Join(errs...)
}

// apply gives a node the state that all faults together want.
func (w *wantedState) apply(ctx context.Context, node string) error {
	defer w.lock(node)()
	return w.applyLocked(ctx, node)
}

// applyLocked is apply for a caller that holds the node's lock. The order matters: disk space and clock are set before the process
// starts, a paused process continues before it is asked to end, and pausing comes last.
func (w *wantedState) applyLocked(ctx context.Context, node string) error {
	s, want := w.states[node], w.wanted(node)
	doubt := s.doubt
	var failed error
	ok := func(err error) bool {
		failed = errors.Join(failed, err)
		return err == nil
	}
	if want.down {
		ok(w.end(w.target.Kill, node))
	}
	if (s.now.full != want.full || doubt && !want.full) && ok(w.target.Fill(node, want.full)) {
		s.now.full = want.full
	}
	if (s.now.clock != want.clock || doubt && want.clock == 0) && ok(w.target.Clock(node, want.clock)) {
		s.now.clock = want.clock
	}
	if s.up && s.now.paused && !want.paused {
		s.now.paused = !ok(w.target.Resume(node))
	}
	if s.up && !s.now.paused && !sameOptions(s.now.options, want.options) {
		ok(w.stop(ctx, node))
	}
	if !s.up && !want.down {
		starting, cancel := context.WithTimeout(ctx, stopTime)
		s.up, s.now.options = ok(w.target.Start(starting, node, want.options)), want.options
		cancel()
		doubt = doubt || want.disk != Disk{}
	}
	if (s.up || want.disk == Disk{}) && (s.now.disk != want.disk || doubt) && ok(w.target.Disk(node, want.disk)) {
		s.now.disk = want.disk
	}
	if s.up && !s.now.paused && want.paused {
		s.now.paused = ok(w.target.Pause(node))
	}
	if s.doubt = failed != nil; s.doubt {
		return fmt.Errorf("failed to inject or heal faults on %s: %w", node, failed)
	}
	return nil
}

// revive restarts a node that should run and is dead, or with force also one that is alive. It returns whether it did so.
func (w *wantedState) revive(ctx context.Context, node string, force bool) (bool, error) {
	defer w.lock(node)()
	s := w.states[node]
	if !w.mayRun(node) || s.now.paused || !force && w.target.Alive(node) {
		return false, nil
	}
	if err := w.target.Kill(node); err != nil {
		return false, fmt.Errorf("failed to restart %s: %w", node, err)
	}
	s.up = false
	return true, w.applyLocked(ctx, node)
}

// restart ends a node gracefully and starts it again, unless a fault has it down or paused. It returns whether it did so.
// It calls between, which may be nil, while the node is down.
func (w *wantedState) restart(ctx context.Context, node string, between func() error) (bool, error) {
	defer w.lock(node)()
	if s := w.states[node]; !w.mayRun(node) || !s.up || s.now.paused {
		return false, nil
	}
	err := w.stop(ctx, node)
	if err == nil && between != nil {
		err = between()
	}
	return true, errors.Join(err, w.applyLocked(ctx, node))
}
