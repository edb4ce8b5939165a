package workload

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/client-go/util/connrotation"

	"github.com/leasehold/leasehold/jepsen/history"
)

// holder is one of Holders.
type holder struct {
	options *HoldersOptions
	name    string
	timing  Timing
	home    string // the node that it uses when a fault begins

	kubeconfig string    // only of a direct holder
	touched    time.Time // when Settle last changed the kubeconfig

	using      sync.Mutex                 // held during a call, and while connection changes
	connection atomic.Pointer[connection] // nil between two runs of the elector
	renewed    atomic.Pointer[renewal]    // the last one; nil between two runs
	process    worker                     // only for its name in the history
}

// renewal is an acknowledged write of a holder.
type renewal struct {
	begun time.Time
	node  string
}

// hold runs one elector until it loses the Lease or ctx ends.
func (h *holder) hold(ctx context.Context) {
	c, err := connect(h.options, h.timing.Timeout)
	if err != nil {
		return // Holders.Run has tried the same options
	}
	h.connection.Store(c)
	lock := &resourcelock.LeaseLock{LeaseMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: h.name}, Client: h,
		LockConfig: resourcelock.ResourceLockConfig{Identity: h.name}}
	(&elector{recorder: h.options.Recorder, lock: holderLock{lock, h}, timing: h.timing, tenure: history.Tenure{Client: h.name}}).run(ctx)

	h.using.Lock()
	defer h.using.Unlock()
	h.connection.Swap(nil).close()
	h.renewed.Store(nil)
}

// Leases gives client-go's lock the present connection.
func (h *holder) Leases(namespace string) coordination.LeaseInterface {
	return h.connection.Load().Leases(namespace)
}

// away reports whether the holder is known to use another node than its home.
func (h *holder) away() bool {
	c := h.connection.Load()
	return c != nil && c.node() != "" && c.node() != h.home
}

// move replaces the connection between two calls. It returns false if the elector does not run.
func (h *holder) move(to *connection) bool {
	h.using.Lock()
	defer h.using.Unlock()
	from := h.connection.Load()
	if from == nil {
		return false
	}
	h.connection.Store(to)
	from.close()
	return true
}

// settledSince reports whether the holder has renewed its Lease since a time, and whether at its home if that is asked.
func (h *holder) settledSince(t time.Time, atHome bool) bool {
	r := h.renewed.Load()
	return r != nil && r.begun.After(t) && (!atHome || r.node == h.home)
}

// call makes and records one call of client-go, which may repeat its request. The call's node is the one that answered last.
func (h *holder) call(f, key string, do func() error) error {
	h.using.Lock()
	defer h.using.Unlock()
	c, begun := h.connection.Load(), time.Now()
	h.process.name = h.name
	e := history.Event{Process: h.process.process(), Type: history.Invoke, F: f, Node: c.node(), Request: &history.Request{Key: key, Holder: h.name}}
	h.options.Recorder.Record(e)
	err := do()
	e.Request, e.Node, e.Type, e.Answer = nil, c.node(), history.OK, &history.Answer{Code: http.StatusOK}
	var status apierrors.APIStatus
	switch {
	case err == nil && history.Writes(f):
		h.renewed.Store(&renewal{begun, c.node()})
	case errors.As(err, &status):
		e.Type, e.Answer = history.Fail, &history.Answer{Code: int(status.Status().Code), Reason: string(status.Status().Reason), Error: err.Error()}
		if code := e.Answer.Code; code >= 500 && code != http.StatusServiceUnavailable {
			e.Type = history.Info
		}
	case err != nil:
		e.Type, e.Answer = history.Info, &history.Answer{Error: err.Error()}
	}
	if h.options.Recorder.Record(e); e.Type == history.Info {
		h.process.life++
	}
	return err
}

// holderLock is client-go's lock, with each call on record.
type holderLock struct {
	resourcelock.Interface
	holder *holder
}

func (l holderLock) Get(ctx context.Context) (record *resourcelock.LeaderElectionRecord, raw []byte, err error) {
	err = l.holder.call(history.Get, l.Describe(), func() error {
		record, raw, err = l.Interface.Get(ctx)
		return err
	})
	return record, raw, err
}

func (l holderLock) Create(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return l.holder.call(history.Create, l.Describe(), func() error { return l.Interface.Create(ctx, record) })
}

func (l holderLock) Update(ctx context.Context, record resourcelock.LeaderElectionRecord) error {
	return l.holder.call(history.Update, l.Describe(), func() error { return l.Interface.Update(ctx, record) })
}

// connection is a client with client-go's own transport, which it shares with no other client.
type connection struct {
	*coordination.CoordinationV1Client
	transport http.RoundTripper
	dialer    *connrotation.Dialer
	balanced  bool
	answered  atomic.Pointer[string] // the node of the last answer; nil after a request without one
}

// connect returns a client that has not connected yet. Its dialer has client-go's settings.
func connect(o *HoldersOptions, timeout time.Duration) (c *connection, err error) {
	c = &connection{balanced: o.Balanced, dialer: connrotation.NewDialer((&net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}).DialContext)}
	c.CoordinationV1Client, err = coordination.NewForConfig(&rest.Config{
		Host: o.URL, BearerToken: o.Token, TLSClientConfig: rest.TLSClientConfig{CAFile: o.CAFile}, Timeout: timeout, QPS: -1, Dial: c.dialer.DialContext,
		WrapTransport: func(transport http.RoundTripper) http.RoundTripper {
			c.transport = transport
			return c
		},
	})
	return c, err
}

// RoundTrip notes which node answers.
func (c *connection) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := c.transport.RoundTrip(request)
	if err == nil && c.balanced {
		c.answered.Store(&response.TLS.PeerCertificates[0].Subject.CommonName)
	} else {
		c.answered.Store(nil)
	}
	return response, err
}

// WrappedRoundTripper lets client-go reach its transport, to cancel a request.
func (c *connection) WrappedRoundTripper() http.RoundTripper { return c.transport }

// node returns the node of the last answer, or "".
func (c *connection) node() string {
	if name := c.answered.Load(); name != nil {
		return *name
	}
	return ""
}

// open connects, and returns the node that answered, or "".
func (c *connection) open(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	c.RESTClient().Get().AbsPath("/version").Do(ctx)
	return c.node()
}

func (c *connection) close() { c.dialer.CloseAll() }
