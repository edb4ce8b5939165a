// Package controllertest is a store for tests of controllers: a single state machine without Raft, which applies each write at once.
package controllertest

import (
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
)

// ErrRefused means that the write was based on another version than the stored one, or that the name is taken.
var ErrRefused = errors.New("refused")

// Store holds the machine. It is safe for concurrent use.
type Store struct {
	t       testing.TB
	machine *fsm.Machine

	mu         sync.Mutex // guards the fields below, and Apply of the machine
	index, seq uint64
}

// New returns an empty store.
func New(t testing.TB) *Store {
	s := &Store{t: t, machine: fsm.New(fsm.Options{})}
	s.Apply(fsm.Command{Op: fsm.OpOpenSession, Node: "one"})
	return s
}

// State returns the machine's state.
func (s *Store) State() *fsm.State { return s.machine.State() }

// History returns the machine's history.
func (s *Store) History() *fsm.History { return s.machine.History() }

// Apply applies a command in the store's own session.
func (s *Store) Apply(command fsm.Command) fsm.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.index++
	command.Session[0] = 1
	if command.Op < fsm.OpOpenSession {
		s.seq++
		command.Seq, command.Mark = s.seq, s.seq-1
	}
	entry := fsm.AppendCommand([]byte{fsm.EntryHeader}, &command)
	return s.machine.Apply(&raft.Log{Index: s.index, Term: 1, Type: raft.LogCommand, Data: entry}).([]fsm.Result)[0]
}

// Key returns the key under which an object is stored.
func Key(o object.Object) fsm.Key {
	resource := "leases"
	if _, ok := o.(*coordinationv1beta1.LeaseCandidate); ok {
		resource = "leasecandidates"
	}
	return fsm.Key{Resource: resource, Namespace: o.GetNamespace(), Name: o.GetName()}
}

// Do creates an object and sets its uid and creation time, or updates or deletes the version whose uid and resourceVersion o carries. It
// returns ErrRefused or nil.
func (s *Store) Do(op fsm.Op, o object.Object) error {
	command := fsm.Command{Op: op, Key: Key(o), UID: string(o.GetUID())}
	if op == fsm.OpCreate {
		command.UID = uuid.NewString()
		o.SetUID(types.UID(command.UID))
		o.SetCreationTimestamp(metav1.NewTime(time.Now()))
	} else {
		revision, err := strconv.ParseUint(o.GetResourceVersion(), 10, 64)
		require.NoError(s.t, err)
		command.Expect = fsm.Expect{UID: command.UID, Revision: revision}
	}
	if op != fsm.OpDelete {
		o = object.Copy(o)
		o.SetResourceVersion("")
		data, err := o.Marshal()
		require.NoError(s.t, err)
		command.Object = data
	}
	if s.Apply(command).Outcome != fsm.Accepted {
		return ErrRefused
	}
	return nil
}
