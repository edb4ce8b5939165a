package proposer

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/leaderview"
	"github.com/leasehold/leasehold/cluster/internal/rpc"
	"github.com/leasehold/leasehold/fsm"
)

// The leader answers the proposals of a node that lags behind too. The answers then wait for the node's own machine,
// and their number must be bounded.
func TestAnswersThatThisNodeHasNotReachedAreBounded(t *testing.T) {
	const limit = 3
	machine := fsm.New(fsm.Options{})
	r := New(Config{Machine: machine, MaxWaitingCommands: limit, MaxWaiting: 1 << 20, MaxEntry: 1 << 20})
	r.session.open = true
	for range limit {
		require.NoError(t, r.add(&proposal{command: fsm.Command{Op: fsm.OpCreate}, done: make(chan struct{})}))
		f := r.group(leaderview.View{}, time.Now())
		r.encode(f)
		r.receive(f, []fsm.Result{{Outcome: fsm.Accepted, Revision: machine.State().Revision() + 1}}, nil)
	}
	require.ErrorIs(t, r.add(&proposal{done: make(chan struct{})}), rpc.ErrOverloaded)
}

func TestALateGroupIsSentAgainUnlessItsConnectionIsAlive(t *testing.T) {
	for name, test := range map[string]struct {
		alive bool
		after time.Duration
		again int
	}{
		"silent":             {false, 2 * time.Second, 1},
		"alive":              {true, 2 * time.Second, 0},
		"alive for too long": {true, (slowLimit + 1) * time.Second, 1},
	} {
		t.Run(name, func(t *testing.T) {
			again := 0
			r := New(Config{
				Machine: fsm.New(fsm.Options{}), MaxWaitingCommands: 1, MaxWaiting: 1 << 20, MaxEntry: 1 << 20,
				HungAfter: time.Second, Hung: func(string) bool { return test.alive }, Again: func(commands int) { again += commands },
			})
			r.session.open = true
			require.NoError(t, r.add(&proposal{command: fsm.Command{Op: fsm.OpCreate}, done: make(chan struct{})}))
			leader, sent := leaderview.View{Leader: "leader"}, time.Now()
			f := r.group(leader, sent)
			r.encode(f)
			r.flights[f] = struct{}{}
			r.expire(leader, sent.Add(test.after))
			require.Equal(t, test.again, again)
		})
	}
}
