package memory

import (
	"container/list"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

const (
	// A connection takes about 53 kB, or 100 kB with a watch. So a node always admits one for each ampleBytes of its limit, and one for
	// each leastBytes while its heap has room.
	ampleBytes, leastBytes = 256 << 10, 96 << 10
	// fewConnections is how many connections a user never loses to another user.
	fewConnections = 16
	// fullKept is how long a node counts as at its limit after a connection has met it.
	fullKept = 30 * time.Second
)

// admission bounds the connections. An authenticated request admits its connection, up to Max of them. The others have a reserve: they
// are in their handshake, check the health, or serve a single request. When that is full too, a new connection replaces the one of them
// that has been idle longest. So the port always accepts connections, and those without credentials never displace admitted ones.
type admission struct {
	// Max is how many connections are admitted at most. SetLimit sets these fields; without it there is no limit.
	Max      int
	assured  int // admitted even if the heap is full
	reserve  int // connections beyond Max
	heapFull func() bool

	mu                sync.Mutex            // guards what follows, and each connection's queue and element
	pending           list.List             // of *connection that is not admitted, longest idle first
	byUser            map[string]*list.List // of admitted *connection, longest idle first; no list is empty
	admitted          int
	refused, replaced int
	lastFull          time.Time // when an authenticated connection last met the limit
}

// SetLimit derives the limits from the memory, and from how many file descriptors the connections may use. Call it before Listener.
func (a *admission) SetLimit(memory Limit, files int) {
	a.Max = int(memory.Share(leastBytes, int64(files-files/8)))
	a.assured = int(memory.Share(ampleBytes, int64(a.Max)))
	a.reserve = max(1, min(files-a.Max, a.Max/7))
	a.heapFull = func() bool {
		u := readUsage()
		return u.live+u.stacks > memory.tight()/8*7 // before Run has to close connections
	}
}

// full reports whether no further connection can be admitted. The caller holds a.mu.
func (a *admission) full() bool {
	return a.Max > 0 && (a.admitted >= a.Max || a.admitted >= a.assured && a.heapFull())
}

// Count returns the number of admitted connections.
func (a *admission) Count() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.admitted
}

// Usage counts the admitted connections, and those of the user who has most.
type Usage struct {
	Open, Max int
	User      string
	UserOpen  int
}

// AtLimit returns the usage if no further connection can be admitted, or one has met the limit within fullKept. Otherwise it returns zero.
func (a *admission) AtLimit() Usage {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.full() && time.Since(a.lastFull) >= fullKept {
		return Usage{}
	}
	usage := Usage{Open: a.admitted, Max: a.Max}
	for user, own := range a.byUser {
		if own.Len() > usage.UserOpen {
			usage.User, usage.UserOpen = user, own.Len()
		}
	}
	return usage
}

// add records a new connection. It returns one that must be closed to make room, or nil.
func (a *admission) add(conn *connection) (victim *connection) {
	a.mu.Lock()
	defer a.mu.Unlock()
	conn.queue, conn.element = &a.pending, a.pending.PushBack(conn)
	if pending := a.pending.Len(); a.Max > 0 && pending > a.reserve && (a.admitted+pending > a.Max+a.reserve || a.full()) {
		return a.evict(&a.pending)
	}
	return nil
}

// touch notes that a request has arrived on a connection.
func (a *admission) touch(conn *connection) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if conn.queue != nil {
		conn.queue.MoveToBack(conn.element)
	}
}

// Admit reports whether the connection of a user's request may stay open. At the limit it closes a connection of the user who has most, if
// that user has many and clearly more than this one.
func (a *admission) Admit(r *http.Request, user string) bool {
	conn, known := r.Context().Value(connectionKey{}).(*connection)
	if !known {
		return true
	}
	admitted, victim := a.admit(conn, user)
	if victim != nil {
		victim.abort()
	}
	return admitted
}

func (a *admission) admit(conn *connection, user string) (admitted bool, victim *connection) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if conn.queue != &a.pending {
		return true, nil // admitted before, or closed
	}
	own := a.byUser[user]
	if own == nil {
		own = list.New()
	}
	if a.full() {
		a.lastFull = time.Now()
		largest := own
		for _, other := range a.byUser {
			if other.Len() > largest.Len() {
				largest = other
			}
		}
		if largest.Len() <= max(fewConnections, own.Len()+1) {
			a.refused++
			return false, nil
		}
		victim = a.evict(largest)
	}
	if a.byUser == nil {
		a.byUser = make(map[string]*list.List)
	}
	a.pending.Remove(conn.element)
	conn.owner, conn.queue, conn.element = user, own, own.PushBack(conn)
	a.byUser[user] = own
	a.admitted++
	return true, victim
}

// evict forgets the first connection of a queue, and returns it. The caller holds a.mu.
func (a *admission) evict(queue *list.List) *connection {
	victim := queue.Front().Value.(*connection)
	a.unlink(victim)
	a.replaced++
	return victim
}

// remove forgets a connection. A second call does nothing.
func (a *admission) remove(conn *connection) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unlink(conn)
}

func (a *admission) unlink(conn *connection) {
	if conn.queue == nil {
		return
	}
	conn.queue.Remove(conn.element)
	if conn.queue != &a.pending {
		a.admitted--
		if conn.queue.Len() == 0 {
			delete(a.byUser, conn.owner)
		}
	}
	conn.queue = nil
}

var (
	openMetric = prometheus.NewDesc("leasehold_connections",
		"Open connections of authenticated clients to the API port. Only these count towards the connection limit.", nil, nil)
	limitMetric = prometheus.NewDesc("leasehold_connections_limit",
		"Maximum connections to the API port, derived from the node's memory and open file limit. The node accepts fewer if its heap is full.", nil, nil)
	refusedMetric = prometheus.NewDesc("leasehold_connections_over_limit_total",
		"Connections that the node closed after serving a request, because it was at its limit.", nil, nil)
	replacedMetric = prometheus.NewDesc("leasehold_connections_evicted_total",
		"Connections to the API port that were closed to make room for new ones.", nil, nil)
)

// Describe implements prometheus.Collector.
func (a *admission) Describe(descs chan<- *prometheus.Desc) { prometheus.DescribeByCollect(a, descs) }

// Collect implements prometheus.Collector.
func (a *admission) Collect(metrics chan<- prometheus.Metric) {
	a.mu.Lock()
	admitted, refused, replaced := a.admitted, a.refused, a.replaced
	a.mu.Unlock()
	metrics <- prometheus.MustNewConstMetric(openMetric, prometheus.GaugeValue, float64(admitted))
	metrics <- prometheus.MustNewConstMetric(limitMetric, prometheus.GaugeValue, float64(a.Max))
	metrics <- prometheus.MustNewConstMetric(refusedMetric, prometheus.CounterValue, float64(refused))
	metrics <- prometheus.MustNewConstMetric(replacedMetric, prometheus.CounterValue, float64(replaced))
}
