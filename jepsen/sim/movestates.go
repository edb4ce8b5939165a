package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// moveState is a pair of the record in the log and the gate in etcd.
type moveState string

const (
	unstarted      moveState = "not started"
	gateFirst      moveState = "not started or Away, gate open"
	relayCopying   moveState = "Relay, gate open, copying"
	relayFollowing moveState = "Relay, gate open, following"
	relayClosed    moveState = "Relay, gate closed"
	relayEnded     moveState = "Relay, gate ended"
	ownClosed      moveState = "Own, gate closed"
	ownWriting     moveState = "Own, gate closed, writing to etcd"
	leavingClosed  moveState = "Leaving, gate closed"
	leavingOpen    moveState = "Leaving, gate open"
	leavingRefused moveState = "Leaving, next gate closed"
	leavingGone    moveState = "Leaving, gate deleted"
	ownGone        moveState = "Own, gate deleted"
	away           moveState = "Away"
)

func (s moveState) pauses() bool {
	return s == relayClosed || s == leavingClosed || s == leavingOpen || s == leavingRefused || s == leavingGone
}

func (s moveState) serves() bool {
	return s == relayCopying || s == relayFollowing || s == ownClosed || s == ownWriting || s == ownGone
}

// countMoves is 1 among the counts of a trial of the move.
const countMoves = "moves"

const (
	watchCrossedCut  rareState = "watch continued across a cutover"
	watchCompacted   rareState = "watch canceled by compaction"
	lateWriteVoided  rareState = "late write to etcd rejected by the migration gate"
	lateWriteApplied rareState = "late write to etcd applied"
	copyOutlasted    rareState = "etcd compacted a revision that a node requested"
)

func leaderCrashed(in moveState) rareState { return rareState("leader crashed in: " + in) }

func snapshotRestored(in fsm.Phase) rareState {
	return rareState("snapshot restored in: " + in.String())
}

// moveDueWithin is dueWithin for trials of the move.
var moveDueWithin = func() map[rareState]int {
	due := map[rareState]int{watchCrossedCut: 200, watchCompacted: 200, lateWriteVoided: 200, lateWriteApplied: 200, copyOutlasted: 1000}
	for _, state := range []moveState{gateFirst, relayCopying, relayFollowing, relayClosed, relayEnded, ownClosed, ownWriting, leavingClosed, leavingOpen, away} {
		due[leaderCrashed(state)] = 500
	}
	due[leaderCrashed(leavingRefused)], due[leaderCrashed(leavingGone)], due[leaderCrashed(ownGone)] = 3000, 10_000, 10_000
	for _, phase := range []fsm.Phase{fsm.Own, fsm.Relay, fsm.Leaving, fsm.Away} {
		due[snapshotRestored(phase)] = 1000
	}
	return due
}()

// whereabouts holds the newest record that any node has applied, and the gate.
type whereabouts struct {
	mu      sync.Mutex // guards what follows
	record  fsm.Move
	gate    etcd.Gate
	claimed bool      // the gate was rewritten with its value
	paused  time.Time // when a pause last began or ended
}

func (w *whereabouts) sincePause() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.paused)
}

// state returns "" for a pair that no sequence of steps may leave.
func (w *whereabouts) state() moveState {
	w.mu.Lock()
	defer w.mu.Unlock()
	var word string
	var epoch uint64
	_, _ = fmt.Sscan(string(w.gate), &word, &epoch) // a missing gate has neither
	m := w.record
	same, next := epoch == m.Epoch, epoch == m.Epoch+1
	switch idle := m.Revision == 0 || m.Phase == fsm.Away; {
	case idle && word == "open" && next:
		return gateFirst
	case m.Revision == 0 && word == "":
		return unstarted
	case m.Phase == fsm.Away && (word == "" || word == "ended" && same || word == "open" && epoch <= m.Epoch): // a late write of start
		return away
	case m.Phase == fsm.Relay && word == "open" && same && m.Cursor == 0:
		return relayCopying
	case m.Phase == fsm.Relay && word == "open" && same:
		return relayFollowing
	case m.Phase == fsm.Relay && word == "closed" && same:
		return relayClosed
	case m.Phase == fsm.Relay && word == "ended" && same:
		return relayEnded
	case m.Phase == fsm.Own && word == "closed" && same && w.claimed:
		return ownWriting
	case m.Phase == fsm.Own && word == "closed" && same:
		return ownClosed
	case m.Phase == fsm.Leaving && word == "closed" && same:
		return leavingClosed
	case m.Phase == fsm.Leaving && word == "open" && next:
		return leavingOpen
	case m.Phase == fsm.Leaving && word == "closed" && next:
		return leavingRefused
	case m.Phase == fsm.Leaving && word == "":
		return leavingGone
	case m.Phase == fsm.Own && word == "":
		return ownGone
	}
	return ""
}

// applied is told the record after each change of a node's state.
func (t *moveTrial) applied(record fsm.Move) {
	t.shift(func(w *whereabouts) {
		if record.Revision > w.record.Revision {
			w.record = record
		}
	})
}

// gateWritten is told each write and deletion of the gate.
func (t *moveTrial) gateWritten(gate etcd.Gate) {
	t.shift(func(w *whereabouts) { w.gate, w.claimed = gate, gate == w.gate })
}

// shift changes the whereabouts. Most states last some milliseconds, so faults at random moments would miss them.
func (t *moveTrial) shift(change func(*whereabouts)) {
	w := &t.where
	before := w.state()
	w.mu.Lock()
	change(w)
	record, gate := w.record, w.gate
	w.mu.Unlock()
	state := w.state()
	if state == before {
		return
	}
	t.note("move", "enters:", state, fmt.Sprintf("%+v %q", record, gate))
	if state.pauses() != before.pauses() {
		w.mu.Lock()
		w.paused = time.Now()
		w.mu.Unlock()
	}
	if state == "" {
		t.fail(fmt.Errorf("unexpected migration gate value %q in phase %s of epoch %d", gate, record.Phase, record.Epoch))
	}
	if round := t.round.Load(); round != nil && rand.Float64() < t.course.Strike {
		t.bed.spawn(func(context.Context) {
			if rand.N(2) == 0 {
				sleep(*round, spread(rand.Float64(), ms/2, 50*ms))
			}
			t.strike(*round, moveFaults[rand.N(len(moveFaults))], t.anyNode(), rand.N(3) > 0)
		})
	}
}
