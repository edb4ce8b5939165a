package testbed

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// wire is a connection through a proxyPort, with both ends.
type wire struct {
	links     *links
	proxyPort *proxyPort
	near, far net.Conn
}

var there, back = direction{"a", "b"}, direction{"b", "a"}

func layWire(t *testing.T) *wire {
	t.Helper()
	server, err := net.Listen("tcp4", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { server.Close() })
	p, err := reservePort()
	require.NoError(t, err)
	t.Cleanup(p.release)
	w := &wire{links: newLinks()}
	w.proxyPort = newProxyPort(w.links, there, p.address, server.Addr().String())
	require.NoError(t, w.proxyPort.open())
	t.Cleanup(w.proxyPort.close)
	w.near, err = net.Dial("tcp4", p.address)
	require.NoError(t, err)
	t.Cleanup(func() { w.near.Close() })
	w.far, err = server.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { w.far.Close() })
	return w
}

func say(t *testing.T, conn net.Conn, words string) {
	t.Helper()
	_, err := io.WriteString(conn, words)
	require.NoError(t, err)
}

func hear(t *testing.T, conn net.Conn, words string) {
	t.Helper()
	heard := make([]byte, len(words))
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(time.Minute)))
	_, err := io.ReadFull(conn, heard)
	require.NoError(t, err)
	assert.Equal(t, words, string(heard))
}

// hearNothing asserts that nothing arrives for a little while.
func hearNothing(t *testing.T, conn net.Conn) {
	t.Helper()
	require.NoError(t, conn.SetReadDeadline(time.Now().Add(100*time.Millisecond)))
	n, err := conn.Read(make([]byte, 1))
	assert.Zero(t, n)
	var timeout net.Error
	require.ErrorAs(t, err, &timeout)
	assert.True(t, timeout.Timeout(), err)
}

func TestDroppedDirectionDeliversAfterHealing(t *testing.T) {
	w := layWire(t)
	say(t, w.near, "a")
	hear(t, w.far, "a")
	w.links.set(back, nemesis.Condition{Drop: true})
	say(t, w.far, "b")
	say(t, w.near, "c")
	hear(t, w.far, "c") // the other direction still delivers
	require.NoError(t, w.far.Close())
	hearNothing(t, w.near) // neither the data nor the end of the stream arrives
	w.links.set(back, nemesis.Condition{})
	hear(t, w.near, "b")
	_, err := w.near.Read(make([]byte, 1))
	assert.ErrorIs(t, err, io.EOF)
}

func TestDelayKeepsTheOrderOfAStream(t *testing.T) {
	w := layWire(t)
	w.links.set(there, nemesis.Condition{Delay: 20 * time.Millisecond, Jitter: 20 * time.Millisecond})
	for range 50 {
		say(t, w.near, "0123456789")
	}
	for range 50 {
		hear(t, w.far, "0123456789")
	}
}

func TestDelayHoldsBack(t *testing.T) {
	w := layWire(t)
	w.links.set(there, nemesis.Condition{Delay: time.Hour})
	say(t, w.near, "a")
	hearNothing(t, w.far)
}

func TestProxyPortThatIsShutRefusesAndStaysReserved(t *testing.T) {
	server, err := net.Listen("tcp4", "127.0.0.1:0")
	require.NoError(t, err)
	defer server.Close()
	p, err := reservePort()
	require.NoError(t, err)
	t.Cleanup(p.release)
	d := newProxyPort(newLinks(), there, p.address, server.Addr().String())
	defer d.close()
	for range 2 {
		_, err = net.Dial("tcp4", p.address)
		require.ErrorContains(t, err, "refused")
		require.NoError(t, d.open())
		conn, err := net.Dial("tcp4", p.address)
		require.NoError(t, err)
		conn.Close()
		d.shut()
	}
}

func TestProxyPortShutsAndReopensWhileItsSocketHasAnotherDescriptor(t *testing.T) {
	p := layWire(t).proxyPort
	inherited, err := p.listener.(*net.TCPListener).File() // as in a child process between fork and exec
	require.NoError(t, err)
	defer inherited.Close()
	p.shut()
	_, err = net.Dial("tcp4", p.address)
	assert.ErrorContains(t, err, "refused")
	assert.NoError(t, p.open())
}

func TestResetBreaksWhatThereIsAndWhatComes(t *testing.T) {
	w := layWire(t)
	say(t, w.near, "a")
	hear(t, w.far, "a")
	w.links.set(back, nemesis.Condition{Reset: true})
	w.proxyPort.reset()
	for _, end := range []net.Conn{w.near, w.far} {
		_, err := end.Read(make([]byte, 1))
		assert.ErrorContains(t, err, "reset")
	}
	late, err := net.Dial("tcp4", w.proxyPort.address)
	if err == nil { // the reset may already break the dial
		defer late.Close()
		_, err = late.Read(make([]byte, 1))
	}
	assert.ErrorContains(t, err, "reset")
}
