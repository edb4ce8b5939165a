package cluster_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
)

// busyHost delays the handshake of each connection that its ports accept.
type busyHost struct{ delay atomic.Int64 }

func (h *busyHost) slowDown(delay time.Duration) { h.delay.Store(int64(delay)) }

func (h *busyHost) listenAt(t *testing.T, address string) net.Listener {
	return busyListener{listenAt(t, address), h}
}

type busyListener struct {
	net.Listener
	host *busyHost
}

func (l busyListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return delayedConn{conn, time.Now().Add(time.Duration(l.host.delay.Load()))}, err
}

type delayedConn struct {
	net.Conn
	from time.Time
}

func (c delayedConn) Read(p []byte) (int, error) {
	time.Sleep(time.Until(c.from))
	return c.Conn.Read(p)
}

// silence makes addresses neither respond nor refuse, like those of hosts that are powered off.
func silence(t *testing.T, addresses ...string) (end func()) {
	var ports []net.Listener
	for _, address := range addresses {
		ports = append(ports, listenAt(t, address))
	}
	return func() {
		for _, port := range ports {
			require.NoError(t, port.Close())
		}
	}
}

// withDelays runs a scenario with delays just above the timeout of a call, and just below that of a probe.
func withDelays(t *testing.T, scenario func(*testing.T, time.Duration)) {
	t.Parallel()
	for _, delay := range []time.Duration{1100 * time.Millisecond, 4900 * time.Millisecond} {
		t.Run(fmt.Sprint(delay), func(t *testing.T) { simulate(t, func(t *testing.T) { scenario(t, delay) }) })
	}
}

func TestASlowFirstStartDoesNotReplaceAMajority(t *testing.T) {
	withDelays(t, func(t *testing.T, delay time.Duration) {
		v, addresses := withWrite(t)
		v.close("a", "b", "c")
		require.NoError(t, v.recoverFrom("c", addresses, false))
		v.reopen(addresses, "a", "b")
		v.put("a", "meanwhile")
		networkOf(t).DelayConnections(delay)
		v.reopen(addresses, "c")
		v.awaitNotReady("c", "has a leader again")
		networkOf(t).DelayConnections(0)
		time.Sleep(10 * time.Second)
		assert.True(t, v.hasObject("a", "meanwhile") && v.hasObject("b", "meanwhile"))
	})
}

// a does not know the new address of c, and the probes of b's address time out.
func TestARecoveredNodeYieldsToAClusterThatReachesItSlowly(t *testing.T) {
	withDelays(t, func(t *testing.T, delay time.Duration) {
		v, addresses := withWrite(t)
		v.close("a", "b", "c")
		require.NoError(t, v.recoverFrom("c", addresses, false))
		require.NoError(t, v.recoverFrom("a", addresses, false))
		moved := v.openElsewhere("c")
		silence(t, addresses["b"])
		time.Sleep(3 * time.Second)
		networkOf(t).DelayConnections(delay)
		v.reopen(addresses, "a")
		v.awaitNotReady("a", "c at "+moved)
	})
}

func TestTheFirstNodeWithoutItsVolumeWaitsForASlowCall(t *testing.T) {
	withDelays(t, func(t *testing.T, delay time.Duration) {
		v := newTLSCluster(t, "a", "b", "c")
		initial := v.bootstrapSingleNode()
		v.grow(initial)
		v.close("a")
		require.NoError(t, os.RemoveAll(v.dirs["a"]))
		networkOf(t).DelayConnections(delay)
		time.Sleep(3 * time.Second) // the members now miss it
		v.reopen(initial, "a")
		v.awaitNotReady("a", "the data directory is empty")
	})
}

func TestACloneAtANewAddressFindsABusyOriginal(t *testing.T) {
	withDelays(t, func(t *testing.T, delay time.Duration) {
		_, clones, addresses := cloned(t)
		networkOf(t).DelayConnections(delay)
		clones.open("c", listenAt(t, "127.0.0.1:0"), addresses)
		clones.awaitNotReady("c", "is a copy of a node that was running at "+addresses["c"])
	})
}

