package workload

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/leasehold/leasehold/jepsen/history"
	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// hostFault is a fault that holds back all requests and answers of an electorHost.
type hostFault int

const (
	noFault hostFault = iota
	cutOff            // requests time out, so a leader must yield before another takes over
	pause             // requests hang beyond their deadlines, so a leader keeps its belief, as in a stopped process
)

// electorHost stands for a machine that runs electors. It is the transport of their clientsets, and stays with a node until that node fails.
type electorHost struct {
	part    *part
	name    string
	number  int // among the hosts of the part
	fault   hostFault
	timing  Timing
	clients kubernetes.Interface
	node    atomic.Int64 // index of the endpoint in use, modulo their number

	mu       sync.Mutex                  // guards what follows
	healed   chan struct{}               // nil unless the fault is active; closed when it ends
	standing map[string]history.Standing // by name, the host's candidates for coordinated leases
}

func newElectorHost(p *part, number int, fault hostFault, timing Timing) *electorHost {
	h := &electorHost{part: p, name: fmt.Sprintf("%s-p%d", p.label, number), number: number, fault: fault, timing: timing,
		standing: make(map[string]history.Standing)}
	h.node.Store(int64(number))
	h.clients = h.clientset(timing.Timeout)
	return h
}

// clientset returns a client without a rate limit. Every second host uses protobuf.
func (h *electorHost) clientset(timeout time.Duration) kubernetes.Interface {
	config := &rest.Config{Host: "http://cluster", Transport: h, Timeout: timeout, QPS: -1, UserAgent: "jepsen-elector"}
	config.ContentType = []string{"application/json", "application/vnd.kubernetes.protobuf"}[h.number%2]
	return kubernetes.NewForConfigOrDie(config)
}

// elector returns an elector for a lease in the part's first namespace.
func (h *electorHost) elector(identity, lease string) *elector {
	lock := &resourcelock.LeaseLock{LeaseMeta: metav1.ObjectMeta{Namespace: h.part.namespace(0), Name: lease},
		Client: h.clients.CoordinationV1(), LockConfig: resourcelock.ResourceLockConfig{Identity: identity}}
	return &elector{recorder: h.part.Recorder, lock: lock, timing: h.timing,
		tenure: history.Tenure{Client: h.name, Disturb: h.fault == pause, Cut: h.fault == cutOff}}
}

// RoundTrip sends a request through the transport of the current endpoint.
func (h *electorHost) RoundTrip(request *http.Request) (*http.Response, error) {
	ctx := request.Context()
	if err := h.awaitHealed(ctx); err != nil {
		return nil, err
	}
	node := h.node.Load()
	e := h.part.Endpoints[int(node)%len(h.part.Endpoints)]
	target, err := url.Parse(e.URL + request.URL.RequestURI())
	if err != nil {
		return nil, err
	}
	request = request.Clone(ctx)
	request.URL, request.Host = target, target.Host
	response, err := e.roundTrip(request)
	if err != nil || response.StatusCode/100 == 5 {
		h.node.CompareAndSwap(node, node+1)
	}
	if err != nil {
		return nil, err
	}
	if err := h.awaitHealed(ctx); err != nil {
		response.Body.Close()
		return nil, err
	}
	return response, nil
}

// awaitHealed waits while the fault is active, and returns the error of ctx.
func (h *electorHost) awaitHealed(ctx context.Context) error {
	h.mu.Lock()
	healed := h.healed
	h.mu.Unlock()
	switch {
	case healed == nil:
	case h.fault == pause:
		<-healed
	default:
		select {
		case <-healed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// disturb starts and ends the host's fault in turn until ctx ends, and leaves the host healed.
func (h *electorHost) disturb(ctx context.Context) {
	rng := h.part.random(h.name)
	period := func() time.Duration { return time.Duration(5+rng.IntN(20)) * time.Second }
	for h.fault != noFault && wait.For(ctx, period()) {
		h.suffer(ctx, period())
	}
}

// suffer makes the fault active for some time. Meanwhile the host's candidates do not stand, because they cannot answer the server.
func (h *electorHost) suffer(ctx context.Context, length time.Duration) {
	set := func(healed chan struct{}, what history.Type) {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.healed = healed
		for name, s := range h.standing {
			h.record(what, name, s)
		}
	}
	healed := make(chan struct{})
	defer close(healed)
	set(healed, history.Leave)
	wait.For(ctx, length)
	set(nil, history.Stand)
}

// announce records the Stand or Leave of a candidate, as soon as the fault is not active.
func (h *electorHost) announce(what history.Type, name string, s history.Standing) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for healed := h.healed; healed != nil; healed = h.healed {
		h.mu.Unlock()
		<-healed
		h.mu.Lock()
	}
	if what == history.Stand {
		h.standing[name] = s
	} else {
		delete(h.standing, name)
	}
	h.record(what, name, s)
}

func (h *electorHost) record(what history.Type, name string, s history.Standing) {
	s.At = h.part.Recorder.Now()
	h.part.Recorder.Record(history.Event{Process: name, Type: what, Standing: &s})
}
