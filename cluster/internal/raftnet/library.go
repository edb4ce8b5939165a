package raftnet

import "github.com/hashicorp/raft"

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