func TestACloneWithAnUnchangedAddressDoesNotTakeThePlaceOfABusyOriginal(t *testing.T) {
	withDelays(t, func(t *testing.T, delay time.Duration) {
		v, clones, addresses := cloned(t)
		var original busyHost
		v.close("c")
		v.open("c", original.listenAt(t, addresses["c"]), addresses)
		v.awaitReady("c")
		original.slowDown(delay)
		clones.open("c", listenAt(t, "127.0.0.1:0"), addresses, func(c *cluster.Config) { c.Advertise = addresses["c"] })
		clones.awaitNotReady("c", "the member is the one at "+addresses["c"])
		assert.True(t, v.hasObject("c", "production"))
	})
}

// The members' probes of the former address outlast the handshakes that caused them.
func TestAMemberThatHasMovedIsAcceptedAlthoughItsFormerAddressIsSilent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v, addresses := withWrite(t)
		v.close("c")
		silence(t, addresses["c"])
		v.open("c", listenAt(t, "127.0.0.1:0"), addresses)
		assert.True(t, v.hasObject("c", "held"))
	})
}

func TestAMemberThatCannotBeCalledIsAcceptedAsACandidate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v, addresses := withWrite(t)
		v.close("b")
		v.put("c", "newer")
		v.close("a", "c")
		silence(t, addresses["c"])
		v.reopen(addresses, "b")
		v.open("c", listenAt(t, "127.0.0.1:0"), addresses, func(c *cluster.Config) { c.Advertise = addresses["c"] })
		assert.True(t, v.hasObject("c", "newer"))
	})
}

func TestAnInterruptedProbeOfTheOriginalDecidesNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		_, clones, addresses := cloned(t)
		networkOf(t).DelayConnections(3 * time.Second)
		node := clones.recovery("c", addresses).Node
		node.Port = listenAt(t, "127.0.0.1:0")
		node.Advertise, node.Exit = node.Port.Addr().String(), func(err error) { t.Error(err) }
		ctx, interrupt := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, interrupt)
		_, err := cluster.OpenDirectory(ctx, node)
		require.ErrorIs(t, err, context.Canceled)

		clones.open("c", listenAt(t, node.Advertise), addresses)
		clones.awaitNotReady("c", "is a copy of a node that was running at "+addresses["c"])
	})
}

func TestARecoveredNodeThatIsStoppedDuringItsProbesHasNotBegun(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v, addresses := withWrite(t)
		v.close("a", "b", "c")
		require.NoError(t, v.recoverFrom("c", addresses, false))
		powerOn := silence(t, addresses["a"], addresses["b"])
		v.reopen(addresses, "c")
		time.Sleep(8 * time.Second) // it has listened, and now probes
		assert.ErrorContains(t, v.nodes["c"].Ready(), "waiting 25s before serving")
		v.close("c")

		powerOn()
		v.reopen(addresses, "a", "b")
		v.put("a", "meanwhile")
		v.reopen(addresses, "c")
		v.awaitNotReady("c", "has a leader again")
	})
}

// The flags of a and b still list the address that c had before it moved.
func TestASilentFormerAddressDoesNotKeepAReplacedClusterServing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		v, addresses := withWrite(t)
		v.close("c")
		ports, moved := v.ports("c")
		v.open("c", ports["c"], addresses)
		time.Sleep(5 * time.Second) // a and b store the new address
		v.close("a", "b", "c")
		silence(t, addresses["c"])
		require.NoError(t, v.recoverFrom("c", addresses, false))
		v.reopen(moved, "c")
		v.put("c", "recovered")

		v.reopen(addresses, "a", "b")
		time.Sleep(cluster.TimingOf(0).Call + 100*time.Millisecond)
		assert.ErrorContains(t, v.nodes["a"].Ready(), "was replaced")
		assert.ErrorContains(t, v.nodes["b"].Ready(), "was replaced")
	})
}
