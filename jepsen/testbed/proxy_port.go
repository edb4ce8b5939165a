package testbed

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// proxyPort is the port of the harness at which one endpoint reaches a node. It passes connections on to the node's own port. While the
// node has no process, the port is shut, and connections are refused as on a real machine.
type proxyPort struct {
	links   *links
	way     direction // from the endpoint that dials to the node
	address string
	to      string // the node's own address
	conns   atomic.Int32
	served  sync.WaitGroup

	mu       sync.Mutex // guards what follows
	listener net.Listener
	ctx      context.Context // of all connections since the last reset
	cancel   context.CancelFunc
}

// maxConns bounds the connections through one proxyPort, including those that wait for a link to heal.
const maxConns = 4096

// dialTimeout bounds how long a node's own port may take to accept.
const dialTimeout = 10 * time.Second

func newProxyPort(l *links, way direction, address, to string) *proxyPort {
	ctx, cancel := context.WithCancel(context.Background())
	return &proxyPort{links: l, way: way, address: address, to: to, ctx: ctx, cancel: cancel}
}

func (p *proxyPort) open() error {
	listener, err := net.Listen("tcp4", p.address)
	if err != nil {
		return err
	}
	p.mu.Lock()
	p.listener = listener
	p.mu.Unlock()
	p.served.Go(func() { p.accept(listener) })
	return nil
}

// shut refuses further connections. The existing ones notice by themselves that the node has ended.
func (p *proxyPort) shut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.listener != nil {
		// A child process shares the socket between fork and exec, so Close alone can leave it listening.
		if raw, err := p.listener.(*net.TCPListener).SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RD) })
		}
		p.listener.Close()
		p.listener = nil
	}
}

func (p *proxyPort) accept(listener net.Listener) {
	for {
		near, err := listener.Accept()
		if err != nil {
			return
		}
		p.served.Go(func() { p.serve(near) })
	}
}

// serve carries one connection. It resets the connection if there are too many, or if the link says so.
func (p *proxyPort) serve(near net.Conn) {
	p.mu.Lock()
	ctx, cancel := context.WithCancel(p.ctx) // before the conditions are read, so that no reset is missed
	p.mu.Unlock()
	defer cancel()
	defer p.conns.Add(-1)
	forward, _ := p.links.at(p.way)
	back, _ := p.links.at(p.way.back())
	if p.conns.Add(1) > maxConns || forward.Reset || back.Reset {
		cancel()
	}
	conn := proxyConn{links: p.links, ctx: ctx, reset: cancel}
	conn.run(p.way, near, p.to)
}

// reset breaks every connection.
func (p *proxyPort) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cancel()
	p.ctx, p.cancel = context.WithCancel(context.Background())
}

// close breaks all connections. It must be the last call.
func (p *proxyPort) close() {
	p.shut()
	p.cancel()
	p.served.Wait()
}
