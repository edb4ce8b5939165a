package etcd_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
)

// change applies op to a Lease in the namespace ns, or creates the Lease if it does not exist.
func (n *loneNode) change(op fsm.Op, name string) int64 {
	key := fsm.Key{Resource: "leases", Namespace: "ns", Name: name}
	if n.State().Get(key) == nil {
		op = fsm.OpCreate
	}
	return int64(n.apply(fsm.Command{Op: op, Key: key}).Revision)
}

// untilProgress returns the revisions of the events before the next progress notification, and then that of the notification.
func (w watchStream) untilProgress() (revisions []int64) {
	w.askProgress()
	for {
		response := w.next()
		if len(response.Events) == 0 {
			return append(revisions, response.Header.Revision)
		}
		for _, event := range response.Events {
			revisions = append(revisions, event.Kv.ModRevision)
		}
	}
}

func TestAWatchOfOneKeyResumesAtEveryRevision(t *testing.T) {
	const restored = 5
	for seed := range uint64(4) {
		random, node := rand.New(rand.NewPCG(seed, 0)), newLoneNode(t, restored)
		var own []int64
		write := func(changes int) {
			for range changes {
				if random.IntN(20) > 0 {
					node.change(fsm.OpUpdate, "ab")
				} else {
					own = append(own, node.change([]fsm.Op{fsm.OpDelete, fsm.OpUpdate, fsm.OpUpdate, fsm.OpUpdate}[random.IntN(4)], "a"))
				}
			}
		}
		write(280)
		c, watches := serve(t, etcd.Config{}, node), map[int64]watchStream{}
		for start := int64(1); start < 300; start++ {
			watches[start] = c.watch(&pb.WatchCreateRequest{Key: []byte(leases + "ns/a"), StartRevision: start})
		}
		write(100)
		want := append(own, int64(node.State().Revision()))
		for start, w := range watches {
			if start <= restored {
				require.EqualValues(t, restored+1, w.next().CompactRevision)
				continue
			}
			first, _ := slices.BinarySearch(want, start)
			require.Equal(t, want[first:], w.untilProgress(), "seed %d, from %d", seed, start)
		}
	}
}

// The other changes get the watched key afterwards, so the client receives each one that the server reads.
func TestAWatchOfOneKeyDoesNotReadTheChangesOfOthers(t *testing.T) {
	node := newLoneNode(t, fsm.FirstRevision)
	start := node.change(fsm.OpCreate, "a") + 1
	for i := range 3000 {
		if node.change(fsm.OpUpdate, "b"); i%1000 == 500 {
			node.change(fsm.OpUpdate, "a")
		}
	}
	for revision := uint64(start); revision <= node.State().Revision(); revision++ {
		events, _, err := node.History().After(revision-1, 1)
		require.NoError(t, err)
		events[0].Object.Key.Name = "a"
	}
	w := serve(t, etcd.Config{}, node).watch(&pb.WatchCreateRequest{Key: []byte(leases + "ns/a"), StartRevision: start})
	require.Equal(t, 3, len(w.untilProgress())-1)
}
