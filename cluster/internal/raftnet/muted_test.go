package raftnet

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
)

func TestCallsDoNotPileUpWhileTheDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, inner := raft.NewInmemTransport("f")
		_, peer := raft.NewInmemTransportWithTimeout("l", time.Second)
		peer.Connect("f", inner)
		transport := New(inner, "f", hclog.NewNullLogger())
		defer transport.Close()
		transport.Mute(true)
		go transport.deliverFirst(make([]waitingCall, maxWaitingMuted)) // nothing consumes them
		err := peer.TimeoutNow("f", "f", new(raft.TimeoutNowRequest), new(raft.TimeoutNowResponse))
		assert.ErrorIs(t, err, errMuted)
	})
}
