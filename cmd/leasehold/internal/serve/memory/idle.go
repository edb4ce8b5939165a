package memory

import (
	"net"
	"net/http"
	"time"
)

// closeIdle replaces the server's IdleTimeout and sets its ConnState. When an HTTP/2 connection with an open stream ends, net/http (Go 1.26)
// restarts the idle timer after stopping it. That timer keeps about 25 kB of each closed connection, beyond any limit on connections.
//
// The replacement cannot send GOAWAY, so it waits a little longer: clients with the same timeout then close first.
func (c *Clients) closeIdle(server *http.Server) {
	timeout := server.IdleTimeout + server.IdleTimeout/9
	if timeout <= 0 {
		return
	}
	server.IdleTimeout = -1
	server.ConnState = func(accepted net.Conn, state http.ConnState) { // called by one goroutine at a time for a connection
		value, open := c.open.Load(accepted.RemoteAddr())
		if !open {
			return
		}
		conn := value.(*connection)
		switch timer := conn.idle.Load(); {
		case state != http.StateIdle:
			conn.stopIdle()
		case timer == nil:
			conn.idle.Store(time.AfterFunc(timeout, func() { _ = accepted.Close() }))
		default:
			timer.Reset(timeout)
		}
	}
}

func (c *connection) stopIdle() {
	if timer := c.idle.Load(); timer != nil {
		timer.Stop()
	}
}
