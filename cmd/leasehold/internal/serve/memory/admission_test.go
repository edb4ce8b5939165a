package memory

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// port is a listener with room for 70 admitted connections and 10 others.
type port struct {
	net.Listener
	Clients
	t        *testing.T
	observed net.Listener
}

type remoteConn struct {
	net.Conn
	remote net.Addr
}

func (c remoteConn) RemoteAddr() net.Addr { return c.remote }
func (c remoteConn) Close() error         { return nil }

func (p *port) Accept() (net.Conn, error) { return remoteConn{remote: new(net.TCPAddr)}, nil }

func newPort(t *testing.T) *port {
	p := &port{t: t}
	p.SetLimit(1<<30, 80)
	p.observed = p.Clients.Listener(p, 1<<30, nil)
	return p
}

func (p *port) connect() *connection {
	conn, err := p.observed.Accept()
	require.NoError(p.t, err)
	return conn.(*connection)
}

func (p *port) request(conn *connection, user string) (admitted bool) {
	p.touch(conn)
	return p.Admit(new(http.Request).WithContext(context.WithValue(p.t.Context(), connectionKey{}, conn)), user)
}

// fill admits connections up to the limit.
func (p *port) fill(user func(i int) string) (admitted []*connection) {
	for i := range p.Max {
		admitted = append(admitted, p.connect())
		require.True(p.t, p.request(admitted[i], user(i)))
	}
	return admitted
}

func closed(conns ...*connection) (n int) {
	for _, conn := range conns {
		select {
		case <-conn.Closed():
			n++
		default:
		}
	}
	return n
}

func TestTheLimitOnConnectionsFollowsMemoryAndFiles(t *testing.T) {
	var a admission
	a.SetLimit(512<<20, 1<<20)
	assert.Equal(t, []int{2048, 5461}, []int{a.assured, a.Max})
	a.SetLimit(64<<30, 8000)
	assert.Equal(t, 7000, a.Max)
	assert.Equal(t, 1000, a.reserve)
}

func TestEstablishedHostsKeepTheirConnectionsAtTheLimit(t *testing.T) {
	p := newPort(t)
	hosts := p.fill(func(i int) string { return fmt.Sprint("host-", i) })
	late := p.connect()
	assert.False(t, p.request(late, "late host"))
	assert.Zero(t, closed(append(hosts, late)...), "the late host gets its response")
	assert.True(t, p.request(hosts[0], "host-0"))

	require.NoError(t, hosts[0].Close())
	assert.True(t, p.request(late, "late host"))
	assert.Equal(t, p.Max, p.Count())
}

func TestAFullHeapLowersTheLimitToWhatIsAssured(t *testing.T) {
	p := newPort(t)
	p.assured, p.heapFull = 30, func() bool { return true }
	for p.request(p.connect(), fmt.Sprint("host-", p.Count())) {
	}
	assert.Equal(t, 30, p.Count())
	p.heapFull = func() bool { return false }
	assert.True(t, p.request(p.connect(), "late host"))
}

func TestOneUserCannotLockOthersOut(t *testing.T) {
	p := newPort(t)
	leaked := p.fill(func(int) string { return "greedy" })
	assert.False(t, p.request(p.connect(), "greedy"))
	p.request(leaked[0], "greedy")
	assert.True(t, p.request(p.connect(), "operator"))
	assert.Equal(t, 1, closed(leaked...))
	assert.Equal(t, 1, closed(leaked[1]), "it has been idle longest")

	for p.request(p.connect(), "also greedy") {
	}
	assert.InDelta(t, p.Max/2, closed(leaked...), 1)
}

func TestConnectionsWithoutCredentialsReplaceOnlyEachOther(t *testing.T) {
	p := newPort(t)
	hosts := p.fill(func(int) string { return "hosts" })
	healthCheck := p.connect()
	var silent []*connection
	for range 100 {
		silent = append(silent, p.connect())
		p.touch(healthCheck)
	}
	assert.Zero(t, closed(append(hosts, healthCheck)...))
	assert.Equal(t, 91, closed(silent...))
	assert.True(t, p.request(p.connect(), "operator"))
}

func TestANodeReportsItsLimitWhileItIsFullAndSoonAfterAClientMetIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPort(t)
		for range 200 {
			p.connect()
		}
		assert.Zero(t, p.AtLimit(), "connections without credentials do not count")

		admitted := p.fill(func(i int) string { return []string{"few", "many", "many"}[i%3] })
		assert.Equal(t, Usage{Open: 70, Max: 70, User: "many", UserOpen: 46}, p.AtLimit())
		require.False(t, p.request(p.connect(), "many"))
		require.NoError(t, admitted[0].Close())
		time.Sleep(fullKept - time.Second)
		assert.Equal(t, 69, p.AtLimit().Open)
		time.Sleep(time.Second)
		assert.Zero(t, p.AtLimit())
	})
}
