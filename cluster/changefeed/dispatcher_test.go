package changefeed

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/fsm"
)

// machine is a node that only has a state machine.
type machine struct {
	*fsm.Machine
	serving chan struct{}

	mu    sync.Mutex // guards index, and Apply
	index uint64
}

func newMachine(t *testing.T) *machine {
	m := &machine{Machine: fsm.New(fsm.Options{TailEvents: 10000, TailBytes: 64 << 20}), serving: make(chan struct{})}
	m.apply(fsm.Command{Op: fsm.OpOpenSession, Session: fsm.SessionID{1}, Node: "one"})
	return m
}

func (m *machine) Serving() <-chan struct{} { return m.serving }

func (m *machine) apply(command fsm.Command) any {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.index++
	command.Session = fsm.SessionID{1}
	if command.Op != fsm.OpOpenSession {
		command.Seq = m.index
	}
	entry := fsm.AppendCommand([]byte{fsm.EntryHeader}, &command)
	return m.Apply(&raft.Log{Index: m.index, Term: 1, Type: raft.LogCommand, Data: entry})
}

// create stores a Lease and returns its revision.
func (m *machine) create(t *testing.T, name string) uint64 {
	t.Helper()
	key := fsm.Key{Resource: "leases", Namespace: "ns", Name: name}
	result := m.apply(fsm.Command{Op: fsm.OpCreate, Key: key, UID: name, Object: []byte(name)}).([]fsm.Result)[0]
	require.Equal(t, fsm.Accepted, result.Outcome)
	return result.Revision
}

// names returns all that Next has until it has none.
func names(t *testing.T, r *Reader) []string {
	t.Helper()
	all := []string{}
	for {
		events, err := r.Next()
		require.NoError(t, err)
		if len(events) == 0 {
			return all
		}
		for i := range events {
			all = append(all, events[i].Object.Key.Name)
		}
	}
}

func TestOnlyReadersThatAChangeMayConcernAreRung(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newMachine(t)
		f := New(node)
		for round := range 3 { // the goroutine starts again with a new reader
			begin := node.State().Revision()
			all := f.Read(Interest{Resource: "leases"}, begin, time.Now().Add(time.Hour), func() {})
			one := f.Read(Interest{"leases", "ns", "b"}, begin, time.Now().Add(time.Hour), func() {})
			assert.Empty(t, names(t, all))
			assert.Empty(t, names(t, one))
			name := fmt.Sprint("a", round)
			revision := node.create(t, name)
			synctest.Wait()
			assert.Len(t, all.Wait(), 1)
			assert.Empty(t, one.Wait())
			assert.Equal(t, begin, all.Reached(), "there is a change to read")
			assert.Equal(t, revision, one.Reached())
			assert.Equal(t, []string{name}, names(t, all))
			all.Close()
			one.Close()
		}
		// synctest fails if a goroutine is left.
	})
}

// A ring during a backlog names a change that lies far ahead. A reader that went there would lose the rest of the backlog.
func TestARingInABacklogLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const changes = 2000
		node := newMachine(t)
		begin := node.State().Revision()
		for i := range changes {
			node.create(t, fmt.Sprint(i))
		}
		r := New(node).Read(Interest{Resource: "leases"}, begin, time.Now().Add(time.Hour), func() {})
		defer r.Close()
		first, err := r.Next()
		require.NoError(t, err)
		require.Less(t, len(first), changes)
		node.create(t, "last")
		synctest.Wait()
		require.Len(t, r.Wait(), 1)
		rest := names(t, r)
		assert.Len(t, rest, changes-len(first)+1)
		assert.Equal(t, "last", rest[len(rest)-1])
	})
}

// A Dispatcher that stands still is lag, which counts from the time when it should have found the change.
func TestADispatcherThatStandsStillIsLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := newMachine(t)
		f := New(node)
		block := make(chan struct{})
		f.history = func() *fsm.History { <-block; return node.History() }
		r := f.Read(Interest{Resource: "leases"}, node.State().Revision(), time.Now().Add(time.Hour), func() {})
		defer r.Close()
		assert.Empty(t, names(t, r))
		time.Sleep(time.Minute)
		slowest, _ := f.Lag()
		assert.Zero(t, slowest, "there is nothing to tell")

		node.create(t, "a")
		slowest, _ = f.Lag()
		assert.Equal(t, time.Minute, slowest)
		close(block)
		synctest.Wait()
		slowest, late := f.Lag()
		assert.Equal(t, time.Minute, slowest, "the reader has been rung and has not looked")
		assert.Equal(t, 1, late)
		assert.Len(t, names(t, r), 1)
		r.Wait()
		slowest, _ = f.Lag()
		assert.Zero(t, slowest)
	})
}

func TestAWriteThatDoesNotEndIsAborted(t *testing.T) {
	for name, c := range map[string]struct{ end, aborted time.Duration }{
		"while the reader lasts":  {time.Hour, stallTimeout},
		"when the reader is over": {10 * time.Second, 10 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node := newMachine(t)
				begin := time.Now()
				aborted := make(chan struct{}, 10)
				r := New(node).Read(Interest{Resource: "leases"}, 0, begin.Add(c.end), func() { aborted <- struct{}{} })
				defer r.Close()
				require.NoError(t, r.Writing())
				<-aborted
				assert.GreaterOrEqual(t, time.Since(begin), c.aborted)
				assert.LessOrEqual(t, time.Since(begin), c.aborted+lastWait+2*stallCheck)
				r.Written(false)
			})
		})
	}
}
