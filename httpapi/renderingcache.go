package httpapi

import (
	"sync"
	"sync/atomic"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/internal/decide"
	"github.com/leasehold/leasehold/httpapi/media"
)

// jsonCache caches the JSON of stored objects, so that each version of an object is rendered once for all reads and watches. Only JSON is
// cached. Protobuf responses, selectors and Tables work directly on the stored bytes, and a cache of decoded objects would cost more in
// garbage collection than it saves.
//
// Above the size limit the oldest entries are evicted, and are rendered again if needed. The JSON of a kubelet's Lease is about 650 bytes, so
// 100,000 Leases that have all been listed take 65 MB. An evicted entry stays attached to its object, and still takes 48 bytes.
type jsonCache struct {
	limit func() int // in bytes

	mu    sync.Mutex // guards the fields below; held only briefly
	queue []*jsonCacheEntry
	head  int // index of the oldest entry in queue, which is a ring buffer
	count int
	bytes int
}

// jsonCacheLimit returns the cache size in bytes: enough for about two versions of each object, at least 4 MiB, but at most maxBytes.
func jsonCacheLimit(state *fsm.State, maxBytes int64) int {
	return min(max(1536*state.Len(), 4<<20), int(maxBytes))
}

// jsonCacheEntry is the cache entry for one version of an object. It is in the queue if and only if json is not nil.
type jsonCacheEntry struct {
	json atomic.Pointer[media.Rendered]
}

// get returns the JSON of an object, from the cache if possible. It bypasses the cache in two cases:
//   - The object is not in the store, but was built for this response (Created is 0). No other request could reuse its JSON.
//   - The kind presents the stored objects of another kind in a different form (kind.View), so the cached JSON does not apply.
func (c *jsonCache) get(kind *decide.Kind, stored *fsm.Object) (media.Rendered, error) {
	if stored.Created == 0 || kind.View {
		return kind.Stored(stored).Render()
	}
	entry := stored.Rendering(func() any { return new(jsonCacheEntry) }).(*jsonCacheEntry)
	if rendered := entry.json.Load(); rendered != nil {
		return rendered.As(kind.Codec), nil
	}
	rendered, err := kind.Stored(stored).Render()
	if err != nil {
		return media.Rendered{}, err
	}
	if entry.json.CompareAndSwap(nil, &rendered) {
		c.add(entry, len(rendered.JSON()))
	}
	return rendered, nil
}

func (c *jsonCache) add(entry *jsonCacheEntry, size int) {
	limit := c.limit()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count == len(c.queue) {
		grown := make([]*jsonCacheEntry, max(1024, 2*len(c.queue)))
		n := copy(grown, c.queue[c.head:])
		copy(grown[n:], c.queue[:c.head])
		c.queue, c.head = grown, 0
	}
	c.queue[(c.head+c.count)%len(c.queue)] = entry
	c.count++
	for c.bytes += size; c.bytes > limit && c.count > 1; {
		oldest := c.queue[c.head]
		c.queue[c.head] = nil
		c.head = (c.head + 1) % len(c.queue)
		c.count--
		c.bytes -= len(oldest.json.Swap(nil).JSON())
	}
}
