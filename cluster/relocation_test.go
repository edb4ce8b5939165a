package cluster

import (
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster/internal/raftstore"
	"github.com/leasehold/leasehold/cluster/internal/trust"
	"github.com/leasehold/leasehold/fsm"
)

func TestAMoveDuringAnUpgradeForgetsAddressesOnlyIfTheFlagsWereRewritten(t *testing.T) {
	for own, want := range map[string][]string{"old-a:1": {"stored-b:1", "flag-b:1"}, "new-a:1": {"flag-b:1"}} {
		n := &Node{
			config: Config{ID: "a", Advertise: "new-a:1"}, logger: hclog.NewNullLogger(), machine: fsm.New(fsm.Options{}),
			stores: &raftstore.Stores{Stable: raft.NewInmemStore()}, addresses: newAddresses(map[string]string{"a": own, "b": "flag-b:1"}),
		}
		n.peers = &peers{Peers: trust.NewPeers(trust.Record{}, 0), node: n}
		n.prober = &prober{node: n}
		n.addresses.kept = map[string]string{"a": "old-a:1", "b": "stored-b:1"}
		require.NoError(t, n.settle(t.Context(), true))
		assert.Equal(t, want, n.addresses.of("b"), own)
	}
}
