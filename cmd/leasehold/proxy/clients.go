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
	// fullReminder is the least time between two log lines about a full balancer.
	fullReminder = time.Minute
)

// client is one accepted connection.
type client struct {
	net.Conn
	source   string // its address without the port
	cut      func() // ends the connection, and does not block
	accepted time.Time
	spoke    atomic.Int64 // nanoseconds from accepted to the last bytes from the client
}

func newClient(conn net.Conn, cut func()) *client {
	source, _, _ := net.SplitHostPort(conn.RemoteAddr().String()) // empty unless the listener is of TCP
	return &client{Conn: conn, source: source, cut: cut, accepted: time.Now()}
}

// Read notes when the client has last sent something.
func (c *client) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	c.spoke.Store(int64(time.Since(c.accepted)))
	return n, err
}

func (c *client) silence(now time.Time) time.Duration {
	return now.Sub(c.accepted) - time.Duration(c.spoke.Load())
}

// idle reports whether the client seems to be no holder of a Lease, which speaks every 2 s. The limit is shorter for a client that has
// spoken only briefly, as for one watch, so that leaked connections go as fast as they come.
func (c *client) idle(now time.Time, timing cluster.Timing) bool {
	return c.silence(now) >= min(max(time.Duration(c.spoke.Load()), timing.CheckTimeout), timing.Patience)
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

// victim returns the connection to close for a new one from source, or nil: of the address with most connections, the one that has been
// silent longest. A connection that is not idle is spared, unless its address has most of all connections and another address needs one.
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
		if best == nil || cmp.Or(cmp.Compare(held, s.bySource[best.source]), cmp.Compare(c.silence(now), best.silence(now))) > 0 {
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
	s.config.Logger.Warn("balancer is full: new connections replace silent ones, or wait; look for a client that leaks watches, or raise --max-connections and the limit on open files",
		"limit", s.config.MaxConnections, "largest_source", largest, "its_connections", most)
}
