package httpapi

import (
	"sync"
	"sync/atomic"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
)

// renderings caches the JSON of stored versions, so that a version is rendered once for all readers and all watches. Nothing
// else is cached. Protobuf, and the fields that selectors and Tables need, are read from the stored bytes as cheaply as from any copy. A
// decoded object would save a microsecond at the next write, but it is many small objects for the garbage collector to scan.
//
// The size of the cache is limited. Above the limit the oldest entries are dropped, and rendered again if needed. A heartbeat's JSON is
// about 650 bytes, so 100,000 Leases that have all been listed take 65 MB. A version whose JSON was dropped keeps 48 bytes.
type renderings struct {
	limit func() int // in bytes

	mu    sync.Mutex // guards what follows; held for a few instructions
	queue []*rendering
	head  int // oldest entry in queue, which is a ring
	count int
	bytes int
}

// renderingsLimit returns how many bytes of JSON a server caches: about two versions of each object, from 4 MiB to most.
func renderingsLimit(state *fsm.State, most int64) int {
	return min(max(1536*state.Len(), 4<<20), int(most))
}

// rendering is the cache entry of one stored version. It is in the queue exactly while it holds JSON.
type rendering struct {
	json atomic.Pointer[media.Rendered]
}

// of returns the JSON of a stored version. It is cached in the API version in which it was first requested. The JSON of a version that
// was never in the store is not cached, since no other request can ask for it. Nor is that of a view, which has other fields.
func (r *renderings) of(kind *decide.Kind, version *fsm.Object) (media.Rendered, error) {
	if version.Created == 0 || kind.View {
		return kind.Stored(version).Render()
	}
	kept := version.Rendering(func() any { return new(rendering) }).(*rendering)
	if rendered := kept.json.Load(); rendered != nil {
		return rendered.As(kind.Codec), nil
	}
	rendered, err := kind.Stored(version).Render()
	if err != nil {
		return media.Rendered{}, err
	}
	if kept.json.CompareAndSwap(nil, &rendered) {
		r.keep(kept, len(rendered.JSON()))
	}
	return rendered, nil
}

func (r *renderings) keep(kept *rendering, size int) {
	limit := r.limit()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.count == len(r.queue) {
		grown := make([]*rendering, max(1024, 2*len(r.queue)))
		n := copy(grown, r.queue[r.head:])
		copy(grown[n:], r.queue[:r.head])
		r.queue, r.head = grown, 0
	}
	r.queue[(r.head+r.count)%len(r.queue)] = kept
	r.count++
	for r.bytes += size; r.bytes > limit && r.count > 1; {
		oldest := r.queue[r.head]
		r.queue[r.head] = nil
		r.head = (r.head + 1) % len(r.queue)
		r.count--
		r.bytes -= len(oldest.json.Swap(nil).JSON())
	}
}
