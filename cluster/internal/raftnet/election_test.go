package raftnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func (p pair) askToLead(t *testing.T) {
	require.NoError(t, p.peer.TimeoutNow("a", "a", &raft.TimeoutNowRequest{RPCHeader: headerOf("b")}, new(raft.TimeoutNowResponse)))
}

// configure appends one configuration for each list of voters after the first entry, and commits them.
func (p pair) configure(t *testing.T, term uint64, lists ...[]raft.ServerID) {
	req := &raft.AppendEntriesRequest{RPCHeader: headerOf("b"), Term: term, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: uint64(1 + len(lists))}
	for i, voters := range lists {
		var c raft.Configuration
		for _, id := range voters {
			c.Servers = append(c.Servers, raft.Server{ID: id, Address: raft.ServerAddress(id)})
		}
		req.Entries = append(req.Entries, &raft.Log{Index: uint64(2 + i), Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(c)})
	}
	var resp raft.AppendEntriesResponse
	require.NoError(t, p.peer.AppendEntries("a", "a", req, &resp))
	require.True(t, resp.Success)
}

// grantAll has the peer grant every request for ten election timeouts, and returns the vote and pre-vote requests among them.
func (p pair) grantAll() (votes, preVotes int) {
	for over := time.After(10 * p.transport.ElectionTimeout); ; {
		select {
		case call := <-p.peer.Consumer():
			switch req := call.Command.(type) {
			case *raft.RequestPreVoteRequest:
				preVotes++
				call.Respond(&raft.RequestPreVoteResponse{Term: req.Term, Granted: true}, nil)
			case *raft.RequestVoteRequest:
				votes++
				call.Respond(&raft.RequestVoteResponse{Term: req.Term, Granted: true}, nil)
			case *raft.AppendEntriesRequest:
				call.Respond(&raft.AppendEntriesResponse{Term: req.Term, Success: true, LastLog: end(req)}, nil)
			}
		case <-over:
			return votes, preVotes
		}
	}
}

func TestACandidateThatReceivesNewVotersDoesNotWinWithTheFormerQuorum(t *testing.T) {
	for name, early := range map[string]bool{"pre-vote granted before the transfer": true, "pre-vote granted after the appends": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, new(observedStore))
				preVote, grant := <-p.peer.Consumer(), &raft.RequestPreVoteResponse{Term: 2, Granted: true}
				if early {
					preVote.Respond(grant, nil)
					synctest.Wait() // the transport has counted it, but Raft has not
				}
				p.askToLead(t)
				p.configure(t, 1, []raft.ServerID{"a", "b", "c"}, []raft.ServerID{"a", "b", "c", "d"}, []raft.ServerID{"a", "b", "c", "d", "e"})
				if !early {
					preVote.Respond(grant, nil)
				}
				votes, preVotes := p.grantAll()
				require.EqualValues(t, 2, p.node.CurrentTerm(), "the library no longer stands with the former quorum")
				assert.Zero(t, votes)
				assert.Positive(t, preVotes, "it does not stand again")
			})
		})
	}
}

func TestACandidateThatReceivesItsRemovalAsksForNoMoreVotes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t, new(observedStore))
		p.askToLead(t)
		vote := <-p.peer.Consumer()
		vote.Respond(&raft.RequestVoteResponse{Term: 2}, nil)
		p.configure(t, 2, []raft.ServerID{"b"})
		votes, preVotes := p.grantAll()
		assert.Zero(t, votes+preVotes)
		assert.Equal(t, raft.Candidate, p.node.State())
		assert.ErrorIs(t, p.transport.RequestVote("b", "b", &raft.RequestVoteRequest{Term: 3}, new(raft.RequestVoteResponse)), errNotVoter)
	})
}

// The log grows between the pre-vote and the transfer.
func TestANodeTakesOverAfterAFailedPreVote(t *testing.T) {
	for name, ask := range map[string]func(pair, *testing.T){
		"in a transfer": pair.askToLead, "in its own campaign": func(p pair, _ *testing.T) { p.transport.Campaign() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newPair(t, new(observedStore))
				preVote := <-p.peer.Consumer()
				p.configure(t, 1, []raft.ServerID{"a", "b"})
				preVote.Respond(&raft.RequestPreVoteResponse{Term: 2, Granted: true}, nil)
				synctest.Wait()
				ask(p, t)
				_, preVotes := p.grantAll()
				assert.Zero(t, preVotes)
				assert.Equal(t, raft.Leader, p.node.State())
			})
		})
	}
}

func TestHeartbeatsAreAnsweredForAsLongAsTheDiskWorks(t *testing.T) {
	for _, works := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			store, stored := new(observedStore), make(chan struct{})
			defer close(stored)
			p := newPair(t, store)
			p.transport.DiskBusy = func() bool { return works }
			store.before.Store(new(func(string) { <-stored }))
			send := func(req raft.AppendEntriesRequest) error {
				req.RPCHeader, req.Term = headerOf("b"), 1
				return p.peer.AppendEntries("a", "a", &req, new(raft.AppendEntriesResponse))
			}
			require.Error(t, send(raft.AppendEntriesRequest{PrevLogEntry: 1, PrevLogTerm: 1, Entries: []*raft.Log{{Index: 2, Term: 1, Data: []byte("x")}}}))
			require.NoError(t, send(raft.AppendEntriesRequest{}))
			time.Sleep(10 * p.transport.ElectionTimeout)
			assert.Equal(t, works, send(raft.AppendEntriesRequest{}) == nil)
		})
	}
}
