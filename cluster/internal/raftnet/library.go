package raftnet

import (
	"context"
	"reflect"

	"github.com/hashicorp/raft"
)

// Done returns a channel that gets the error of a future, and is then closed. Wait for it with a deadline: a future may
// never return once its node has stopped leading, or while a disk hangs.
func Done(future raft.Future) <-chan error {
	done := make(chan error, 1)
	go func() {
		done <- future.Error()
		close(done)
	}()
	return done
}

// DoneUntil is like Done, but the future fails with raft.ErrRaftShutdown once ctx ends. The library never completes a future that is in
// one of its queues at shutdown. Futures have a field that ends the wait then, but the library sets it only on a few (future.go).
func DoneUntil(ctx context.Context, future raft.Future) <-chan error {
	if field := reflect.Indirect(reflect.ValueOf(future)).FieldByName("ShutdownCh"); field.CanSet() { // an immediate error has none
		stopped := make(chan struct{})
		field.Set(reflect.ValueOf(stopped))
		context.AfterFunc(ctx, func() { close(stopped) })
	}
	return Done(future)
}

// Leader returns the leader that this node knows, or "". A candidate knows none. The library records the sender of a snapshot, and
// during a transfer that of an append, without making a candidate its follower (raft.go, installSnapshot and appendEntries). If that
// leader then fails, the library never forgets it.
func Leader(r *raft.Raft) raft.ServerID {
	if _, leader := r.LeaderWithID(); r.State() != raft.Candidate {
		return leader
	}
	return ""
}

// Voters returns the voters in Raft's newest configuration, committed or not.
func Voters(r *raft.Raft) []raft.ServerID {
	servers := r.GetConfiguration().Configuration().Servers
	voters := make([]raft.ServerID, 0, len(servers))
	for _, server := range servers {
		if server.Suffrage == raft.Voter {
			voters = append(voters, server.ID)
		}
	}
	return voters
}
