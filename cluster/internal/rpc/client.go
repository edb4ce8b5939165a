package rpc

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

// Client holds this node's connections to its peers: one to each, opened when first needed, with many calls in flight.
type Client struct {
	ctx    context.Context // ends when the node stops
	caller Caller
	young  time.Duration
	recent time.Duration

	mu     sync.Mutex // guards what follows
	peers  map[string]*link
	closed bool
	tasks  sync.WaitGroup
}

// Caller is the node for which a Client calls.
type Caller interface {
	// Dial opens a connection to a peer.
	Dial(ctx context.Context, peer string) (net.Conn, error)
	// Hello returns the first frame that a peer gets.
	Hello(peer string) []byte
	// Greeted examines the peer's hello. After an error the connection is closed.
	Greeted(peer string, hello []byte) error
}

// link is one connection, from its dialing to its end, and the calls that wait for an answer on it.
type link struct {
	peer   string
	dialed time.Time
	wire   *wire

	mu    sync.Mutex // guards what follows
	calls map[uint64]func([]byte, error)
	last  uint64
	over  bool
	heard time.Time // of the last response
}

// NewClient returns a client whose connections end with ctx. Hung spares a connection for the time young after its dialing began, and
// for the time recent after each response.
func NewClient(ctx context.Context, caller Caller, young, recent time.Duration) *Client {
	return &Client{ctx: ctx, caller: caller, young: young, recent: recent, peers: make(map[string]*link)}
}

// Call sends a question to a peer. done is called once with the payload of the reply, or with an error that wraps
// ErrNotApplied when the question surely never left this node or was rejected, and ErrUncertain otherwise. It must not
// block.
func (c *Client) Call(peer string, kind byte, done func([]byte, error), payload ...[]byte) {
	k, err := c.to(peer)
	if err != nil {
		done(nil, fmt.Errorf("%w: %w", ErrNotApplied, err))
		return
	}
	k.mu.Lock()
	if k.over {
		k.mu.Unlock()
		done(nil, fmt.Errorf("%w: %w", ErrNotApplied, errCut))
		return
	}
	k.last++
	call := k.last
	k.calls[call] = done
	err = k.wire.send(call, kind, payload...)
	if err != nil {
		delete(k.calls, call)
	}
	k.mu.Unlock()
	if err != nil {
		done(nil, fmt.Errorf("%w: %w", ErrNotApplied, err))
	}
}

// Ask is Call, but waits for the reply. If the peer has not answered by the deadline of ctx, Ask calls Hung.
func (c *Client) Ask(ctx context.Context, peer string, kind byte, payload ...[]byte) ([]byte, error) {
	type answer struct {
		payload []byte
		err     error
	}
	answered := make(chan answer, 1)
	c.Call(peer, kind, func(payload []byte, err error) { answered <- answer{payload, err} }, payload...)
	select {
	case a := <-answered:
		return a.payload, a.err
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			c.Hung(peer)
		}
		return nil, fmt.Errorf("%s did not respond: %w", peer, ctx.Err())
	}
}

// to returns the link to a peer. If there is none, it starts to open one.
func (c *Client) to(peer string) (*link, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, ErrClosed
	}
	k := c.peers[peer]
	if k == nil {
		k = &link{peer: peer, dialed: time.Now(), wire: newWire(), calls: make(map[uint64]func([]byte, error))}
		c.peers[peer] = k
		c.tasks.Go(func() { c.run(k) })
	}
	return k, nil
}

// run opens the connection, serves it until it ends, and fails the calls that are left.
func (c *Client) run(k *link) {
	err := c.serve(k)
	c.mu.Lock()
	if c.peers[k.peer] == k {
		delete(c.peers, k.peer)
	}
	c.mu.Unlock()
	k.wire.close()
	left := k.wire.left()

	k.mu.Lock()
	k.over = true
	calls := k.calls
	k.calls = nil
	k.mu.Unlock()
	for call, done := range calls {
		if call > left {
			done(nil, fmt.Errorf("call %s: %w: %w", k.peer, ErrNotApplied, err))
		} else {
			done(nil, fmt.Errorf("call %s: %w: %w", k.peer, ErrUncertain, err))
		}
	}
}

func (c *Client) serve(k *link) error {
	ctx, cancel := context.WithTimeout(c.ctx, helloTimeout)
	defer cancel()
	conn, err := c.caller.Dial(ctx, k.peer)
	if err != nil {
		return err
	}
	// Until the wire has the connection, this closes it when the node stops.
	unhook := context.AfterFunc(c.ctx, func() { _ = conn.Close() })
	defer unhook()
	defer func() { _ = conn.Close() }()
	reader := bufio.NewReaderSize(conn, 64<<10)
	if err := c.greet(conn, reader, k.peer); err != nil {
		return err
	}
	c.tasks.Go(func() {
		_ = k.wire.run(conn)
		_ = conn.Close()
	})
	for {
		f, err := readFrame(reader)
		if err != nil {
			return fmt.Errorf("%w: %w", errCut, err)
		}
		k.mu.Lock()
		done := k.calls[f.call]
		delete(k.calls, f.call)
		k.heard = time.Now()
		k.mu.Unlock()
		if done == nil {
			continue
		}
		switch f.kind {
		case kindReply:
			done(f.payload, nil)
		case kindNotApplied:
			done(nil, fmt.Errorf("%s: %w: %s", k.peer, ErrNotApplied, f.payload))
		default:
			done(nil, fmt.Errorf("%s: %w: %s", k.peer, ErrUncertain, f.payload))
		}
	}
}

// greet exchanges hellos on a connection that this node opened.
func (c *Client) greet(conn net.Conn, reader *bufio.Reader, peer string) error {
	_ = conn.SetDeadline(time.Now().Add(helloTimeout))
	if err := WriteHello(conn, c.caller.Hello(peer)); err != nil {
		return err
	}
	hello, err := ReadHello(reader)
	if err != nil {
		return err
	}
	if err := c.caller.Greeted(peer, hello); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}

// Hung closes the connection to a peer that does not answer, so that the next call opens another. It spares a connection that is young or
// still delivers responses: on a slow path another one would be no faster, and takes three round trips to open. It reports whether a late
// response may still come. A young connection says nothing about that, because the call may be waiting on its predecessor.
func (c *Client) Hung(peer string) (alive bool) {
	c.mu.Lock()
	k := c.peers[peer]
	if k == nil || time.Since(k.dialed) < c.young {
		c.mu.Unlock()
		return false
	}
	if k.silence() < c.recent {
		c.mu.Unlock()
		return true
	}
	delete(c.peers, peer)
	c.mu.Unlock()
	k.wire.close()
	return false
}

func (k *link) silence() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	return time.Since(k.heard)
}

// Close ends all connections and waits for them. Calls in flight fail.
func (c *Client) Close() {
	c.mu.Lock()
	c.closed = true
	for _, k := range c.peers {
		k.wire.close()
	}
	c.mu.Unlock()
	c.tasks.Wait()
}
