package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/reconnect"
)

// dialEvery is the average pause between the dials of connections that have waited for a ready node.
const dialEvery = time.Millisecond / 2

// Proxy is a balancer.
type Proxy struct {
	config   Config
	backends *backends
	checker  *checker
	clients  *clients
	failed   atomic.Int64 // client connections for which no node was ready
	unserved atomic.Int64 // client connections that wait for a ready node
}

// New returns a balancer. It does nothing before Run.
func New(config Config) (*Proxy, error) {
	if err := config.validate(); err != nil {
		return nil, err
	}
	return newProxy(config.withDefaults()), nil
}

func newProxy(config Config) *Proxy {
	s := newBackends(config)
	return &Proxy{config: config, backends: s, checker: &checker{backends: s, stops: map[*backend]func(){}}, clients: newClients(config)}
}

// Run balances the connections that listener accepts, until ctx ends. Then it cuts the open connections and returns nil.
func (p *Proxy) Run(ctx context.Context, listener net.Listener) error {
	ctx, stop := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	defer tasks.Wait()
	defer stop()
	tasks.Go(func() { p.backends.log.run(ctx) })
	tasks.Go(func() { p.checker.run(ctx) })
	tasks.Go(func() {
		<-ctx.Done()
		listener.Close()
	})
	waiting := make(chan struct{}, maxWaiting)
	for {
		conn, err := listener.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			if temporary(err) {
				p.config.Logger.Warn("failed to accept a connection", "error", err)
				pause(ctx, 50*time.Millisecond)
				continue
			}
			return fmt.Errorf("failed to accept a connection: %w", err)
		}
		open, cut := context.WithCancel(ctx)
		context.AfterFunc(open, func() { conn.Close() })
		c := newClient(conn, cut)
		admitted := p.clients.tryAdmit(c)
		if !admitted {
			select {
			case waiting <- struct{}{}:
			default:
				cut()
				continue
			}
		}
		first := p.backends.duplicates.pair(open, c)
		tasks.Go(func() {
			defer p.clients.remove(c)
			defer cut()
			if !admitted {
				admitted = p.clients.await(open, c)
				if <-waiting; !admitted {
					return
				}
			}
			if first == nil || !first.succeeds(open) {
				p.carry(open, c)
			}
		})
	}
}

// carry connects one client to a node, and moves bytes until either side or ctx ends.
func (p *Proxy) carry(ctx context.Context, c *client) {
	defer p.checker.use()()
	b, node := p.connect(ctx, c)
	if node == nil {
		if ctx.Err() == nil {
			p.failed.Add(1)
		}
		return
	}
	defer b.release(c)
	p.backends.relay(ctx, b, c, node)
}

// relay moves bytes between a client and its node. If the node fails, in either direction, the client learns that when its turn comes.
func (s *backends) relay(ctx context.Context, b *backend, c *client, node net.Conn) {
	context.AfterFunc(ctx, func() { node.Close() })
	h := &handshake{backends: s, backend: b, client: c}
	defer h.end()
	ended := b.timeLife(c)
	defer ended()
	var clientErr error
	fromClient := observed{c, func(size int, err error) {
		if clientErr = err; err != nil {
			ended()
		}
		h.fromClient(size)
	}}
	fromNode := observed{node, func(size int, err error) {
		if size > 0 {
			if c.answered.Swap(int64(time.Since(c.accepted))) == 0 { // so a TCP health check is not logged
				s.log.add(forwarded{c.source, b.forward, c.RemoteAddr(), node.LocalAddr()})
			}
			h.fromNode(size)
		}
		if err != nil && ctx.Err() == nil {
			ended() // before the client can retry
			s.awaitTurn(ctx, b, c)
		}
	}}
	var upstream sync.WaitGroup
	upstream.Go(func() {
		pipe(node, fromClient, func() {
			if clientErr == nil && ctx.Err() == nil { // so the write has failed
				upstream.Go(func() { // a further request can bring the turn forward
					_, _ = io.Copy(io.Discard, fromClient)
					c.cut()
				})
				s.awaitTurn(ctx, b, c)
			}
			c.cut()
		})
	})
	pipe(c.Conn, fromNode, c.cut)
	upstream.Wait()
}

// observed is a reader that reports the result of each Read before it returns.
type observed struct {
	io.Reader
	report func(size int, err error)
}

func (o observed) Read(buffer []byte) (int, error) {
	size, err := o.Reader.Read(buffer)
	o.report(size, err)
	return size, err
}

// connect returns a connection to a ready node, whose backend holds the client. It tries for Patience, and during an election
// twice more: a client that is turned away only comes back.
func (p *Proxy) connect(ctx context.Context, c *client) (*backend, net.Conn) {
	for round := 1; ; round++ {
		b, node := p.tryBackends(ctx, c)
		if node != nil || round == 3 || !slices.ContainsFunc(p.backends.all(), func(b *backend) bool { return b.is(electing) }) {
			return b, node
		}
	}
}

// tryBackends tries one ready node after the other and waits for one if there is none, for at most Patience. That limit does not apply to
// a dial, whose timeout would count against a healthy node.
func (p *Proxy) tryBackends(ctx context.Context, c *client) (*backend, net.Conn) {
	patient, cancel := context.WithTimeout(ctx, p.config.Patience)
	defer cancel()
	for {
		b, changed := p.backends.pick(c.source)
		if b == nil {
			if !p.await(ctx, patient, changed, nil) {
				return nil, nil
			}
			continue
		}
		if wait := p.backends.waitForBetter(patient, b); wait > 0 {
			if !p.await(ctx, patient, changed, time.After(wait)) {
				return nil, nil
			}
			continue
		}
		node, err := b.dialer.DialContext(ctx, "tcp", b.forward)
		switch {
		case err == nil && b.hold(c):
			return b, node
		case err == nil:
			node.Close()
		case ctx.Err() != nil:
			return nil, nil
		default:
			_, why := b.explainDial(err)
			p.backends.report(b, closed, why) // one lost packet must not cut the node's other clients: the next check decides
		}
		if patient.Err() != nil {
			return nil, nil
		}
	}
}

// await waits until a node has become ready or limit fires, and returns false if patient ends first. A crowd then continues gradually:
// thousands of dials at once would time out, and would all go to the first node.
func (p *Proxy) await(ctx, patient context.Context, changed <-chan struct{}, limit <-chan time.Time) bool {
	p.unserved.Add(1)
	defer p.unserved.Add(-1)
	select {
	case <-changed:
	case <-limit:
	case <-patient.Done():
		return false
	}
	if crowd := p.unserved.Load(); crowd > reconnect.AtOnce {
		pause(ctx, rand.N(time.Duration(crowd)*dialEvery))
	}
	return ctx.Err() == nil
}

// temporary reports whether Accept may work again later, as when the process is out of file descriptors.
func temporary(err error) bool {
	var netError net.Error
	return errors.As(err, &netError) && !errors.Is(err, net.ErrClosed)
}

func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
