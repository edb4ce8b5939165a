package raftstore

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAVoteIsOneValue(t *testing.T) {
	disk := raft.NewInmemStore()
	votes := newVoteStore(disk)
	term, candidate := []byte(keyVoteTerm), []byte(keyVoteCandidate)

	_, err := votes.GetUint64(term)
	require.EqualError(t, err, "not found")
	_, err = votes.Get(candidate)
	require.EqualError(t, err, "not found")

	require.NoError(t, votes.SetUint64(term, 7))
	_, err = votes.GetUint64(term)
	require.EqualError(t, err, "not found", "half a vote is none")
	require.NoError(t, votes.Set(candidate, []byte("a")))
	require.NoError(t, votes.SetUint64(term, 8))
	for _, store := range []*voteStore{votes, newVoteStore(disk)} {
		gotTerm, err := store.GetUint64(term)
		require.NoError(t, err)
		gotCandidate, err := store.Get(candidate)
		require.NoError(t, err)
		assert.EqualValues(t, 7, gotTerm)
		assert.Equal(t, "a", string(gotCandidate))
	}

	require.NoError(t, votes.SetUint64([]byte("CurrentTerm"), 9))
	current, err := disk.GetUint64([]byte("CurrentTerm"))
	require.NoError(t, err)
	assert.EqualValues(t, 9, current)
}

func TestAVoteThatFailsIsForgotten(t *testing.T) {
	full := errors.New("no space left on device")
	votes := newVoteStore(failingStable{raft.NewInmemStore(), full})
	require.NoError(t, votes.SetUint64([]byte(keyVoteTerm), 7))
	require.ErrorIs(t, votes.Set([]byte(keyVoteCandidate), []byte("a")), full)
	require.ErrorContains(t, votes.Set([]byte(keyVoteCandidate), []byte("b")), "the candidate of a vote before")
}

type failingStable struct {
	*raft.InmemStore
	err error
}

func (s failingStable) Set(_, _ []byte) error { return s.err }
