package testbed

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/leasehold/leasehold/jepsen/nemesis"
)

// direction is the path from one endpoint to another. An endpoint is a node or nemesis.Client.
type direction struct{ from, to string }

func (d direction) back() direction { return direction{d.to, d.from} }

// links holds the condition of every direction. It is read for each packet, or each piece of a stream.
type links struct {
	mu         sync.RWMutex // guards what follows
	conditions map[direction]nemesis.Condition
	changed    chan struct{} // closed, and replaced, at every change
}

func newLinks() *links {
	return &links{conditions: map[direction]nemesis.Condition{}, changed: make(chan struct{})}
}

// at returns the condition of a direction, and a channel that is closed when any condition has changed since.
func (l *links) at(d direction) (nemesis.Condition, <-chan struct{}) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.conditions[d], l.changed
}

// set changes a direction's condition.
func (l *links) set(d direction, c nemesis.Condition) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conditions[d] = c
	close(l.changed)
	l.changed = make(chan struct{})
}

// Link sets what happens to traffic from one node to another, where from or to may be nemesis.Client.
func (t *Testbed) Link(from, to string, c nemesis.Condition) error {
	known := func(end string) bool { return end == nemesis.Client || t.nodes[end] != nil }
	switch {
	case !known(from) || !known(to):
		return fmt.Errorf("link from %s to %s: unknown node", from, to)
	case from == to:
		return fmt.Errorf("invalid link from %s to itself", from)
	case t.options.Direct && c != nemesis.Condition{}:
		return fmt.Errorf("link from %s to %s: cannot inject network faults, because this run connects the nodes directly over loopback: %w", from, to, nemesis.ErrUnsupported)
	case c.Loss < 0 || c.Loss > 1:
		return fmt.Errorf("link from %s to %s: invalid packet loss %v; must be between 0 and 1", from, to, c.Loss)
	case c.Delay < 0 || c.Jitter < 0:
		return fmt.Errorf("link from %s to %s: delay and jitter cannot be negative", from, to)
	}
	if err := t.Supports(nemesis.CanLosePackets); err != nil && c.Loss > 0 {
		return err
	}
	t.setLink(direction{from, to}, c)
	for _, end := range []string{from, to} {
		if end != nemesis.Client && c == (nemesis.Condition{}) {
			t.Client(end).CloseIdleConnections() // connections from before may take long to recover
		}
	}
	return nil
}

// setLink sets a direction's condition, and adds the distance between nodes.
func (t *Testbed) setLink(d direction, c nemesis.Condition) {
	if d.from != nemesis.Client && d.to != nemesis.Client {
		c.Delay += t.options.RoundTrip / 2
	}
	t.net.set(d, c)
}

// Dropped implements nemesis.Witness. Mode Proxy sees no packets.
func (t *Testbed) Dropped(node string) int64 { return t.net.traffic(node).dropped }

// delayOf returns the delay of the next packet, or piece of a stream, under a condition.
func delayOf(c nemesis.Condition) time.Duration {
	delay := c.Delay
	if c.Jitter > 0 {
		delay += time.Duration(rand.Int64N(2*int64(c.Jitter)+1)) - c.Jitter
	}
	return max(delay, 0)
}

// piece is a packet or a part of a stream on its way, or the end of the stream.
type piece struct {
	bytes []byte
	due   time.Time
	end   error // io.EOF for a normal end
}
