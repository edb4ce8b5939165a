package etcd_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

func TestAWatchContinuesAfterTheCutIfItHadAllEventsOfItsOwnResource(t *testing.T) {
	const candidateKeys, base = "/registry/leasecandidates/", 1e12
	const skipped = "with a value that was not copied"
	for _, c := range []struct {
		name                      string
		prefix                    string
		last, lastCandidate, from uint64
		continues                 bool
	}{
		{"Leases, and a later candidate", leases, 10, 20, 11, true},
		{"Leases without the last", leases, 20, 10, 20, false},
		{"candidates, and a later Lease", candidateKeys, 20, 10, 11, true},
		{"candidates without the last", candidateKeys, 10, 20, 20, false},
		{"from the gate's closing", leases, 10, 20, 31, true},
		{skipped, leases, 10, 20, 31, false},
		{"from beyond it", leases, 10, 20, 32, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			node := newLoneNode(t, fsm.FirstRevision)
			node.apply(fsm.Command{Op: fsm.OpLevel, Level: fsm.LevelMove})
			record := fsm.Move{Epoch: 1, Cursor: 30, Last: c.last, LastCandidate: c.lastCandidate, Base: base}
			if c.name == skipped {
				record.Skipped = leases + "ns/a"
			}
			cut := fsm.MoveCommand(node.State().Revision(), record, nil)
			cut.Seq = 1
			require.Equal(t, fsm.Accepted, node.apply(cut).Outcome)

			end := c.prefix[:len(c.prefix)-1] + "0"
			w := serve(t, etcd.Config{}, node).watch(&pb.WatchCreateRequest{Key: []byte(c.prefix), RangeEnd: []byte(end), StartRevision: int64(c.from)})
			w.askProgress()
			assert.Equal(t, c.continues, !w.next().Canceled)
		})
	}
}
