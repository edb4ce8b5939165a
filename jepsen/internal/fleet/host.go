package fleet

import (
	"context"
	"crypto/tls"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/connrotation"

	"github.com/leasehold/leasehold/jepsen/internal/wait"
)

// The kubelet's timings; see k8s.io/component-helpers/apimachinery/lease.
const (
	leaseDuration = 40 * time.Second
	renewEvery    = 10 * time.Second // also the timeout of a request
	firstBackoff  = 200 * time.Millisecond
	maxBackoff    = 7 * time.Second
	updateTries   = 5
)

// lateAfter is the longest time between two renewals of a healthy host.
const lateAfter = renewEvery + 2*time.Second

const namespace = "kube-node-lease"

// host is one member of the fleet.
type host struct {
	name   string
	url    string
	eager  bool // it ignores Retry-After
	client *coordination.CoordinationV1Client
	dialer *connrotation.Dialer
	next   http.RoundTripper
	tally  *tally
	open   atomic.Int32 // connections

	mu       sync.Mutex // guards what follows
	node     string     // that responded last; "" after a request without a response
	opening  int        // connections that are being dialed or are in their handshake
	renewed  time.Time  // renewTime of the last acknowledged write
	observed time.Time  // the latest renewTime that the watch has delivered
}

func newHost(o *Options, i int, t *tally) (h *host, err error) {
	identity := o.Hosts[i]
	h = &host{name: identity.Name, url: o.URLs[i%len(o.URLs)], eager: i/len(o.URLs)%100 < o.EagerPercent, tally: t}
	h.dialer = connrotation.NewDialer(h.dial)
	h.client, err = coordination.NewForConfig(&rest.Config{
		Host: h.url, UserAgent: "kubelet", Dial: h.dialer.DialContext,
		TLSClientConfig: rest.TLSClientConfig{CAData: o.CA, CertData: identity.Certificate, KeyData: identity.Key},
		ContentConfig:   rest.ContentConfig{ContentType: runtime.ContentTypeProtobuf},
		WrapTransport: func(next http.RoundTripper) http.RoundTripper {
			h.next = next
			return h
		},
	})
	return h, err
}

// connect opens the host's connection with a first request.
func (h *host) connect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, leaseDuration)
	defer cancel()
	if h.fetch(ctx) == nil {
		return ctx.Err()
	}
	return nil
}

// renew keeps the host's Lease until ctx ends.
func (h *host) renew(ctx context.Context) {
	var lease *coordinationv1.Lease
	for ctx.Err() == nil {
		next := time.Now().Add(renewEvery + rand.N(renewEvery/25))
		if lease != nil {
			lease = h.update(ctx, lease)
		}
		if lease == nil {
			lease = h.update(ctx, h.fetch(ctx))
		}
		wait.For(ctx, time.Until(next))
	}
}

// update writes a new renewTime, or creates the Lease. It returns nil if that fails.
func (h *host) update(ctx context.Context, lease *coordinationv1.Lease) *coordinationv1.Lease {
	leases := h.client.Leases(namespace)
	for try := 0; try < updateTries && lease != nil; try++ {
		now := metav1.NowMicro()
		lease.Spec.RenewTime = &now
		request, cancel := context.WithTimeout(ctx, renewEvery)
		written, err := leases.Update(request, lease, metav1.UpdateOptions{})
		cancel()
		if err == nil {
			h.acknowledge(now.Truncate(time.Microsecond))
			return written
		}
		if apierrors.IsConflict(err) {
			lease = h.fetch(ctx)
		}
	}
	return nil
}

// fetch returns the stored Lease, or a new one if there is none. It retries, and returns nil only when ctx ends.
func (h *host) fetch(ctx context.Context) *coordinationv1.Lease {
	for backoff := firstBackoff; ; backoff = min(2*backoff, maxBackoff) {
		request, cancel := context.WithTimeout(ctx, renewEvery)
		lease, err := h.client.Leases(namespace).Get(request, h.name, metav1.GetOptions{})
		cancel()
		switch {
		case err == nil:
			return lease
		case apierrors.IsNotFound(err):
			return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: h.name},
				Spec: coordinationv1.LeaseSpec{HolderIdentity: &h.name, LeaseDurationSeconds: new(int32(leaseDuration / time.Second))}}
		case !wait.For(ctx, backoff):
			return nil
		}
	}
}

func (h *host) acknowledge(renewTime time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.renewed.IsZero() {
		h.tally.gap(time.Since(h.renewed))
	}
	h.renewed = renewTime
}

// watch follows the host's Lease with client-go's reflector until ctx ends.
func (h *host) watch(ctx context.Context) {
	source := cache.NewListWatchFromClient(h.client.RESTClient(), "leases", namespace, fields.OneTermEqualSelector("metadata.name", h.name))
	cache.NewReflector(source, &coordinationv1.Lease{}, watched{cache.NewStore(cache.MetaNamespaceKeyFunc), h}, 0).RunWithContext(ctx)
}

// watched is a reflector's store that records the updates.
type watched struct {
	cache.Store
	host *host
}

func (w watched) Update(object any) error {
	w.host.mu.Lock()
	defer w.host.mu.Unlock()
	w.host.observed = object.(*coordinationv1.Lease).Spec.RenewTime.Time
	return nil
}

// dial counts a new connection. RoundTrip notes the end of its handshake.
func (h *host) dial(ctx context.Context, network, address string) (net.Conn, error) {
	h.mu.Lock()
	h.tally.dial(h.opening > 0)
	h.opening++
	h.mu.Unlock()
	conn, err := (&net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}).DialContext(ctx, network, address)
	if err != nil {
		h.opened()
		return nil, err
	}
	h.open.Add(1)
	return &counted{conn, sync.OnceFunc(func() { h.open.Add(-1) })}, nil
}

// counted is a connection that reports when it is closed.
type counted struct {
	net.Conn
	closed func()
}

func (c *counted) Close() error {
	c.closed()
	return c.Conn.Close()
}

func (h *host) opened() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.opening--
}

// RoundTrip notes which node responds. The common name of a node's certificate is its ID.
func (h *host) RoundTrip(request *http.Request) (*http.Response, error) {
	trace := &httptrace.ClientTrace{TLSHandshakeDone: func(tls.ConnectionState, error) { h.opened() }}
	response, err := h.next.RoundTrip(request.WithContext(httptrace.WithClientTrace(request.Context(), trace)))
	node := ""
	if err == nil {
		node = response.TLS.PeerCertificates[0].Subject.CommonName
		if h.eager {
			response.Header.Del("Retry-After")
		}
	}
	if err != nil || response.StatusCode >= http.StatusTooManyRequests {
		h.tally.fail()
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.node = node
	return response, err
}

// WrappedRoundTripper lets client-go reach its transport.
func (h *host) WrappedRoundTripper() http.RoundTripper { return h.next }

func (h *host) lastNode() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.node
}

// current reports whether the host is connected and has renewed in time, and whether its watch has kept up.
func (h *host) current(watches bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.node != "" && time.Since(h.renewed) < lateAfter && (!watches || time.Since(h.observed) < lateAfter)
}

func (h *host) disconnect() {
	h.mu.Lock()
	h.node = ""
	h.mu.Unlock()
	h.dialer.CloseAll()
}
