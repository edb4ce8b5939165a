package share

import (
	"runtime"
	"time"
)

// Small is the size in bytes up to which a body or an object is cheap. A renewal has about a quarter of it.
const Small = 4 << 10

// WritingTurn is how long a seat stays taken once its holder writes to a client. Writing costs processor time, but may also wait.
const WritingTurn = 5 * time.Millisecond

// Processors returns the Config of seats for costly work. One user leaves a quarter of the processors to Raft and to small requests, for Go
// looks at the network only every 10 ms while all are busy.
func Processors(name string, maxWaiting int) Config {
	return Config{Name: name, Capacity: int64(max(1, runtime.GOMAXPROCS(0)*3/4)), Reserve: 1, MaxWaiting: maxWaiting, Seats: true}
}
