package proxy

import (
	"cmp"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/cluster"
)

const (
	// sample is how many connections a full balancer compares to find one to close, so that its work does not grow with its limit.
	sample = 256
	// maxWaiting bounds the connections that wait for room. Further ones are closed: in the backlog they would keep other addresses out.
	maxWaiting = 32
	// oneRequest is the time within which a client's bytes count as one request.
	oneRequest = time.Second
	// fullReminder is the least time between two log lines about a full balancer.
	fullReminder = time.Minute
)

// client is one accepted connection.
type client struct {
	net.Conn
	source   string // its address without the port
	cut      func() // ends the connection, and does not block
	accepted time.Time

	// Written by Read.
	spoke   atomic.Int64  // nanoseconds from accepted to the last bytes from the client
	began   time.Duration // from accepted to its last request
	pause   atomic.Int64  // nanoseconds between its last two requests, roughly
	regular atomic.Bool   // the pause before that was about as long

	// Written by carry.
	answered    atomic.Int64 // nanoseconds from accepted to the last bytes from the node
	established atomic.Bool  // the client has completed its TLS handshake
}

func newClient(conn net.Conn, cut func()) *client {
	source, _, _ := net.SplitHostPort(conn.RemoteAddr().String()) // empty unless the listener is of TCP
	return &client{Conn: conn, source: source, cut: cut, accepted: time.Now()}
}

// Read notes when the client sends.
func (c *client) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	now := time.Since(c.accepted)
	c.spoke.Store(int64(now))
	if now-c.began >= oneRequest {
		pause := now - c.began
		before := time.Duration(c.pause.Swap(int64(pause)))
		c.regular.Store((pause - before).Abs() < before/4)
		c.began = now
	}
	return n, err
}

// answeredWithin reports whether the node has just sent something, as it does before an orderly close.
func (c *client) answeredWithin(d time.Duration) bool {
	return time.Since(c.accepted)-time.Duration(c.answered.Load()) < d
}

// unanswered reports whether the client waits for a response from a node that was last healthy at the given time. Much older bytes, such
// as an acknowledgement of HTTP/2, need none.
func (c *client) unanswered(healthy time.Time) bool {
	return c.spoke.Load() > c.answered.Load() && c.silence(healthy) < oneRequest
}

func (c *client) silence(now time.Time) time.Duration {
	return now.Sub(c.accepted) - time.Duration(c.spoke.Load())
}

// idle reports whether the client seems to be no holder of a Lease, which speaks every 2 s. The limit is shorter for a client that has
// spoken only briefly, as for one watch, so that leaked connections go as fast as they come.
func (c *client) idle(now time.Time, timing cluster.Timing) bool {
	return c.silence(now) >= min(max(time.Duration(c.spoke.Load()), timing.CheckTimeout), timing.Patience)
}

// stalled returns 1 for a client that has been waiting for its handshake, and else 0. If established clients had to make room for such
// ones, they would join them, and an overload would never end.
func (c *client) stalled(now time.Time, timing cluster.Timing) int {
	if !c.established.Load() && c.idle(now, timing) {
		return 1
	}
	return 0
}

// clients is the set of accepted connections, at most MaxConnections of them.
type clients struct {
	config        Config
	left          chan struct{} // signals that a connection has ended
	full, evicted atomic.Int64  // connections that found the balancer full; that were closed to make room
	told          time.Time     // when tryAdmit last logged

	mu       sync.Mutex // guards what follows
	all      map[*client]struct{}
	bySource map[string]int
}

func newClients(config Config) *clients {
	return &clients{config: config, left: make(chan struct{}, 1), all: map[*client]struct{}{}, bySource: map[string]int{}}
}

// tryAdmit adds a connection, if there is room or another one can be closed. Only one goroutine may call it.
func (s *clients) tryAdmit(c *client) bool {
	if s.add(c) {
		return true
	}
	s.full.Add(1)
	s.tellFull()
	return s.replace(c)
}

// await adds a connection once another one can be closed or ends. It returns false if ctx ends first.
func (s *clients) await(ctx context.Context, c *client) bool {
	for {
		select {
		case <-s.left:
		case <-time.After(s.config.Interval):
		case <-ctx.Done():
			return false
		}
		if s.replace(c) {
			return true
		}
	}
}

// replace adds a connection, and closes others until it fits. It returns false if none can be closed.
func (s *clients) replace(c *client) bool {
	for !s.add(c) {
		victim := s.victim(c.source)
		if victim == nil {
			return false
		}
		s.evicted.Add(1)
		victim.cut()
		s.remove(victim)
	}
	return true
}

func (s *clients) add(c *client) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.all) >= s.config.MaxConnections {
		return false
	}
	s.all[c] = struct{}{}
	s.bySource[c.source]++
	return true
}

// remove forgets a connection. A second call does nothing.
func (s *clients) remove(c *client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, ok := s.all[c]; !ok {
		return
	}
	delete(s.all, c)
	if s.bySource[c.source]--; s.bySource[c.source] == 0 {
		delete(s.bySource, c.source)
	}
	select {
	case s.left <- struct{}{}:
	default:
	}
}

// victim returns the connection to close for a new one from source, or nil. It prefers one that is stalled, then the address with most
// connections, then the longest silent. A connection that is not idle is spared, unless its address has most of all connections and another
// address needs one.
func (s *clients) victim(source string) (best *client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now, timing, seen := time.Now(), s.config.timing(), 0
	for c := range s.all { // in random order
		if seen++; seen > sample && best != nil {
			break
		}
		held := s.bySource[c.source]
		if greedy := c.source != source && held > 1 && 2*held > len(s.all); !greedy && !c.idle(now, timing) {
			continue
		}
		if best == nil || cmp.Or(cmp.Compare(c.stalled(now, timing), best.stalled(now, timing)),
			cmp.Compare(held, s.bySource[best.source]), cmp.Compare(c.silence(now), best.silence(now))) > 0 {
			best = c
		}
	}
	return best
}

func (s *clients) tellFull() {
	if time.Since(s.told) < fullReminder {
		return
	}
	s.told = time.Now()
	s.mu.Lock()
	largest, most := "", 0
	for source, held := range s.bySource {
		if held > most {
			largest, most = source, held
		}
	}
	s.mu.Unlock()
	s.config.Logger.Warn("load balancer is full: at the connection limit, new connections replace idle ones or wait. Look for a client that leaks watches, or raise --max-connections and the open file limit",
		"limit", s.config.MaxConnections, "largest_source", largest, "its_connections", most)
}
