package peerport

import (
	"net"
	"time"

	"github.com/leasehold/leasehold/cluster/tick"
)

// unansweredLimit is how long the peer's kernel may leave data or probes of this node unanswered. The kernel's own
// limit is many minutes.
const unansweredLimit = 5 * time.Second

// keepAlive turns on TCP keepalive, which ends an idle connection to a dead peer.
func keepAlive(conn net.Conn) error {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return nil
	}
	return tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: 3 * time.Second, Interval: time.Second, Count: 3})
}

// watch starts a goroutine that closes a connection after unansweredLimit, even while a write to it blocks. It has an
// effect on Linux only.
func (p *Port) watch(conn net.Conn) {
	p.ending.Lock()
	defer p.ending.Unlock()
	if p.ctx.Err() != nil {
		return
	}
	p.running.Go(func() {
		select { // all connections are checked at whole seconds, with one wake-up
		case <-p.ctx.Done():
			return
		case <-tick.Next(time.Second):
		}
		closeSilent(p.ctx, conn, unansweredLimit, func() {
			p.config.Logger.Warn("closing a connection: the remote host does not respond", "address", conn.RemoteAddr(), "for", unansweredLimit)
		})
	})
}
