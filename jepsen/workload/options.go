package workload

import (
	"net/http"
	"time"

	"github.com/leasehold/leasehold/jepsen/history"
)

// Endpoint is one node as a client sees it.
type Endpoint struct {
	Node string // its name in the history
	URL  string // https://host:port
	// Client reaches the node. Its transport never retries, and has no deadline of its own. In a simulation it calls the
	// node's handler without a socket.
	Client *http.Client
	Token  string
}

// roundTrip makes one attempt at a request. All requests of the package pass here. It follows no redirect, which would be another attempt.
func (e Endpoint) roundTrip(request *http.Request) (*http.Response, error) {
	if e.Token != "" {
		request.Header.Set("Authorization", "Bearer "+e.Token)
	}
	client := *e.Client
	client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return client.Do(request)
}

// Options are the same for all workloads.
type Options struct {
	Endpoints []Endpoint
	Recorder  *history.Recorder
	Seed      uint64
	Rate      float64 // operations a second over all clients
	Clients   int     // at work at once, without watchers and heartbeats; there are ten heartbeats for each operation a second
	// Prefix starts the name of each namespace that the workload uses. It keeps workloads and runs against the same cluster apart.
	Prefix string
	// ClientGo adds the electors and candidates that send their requests with client-go's clientset. A simulation runs without them.
	ClientGo bool
	// SlowEvery is added to the pause between two watches of the slow reader, which are expensive. Usually it is 0.
	SlowEvery time.Duration
	// Elections is the timing of all electors. The zero value is BriskTiming.
	Elections Timing
	// Standstill is how long candidates for coordinated leases stay as they are at the end. 0 is CoordinatedSpan.
	Standstill time.Duration
	// Ending bounds the time that Run takes after its context ended. 0 is a minute.
	Ending time.Duration
	// Weight is the number of bytes of text in a heavy object. Sixty times Weight must be more than the buffers between a server and a
	// reader that stops can hold. 0 means 128 KiB, which suits sockets.
	Weight int
}
