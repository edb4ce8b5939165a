package cluster_test

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/clustertest/skip"
)

// Nodes without a leader ask whether they are still members. Here another cluster responds at their peers' addresses: the restored
// cluster's nodes reach the old cluster, and vice versa.
func TestNoNodeBelievesTheVerdictOfAnotherCluster(t *testing.T) {
	skip.UnderRace(t)
	synctest.Test(t, func(t *testing.T) {
		gates := clustertest.NewNetwork(true)
		open := func(name, other string, changes int) *clustertest.Cluster {
			c := clustertest.New(t, 3, clustertest.Options{Memory: true, Change: func(config *cluster.Config) {
				own := name + " " + config.ID
				listener, err := gates.Listen(own, "join")
				require.NoError(t, err)
				config.Incarnation, config.JoinListener = own, listener
				config.JoinDial = func(ctx context.Context, address string) (net.Conn, error) {
					asked, _, _ := strings.Cut(address, ".")
					return gates.Dial(ctx, own, other+" "+asked, "join")
				}
			}})
			c.WaitReady()
			for i := range changes {
				_, err := c.Node(1).Propose(longContext(t), create(string(rune('a'+i)), "value"))
				require.NoError(t, err)
			}
			return c
		}
		former, restored := open("former", "restored", 1), open("restored", "former", 2)

		restored.Isolate(1)
		time.Sleep(time.Minute)
		require.NoError(t, restored.Node(1).RemovedBy())
		restored.Heal()
		restored.WaitReady()

		former.Isolate(1)
		time.Sleep(time.Minute)
		require.NoError(t, former.Node(1).RemovedBy())
		require.ErrorContains(t, former.Node(1).Ready(), "different clusters")
		former.Close()
		restored.Close()
	})
}
