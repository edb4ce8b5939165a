package sim

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/leasehold/leasehold/jepsen/check"
)

func TestSomeTrialsOfTheMovePass(t *testing.T) {
	r, err := run(t.Context(), t, Options{Seed: 1, Seeds: 5, Move: true, Scratch: t.TempDir()})
	require.NoError(t, err)
	assert.Equal(t, check.Pass, r.Verdict, r.Sentence)
	assert.Len(t, r.Reached, len(moveDueWithin))
	assert.Positive(t, r.Events, r.Sentence)
}

// A write fails as soon as the node has died, but the reset reaches the reader only after the link's delay.
func TestTimeGoesOnWhenAClientCallsANodeThatHasJustDied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, node := newNetwork([]string{"client", "node"}, 10*ms, 1), &process{id: "node"}
		server := grpc.NewServer()
		defer server.Stop()
		go func() { _ = server.Serve(network.listen(node, serviceEtcd)) }()
		conn, err := dialEtcdPort(network, &process{id: "client"}, node.id)
		require.NoError(t, err)
		defer conn.Close()
		call := func() codes.Code {
			stream, err := pb.NewWatchClient(conn).Watch(t.Context())
			if err == nil {
				_, err = stream.Recv()
			}
			return status.Code(err)
		}
		require.Equal(t, codes.Unimplemented, call())
		time.Sleep(time.Second)

		network.hangUp(node)
		var calls sync.WaitGroup
		for range 3 { // gRPC notices the failure of one write at the next
			calls.Go(func() { assert.Equal(t, codes.Unavailable, call()) })
			synctest.Wait()
		}
		calls.Wait()
	})
}

func TestALongRunOfMovesMustCrashALeaderInEveryState(t *testing.T) {
	counts := map[string]int{countMoves: 1}
	for state := range moveDueWithin {
		counts[string(state)] = 1
	}
	missed := leaderCrashed(leavingOpen)
	delete(counts, string(missed))
	var r Result
	for range moveDueWithin[missed] {
		r.Add(Bubble{Report: check.Report{Verdict: check.Pass, Counts: counts}})
	}
	r.Conclude()
	assert.Contains(t, r.Sentence, "FAIL no seed reached these required states: leader crashed in: Leaving, gate open;")
}

func TestTheHistoryOfAMoveIsJudgedByWhatClientsSaw(t *testing.T) {
	read := func(h *moveHistory, value string) {
		h.read(h.now(), "k", value)
		h.saw(value)
	}
	for name, c := range map[string]struct {
		then    func(*moveHistory)
		finding string
	}{
		"a lost write":               {func(h *moveHistory) { h.accepted(h.write("k", "a", "b")); read(h, "a") }, "no valid order includes a read of a"},
		"two successors":             {func(h *moveHistory) { h.accepted(h.write("k", "a", "b")); h.accepted(h.write("k", "a", "c")) }, "not linearizable"},
		"a refused write is stored":  {func(h *moveHistory) { h.refused(h.write("k", "a", "b")); read(h, "b") }, "although that write was rejected"},
		"a key vanishes":             {func(h *moveHistory) { read(h, absent) }, "no valid order includes a read of absent"},
		"an unknown write is undone": {func(h *moveHistory) { h.write("k", "a", "b"); read(h, "b"); read(h, "a") }, "not linearizable"},
		"an unknown write is late":   {func(h *moveHistory) { h.write("k", "a", "b"); read(h, "a"); read(h, "b") }, ""},
		"an unknown write is lost":   {func(h *moveHistory) { h.write("k", "a", "b"); h.write("k", "a", absent); read(h, "a") }, ""},
		"two unknown deletions":      {func(h *moveHistory) { h.write("k", "a", absent); h.write("k", "a", absent); read(h, absent) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := newMoveHistory()
			h.accepted(h.write("k", absent, "a"))
			c.then(h)
			if c.finding == "" {
				assert.NoError(t, h.judge())
			} else {
				assert.ErrorContains(t, h.judge(), c.finding)
			}
		})
	}
}
