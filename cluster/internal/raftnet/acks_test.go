package raftnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAQuorumIsOfVotersInTheTermSinceTheTime(t *testing.T) {
	now := time.Now()
	before, after := now.Add(-time.Nanosecond), now.Add(time.Nanosecond)
	three := []raft.ServerID{"a", "b", "c"}
	for name, test := range map[string]struct {
		voters []raft.ServerID
		acks   map[raft.ServerID]ack
		want   bool
	}{
		"nobody votes":                 {nil, nil, false},
		"self alone":                   {[]raft.ServerID{"a"}, nil, true},
		"self of three":                {three, nil, false},
		"two of three, at the time":    {three, map[raft.ServerID]ack{"b": {7, now}}, true},
		"two of three, after":          {three, map[raft.ServerID]ack{"b": {7, after}}, true},
		"sent before":                  {three, map[raft.ServerID]ack{"b": {7, before}, "c": {7, before}}, false},
		"of an earlier term":           {three, map[raft.ServerID]ack{"b": {6, after}}, false},
		"of a later term":              {three, map[raft.ServerID]ack{"b": {8, after}}, false},
		"of one that does not vote":    {three, map[raft.ServerID]ack{"d": {7, after}}, false},
		"two of four":                  {[]raft.ServerID{"a", "b", "c", "d"}, map[raft.ServerID]ack{"b": {7, after}}, false},
		"self does not vote, one does": {[]raft.ServerID{"b", "c"}, map[raft.ServerID]ack{"b": {7, after}}, false},
		"self does not vote, two do":   {[]raft.ServerID{"b", "c"}, map[raft.ServerID]ack{"b": {7, after}, "c": {7, after}}, true},
	} {
		transport := &Transport{acks: acks{newest: test.acks}}
		assert.Equal(t, test.want, transport.QuorumSince(7, now, test.voters, "a"), name)
	}
}

func TestOnlySuccessInTheSameTermIsAnAcknowledgement(t *testing.T) {
	now := time.Now()
	for name, test := range map[string]struct {
		resp raft.AppendEntriesResponse
		want bool
	}{
		"success":    {raft.AppendEntriesResponse{Success: true, Term: 7}, true},
		"refusal":    {raft.AppendEntriesResponse{Term: 7}, false},
		"newer term": {raft.AppendEntriesResponse{Success: true, Term: 8}, false},
		"older term": {raft.AppendEntriesResponse{Success: true, Term: 6}, false},
	} {
		transport := &Transport{}
		changed := transport.AckChanged()
		transport.acks.note("b", &raft.AppendEntriesRequest{Term: 7}, &test.resp, now)
		assert.Equal(t, test.want, transport.QuorumSince(7, now, []raft.ServerID{"a", "b"}, "a"), name)
		assert.Equal(t, test.want, isClosed(changed), name)
	}
}

func TestAnOlderAnswerDoesNotReplaceANewer(t *testing.T) {
	transport := &Transport{}
	now := time.Now()
	success := func(term uint64, sent time.Time) {
		transport.acks.note("b", &raft.AppendEntriesRequest{Term: term}, &raft.AppendEntriesResponse{Success: true, Term: term}, sent)
	}
	success(7, now)
	success(7, now.Add(-time.Second))
	success(6, now.Add(time.Second))
	assert.True(t, transport.QuorumSince(7, now, []raft.ServerID{"a", "b"}, "a"))
}

// An answer that arrives after a read began counts only if its request was sent after that too. VerifyLeader of raft
// counts every answer.
func TestAnAnswerCountsByWhenItsRequestWasSent(t *testing.T) {
	voters := []raft.ServerID{"a", "b", "c"}
	request := raft.AppendEntriesRequest{Term: 7, PrevLogEntry: 3, PrevLogTerm: 7}
	for name, send := range map[string]func(t *testing.T, transport *Transport, done chan<- struct{}){
		"call": func(t *testing.T, transport *Transport, done chan<- struct{}) {
			go func() {
				defer close(done)
				assert.NoError(t, transport.AppendEntries("b", "b", &request, &raft.AppendEntriesResponse{}))
			}()
		},
		"probe": func(t *testing.T, transport *Transport, done chan<- struct{}) {
			go func() {
				defer close(done)
				assert.NoError(t, transport.Probe("b", request))
			}()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, wire := raft.NewInmemTransport("a")
				_, peer := raft.NewInmemTransport("b")
				wire.Connect("b", peer)
				transport := New(wire, "a", hclog.NewNullLogger())
				defer transport.Close()

				sent := transport.Now()
				done := make(chan struct{})
				send(t, transport, done)
				rpc := <-peer.Consumer()
				reads := transport.Now() // the simulated clock has not advanced
				rpc.Respond(&raft.AppendEntriesResponse{Term: 7, Success: true}, nil)
				<-done
				assert.False(t, transport.QuorumSince(7, reads, voters, "a"), "sent before the read")
				assert.True(t, transport.QuorumSince(7, sent, voters, "a"))
			})
		})
	}
}

func TestAProbeTellsWhyItFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, wire := raft.NewInmemTransport("a")
		_, peer := raft.NewInmemTransport("b")
		wire.Connect("b", peer)
		transport := New(wire, "a", hclog.NewNullLogger())
		defer transport.Close()
		answer := func(resp raft.AppendEntriesResponse) {
			rpc := <-peer.Consumer()
			assert.Equal(t, "a", string(rpc.Command.(*raft.AppendEntriesRequest).Addr))
			rpc.Respond(&resp, nil)
		}
		request := raft.AppendEntriesRequest{Term: 7, PrevLogEntry: 3, PrevLogTerm: 7, LeaderCommitIndex: 3}
		go answer(raft.AppendEntriesResponse{Term: 8})
		require.ErrorIs(t, transport.Probe("b", request), errStaleTerm)
		go answer(raft.AppendEntriesResponse{Term: 7})
		require.ErrorIs(t, transport.Probe("b", request), errRefused)
		go answer(raft.AppendEntriesResponse{Term: 7, Success: true})
		require.NoError(t, transport.Probe("b", request))
		require.Error(t, transport.Probe("nobody", request))
	})
}

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}
