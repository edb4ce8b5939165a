package memory

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// The heap grows by half of its live part before a collection, or by a quarter once that is ampleGarbage bytes. Most of a node's heap
	// is stored objects without pointers, which are cheap to mark, so Go's doubling would buy little CPU time with much memory.
	smallHeapPercent, largeHeapPercent = 50, 25
	ampleGarbage                       = 20 << 20
	usualStacks                        = 8 << 20 // bytes; a node with a few hundred clients has less

	// After quietAfter without a collection, a node that holds more than idleSlack bytes beyond its live heap returns them to the system.
	// Go would keep them for the next burst.
	quietAfter = 30 * time.Second
	idleSlack  = 16 << 20
)

// Run returns the garbage of the start to the system, and then tunes the collector, unless GOGC does, until ctx ends. While the live memory
// is near the limit, it calls relieve with its bytes after every other collection: the one in between may have begun before the relief.
func (l Limit) Run(ctx context.Context, relieve func(live int64)) {
	collected := make(chan struct{}, 1)
	notifyOfCollections(ctx, collected)
	debug.FreeOSMemory()
	quiet := time.NewTimer(quietAfter)
	defer quiet.Stop()
	tunes, percent, relieved := os.Getenv("GOGC") == "", 0, false
	least := readUsage().live // since memory was last returned; the last collection may have run at the peak of a burst
	for {
		select {
		case <-ctx.Done():
			return
		case <-quiet.C:
			if readUsage().held-least > idleSlack {
				debug.FreeOSMemory()
				least = readUsage().live
			}
		case <-collected:
			quiet.Reset(quietAfter)
			u := readUsage()
			least = min(least, u.live)
			if next := garbagePercent(u.live, u.stacks); tunes && next != percent {
				percent = next
				debug.SetGCPercent(percent)
			}
			if relieved = !relieved && u.live+u.stacks > l.tight(); relieved {
				relieve(u.live + u.stacks)
			}
		}
	}
}

// garbagePercent returns how far a heap with so many live bytes may grow before a collection. Large stacks mean thousands of
// connections. Those are expensive to mark, and Raft's goroutines have to help, so their heap may double as is Go's default.
func garbagePercent(live, stacks int64) int {
	live = max(live, 1)
	return int(max(min(max(100*ampleGarbage/live, largeHeapPercent), smallHeapPercent), min(300*(stacks-usualStacks)/live, 100)))
}

// notifyOfCollections signals after each collection until ctx ends. It costs an idle node nothing, as polling would.
func notifyOfCollections(ctx context.Context, collected chan<- struct{}) {
	runtime.AddCleanup(new(*byte), func(struct{}) { // an object with a pointer shares its allocation with no other
		if ctx.Err() != nil {
			return
		}
		notifyOfCollections(ctx, collected)
		select {
		case collected <- struct{}{}:
		default:
		}
	}, struct{}{})
}

// usage is the memory of the process, in bytes.
type usage struct {
	live   int64 // objects that the last collection found in use
	stacks int64
	held   int64 // objects, garbage, and free pages that have not been returned
}

func readUsage() usage {
	samples := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(samples)
	value := func(i int) int64 { return int64(samples[i].Value.Uint64()) }
	return usage{live: value(0), stacks: value(1), held: value(2) + value(3)}
}
