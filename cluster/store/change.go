package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

// ErrRefused means that the state which a write was based on has changed. Nothing was written.
var ErrRefused = errors.New("modified concurrently")

// ErrMoved means that a move has put the Leases into another store. Nothing was done. It wraps cluster.ErrUnavailable.
var ErrMoved error = movedError{}

type movedError struct{}

func (movedError) Error() string {
	return "the Leases are in the Kubernetes cluster's etcd during this phase of the migration: use kube-apiserver, or see `leasehold move status`"
}

func (movedError) Unwrap() error { return cluster.ErrUnavailable }

// maxObject is the largest stored object, in bytes: etcd's limit for one request.
const maxObject = 3 << 19

// DefaultDeadline is the usual limit for the time of a command.
const DefaultDeadline = 2500 * time.Millisecond

// checkSize returns an error if the object of a command is too large to be stored.
func checkSize(command *fsm.Command) error {
	if size := len(command.Object); size > maxObject {
		return fmt.Errorf("%w: %d bytes", cluster.ErrTooLarge, size)
	}
	return nil
}

// Once proposes one command. With ErrRefused, the result has the revision that the log had reached: a state at that revision shows why.
func Once(ctx context.Context, node Node, command fsm.Command) (fsm.Result, error) {
	if err := checkSize(&command); err != nil {
		return fsm.Result{}, err
	}
	result, err := node.Propose(ctx, command)
	if err != nil {
		return fsm.Result{}, err
	}
	switch result.Outcome {
	case fsm.Accepted:
		return result, nil
	case fsm.Exists, fsm.Missing, fsm.Conflict:
		return result, ErrRefused
	case fsm.Moved:
		return fsm.Result{}, ErrMoved
	default: // Ended, Stale: an earlier copy of this command may have been applied
		return fsm.Result{}, cluster.ErrUnknownOutcome
	}
}

// Change proposes the command that decision makes from the present state, again and again until the log accepts one. A command without an
// Op writes nothing and ends the change. The command must expect the version that it was made from. decision may run several times, so it
// must have no effect of its own.
//
// The first round uses this node's state, which may be old. A command made from an old object does no harm: the log rejects it by
// revision and uid. Any other result (an error, a no-op, a dry run) could be wrong by now, so Change discards it and decides again after
// a read barrier.
//
// A rejection names the revision that the log had reached. Change waits for that revision before the next round. The rejection was made
// after the request arrived, so the state is then as good as after a barrier. Never wait for a version that the client named: it may
// never come.
//
// The deadline of ctx limits all rounds together.
func Change(ctx context.Context, node Node, decision func(state *fsm.State) (fsm.Command, error)) (fsm.Result, error) {
	current := false // whether the local state holds all writes acknowledged before the request arrived
	for {
		var command fsm.Command
		state, err := Local(node)
		if err == nil {
			command, err = decision(state)
		}
		if err == nil {
			err = checkSize(&command)
		}
		if err != nil || command.Op == 0 {
			if current {
				return fsm.Result{}, err
			}
			if err := node.Barrier(ctx); err != nil {
				return fsm.Result{}, err
			}
			current = true
			continue
		}
		result, err := Once(ctx, node, command)
		if err != ErrRefused {
			return result, err
		}
		if err := node.WaitRevision(ctx, result.Revision); err != nil {
			// The log rejected the command, so nothing of this request has been done.
			return fsm.Result{}, fmt.Errorf("%w: %v", cluster.ErrUnavailable, err)
		}
		current = true
	}
}
