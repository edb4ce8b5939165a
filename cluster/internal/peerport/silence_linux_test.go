package peerport

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// testLimit is used in place of unansweredLimit.
const testLimit = time.Second

// connected returns both ends of a TCP connection.
func connected(t *testing.T) (here, there *net.TCPConn) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	dialled, err := net.Dial("tcp", listener.Addr().String())
	require.NoError(t, err)
	accepted, err := listener.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = dialled.Close(), accepted.Close() })
	return dialled.(*net.TCPConn), accepted.(*net.TCPConn)
}

// die makes a kernel ignore all that comes in on a connection, as if its machine had lost power.
func die(t *testing.T, conn *net.TCPConn) {
	raw, err := conn.SyscallConn()
	require.NoError(t, err)
	// Packets arrive with the default TTL of 64. Unlike a socket filter, this option needs no privileges.
	require.NoError(t, raw.Control(func(fd uintptr) {
		assert.NoError(t, unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_MINTTL, 255))
	}))
}

// stuff writes until the other end takes no more, and then keeps writing. It returns a channel that is closed when a
// write has failed.
func stuff(t *testing.T, conn *net.TCPConn) (failed chan struct{}) {
	failed = make(chan struct{})
	stuck := make(chan struct{})
	go func() {
		defer close(failed)
		block := make([]byte, 1<<20)
		require.NoError(t, conn.SetWriteDeadline(time.Now().Add(testLimit/4)))
		for {
			if _, err := conn.Write(block); err != nil {
				break
			}
		}
		require.NoError(t, conn.SetWriteDeadline(time.Time{}))
		close(stuck)
		for {
			if _, err := conn.Write(block); err != nil {
				return
			}
		}
	}()
	<-stuck
	return failed
}

func watched(t *testing.T, conn *net.TCPConn) (closed chan time.Time) {
	closed = make(chan time.Time, 1)
	over := make(chan struct{})
	go func() {
		defer close(over)
		closeSilent(t.Context(), conn, testLimit, func() { closed <- time.Now() })
	}()
	t.Cleanup(func() { <-over })
	return closed
}

func TestAPeerThatReadsNothingKeepsItsConnection(t *testing.T) {
	here, there := connected(t)
	closed, failed := watched(t, here), stuff(t, here)
	select {
	case <-closed:
		t.Fatal("the peer's kernel answers")
	case <-failed:
		t.Fatal("the connection ended")
	case <-time.After(6 * testLimit):
	}
	for range 64 { // the peer reads again
		_, err := there.Read(make([]byte, 1<<20))
		require.NoError(t, err)
	}
	die(t, there)
	select {
	case <-failed:
	case <-time.After(10 * testLimit):
		t.Fatal("a write hangs on a peer that is gone")
	}
}

func TestAPeerThatIsGoneEndsItsConnection(t *testing.T) {
	for name, prepare := range map[string]func(*testing.T, *net.TCPConn) chan struct{}{
		"with data under way":          func(*testing.T, *net.TCPConn) chan struct{} { return nil },
		"after it had stopped reading": stuff,
	} {
		t.Run(name, func(t *testing.T) {
			here, there := connected(t)
			failed := prepare(t, here)
			closed := watched(t, here)
			died := time.Now()
			die(t, there)
			if failed == nil {
				_, err := here.Write([]byte("unheard"))
				require.NoError(t, err)
			}
			select {
			case at := <-closed:
				assert.GreaterOrEqual(t, at.Sub(died), testLimit*8/10)
			case <-time.After(10 * testLimit):
				t.Fatal("not noticed")
			}
			_, err := here.Write([]byte("no more"))
			require.ErrorIs(t, err, net.ErrClosed)
		})
	}
}
