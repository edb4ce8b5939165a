package contend

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/connrotation"
	"k8s.io/utils/ptr"

	"github.com/leasehold/leasehold/cmd/internal/dial"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

const (
	// slowRead is the time after which a read goes to the other addresses too.
	slowRead = time.Second
	// forbiddenPause is the time after which a refused watch is tried again.
	forbiddenPause = time.Minute
	// A connection that is silent for pingAfter gets a ping, and ends if that gets no response within pingTimeout. So a long request
	// timeout, which is for a slow server, does not delay the failover from a dead one.
	pingAfter   = 3 * time.Second
	pingTimeout = 5 * time.Second
)

// Cluster is a Server behind the addresses of one cluster. After a failure it goes to another address. It closes its connections then,
// so that a balancer chooses a node again. Only one goroutine may call its methods, except Replace.
type Cluster struct {
	namespace, name string
	timeout         time.Duration // of a request, and of each step of a connection
	addresses       []address     // the first is in use
	changes         chan *coordinationv1.Lease
	endWatch        context.CancelFunc // nil while no watch runs
	replacement     atomic.Pointer[Cluster]
	uid             atomic.Pointer[types.UID] // of the Lease as last seen; nil or empty if it did not exist
}

type address struct {
	url         string
	client      rest.Interface
	connections *connrotation.Dialer
	certificate *x509.Certificate // the user's; may be nil
}

type answer struct {
	from  int // the index of the address
	lease *coordinationv1.Lease
	err   error
}

// Connect returns the Server for one Lease. It sends nothing yet.
func Connect(contexts []kubeconfig.Context, namespace, name string, timeout time.Duration) (*Cluster, error) {
	c := &Cluster{namespace: namespace, name: name, timeout: timeout, changes: make(chan *coordinationv1.Lease, 1)}
	scheme := runtime.NewScheme() // client-go's typed client would link all Kubernetes types
	if err := coordinationv1.AddToScheme(scheme); err != nil {
		return nil, err
	}
	for _, at := range contexts {
		base := &http.Transport{
			TLSHandshakeTimeout: timeout,
			ForceAttemptHTTP2:   true,
			HTTP2:               &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout},
		}
		transport, err := at.Transport(base)
		if err != nil {
			return nil, err
		}
		connections := connrotation.NewDialer(dial.WithTimeout(base.DialContext, timeout))
		base.DialContext = connections.DialContext
		client, err := rest.RESTClientForConfigAndClient(&rest.Config{
			Host:           at.URL,
			APIPath:        "/apis",
			QPS:            -1,
			WarningHandler: rest.NoWarnings{},
			ContentConfig: rest.ContentConfig{
				GroupVersion:         &coordinationv1.SchemeGroupVersion,
				NegotiatedSerializer: serializer.NewCodecFactory(scheme).WithoutConversion(),
				ContentType:          runtime.ContentTypeProtobuf,
				AcceptContentTypes:   runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON,
			},
		}, &http.Client{Transport: transport})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", at.URL, err)
		}
		c.addresses = append(c.addresses, address{at.URL, client, connections, at.Certificate()})
	}
	return c, nil
}

// Replace makes later requests use other addresses or credentials of the same cluster. It changes nothing unless they reach the same Lease,
// and may update it.
func (c *Cluster) Replace(ctx context.Context, contexts []kubeconfig.Context) error {
	next, err := Connect(contexts, c.namespace, c.name, c.timeout)
	if err != nil {
		return err
	}
	dial.ResolveAll(ctx, contexts)
	ctx, cancel := withTimeout(ctx, c.timeout)
	defer cancel()
	if err := next.probe(ctx, c.uid.Load()); err != nil {
		next.Close()
		return err
	}
	next.stopWatch()
	if unused := c.replacement.Swap(next); unused != nil {
		unused.Close()
	}
	return nil
}

// probe reads the Lease, which must have this UID unless it is nil or empty, and updates it in a dry run.
func (c *Cluster) probe(ctx context.Context, uid *types.UID) error {
	lease, err := c.Read(ctx)
	if err != nil {
		return err
	}
	if known := ptr.Deref(uid, ""); known != "" && known != lease.UID {
		return errors.New("the new kubeconfig may be for another cluster: the Lease read through it has a different UID")
	}
	if lease.ResourceVersion == "" {
		return nil
	}
	at := c.addresses[0]
	_, err = c.send(ctx, at, c.request(at, http.MethodPut).Name(c.name).Param("dryRun", metav1.DryRunAll).Body(lease))
	if apierrors.IsUnauthorized(err) || apierrors.IsForbidden(err) {
		return err
	}
	return nil
}

// adoptReplacement runs between two requests, so that none is interrupted.
func (c *Cluster) adoptReplacement() {
	if next := c.replacement.Swap(nil); next != nil {
		c.Close()
		c.addresses = next.addresses
		c.startWatch()
	}
}

// Read asks the address in use. If that fails or is slow, it asks all others too, and goes on with the first that answers.
func (c *Cluster) Read(ctx context.Context) (*coordinationv1.Lease, error) {
	c.adoptReplacement()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(c.addresses))
	asked := 0
	ask := func(upTo int) {
		for ; asked < upTo; asked++ {
			i, at := asked, c.addresses[asked]
			go func() {
				lease, err := c.send(ctx, at, c.request(at, http.MethodGet).Name(c.name))
				answers <- answer{i, lease, err}
			}()
		}
	}
	ask(1)
	slow := time.NewTimer(slowRead)
	defer slow.Stop()
	for failures := []error{}; ; ask(len(c.addresses)) {
		select {
		case <-slow.C:
		case got := <-answers:
			if isMissing(got.err) {
				got.lease, got.err = c.missing(), nil
				c.uid.Store(nil)
			}
			if got.err == nil {
				c.use(got.from)
				c.startWatch()
				return got.lease, nil
			}
			if failures = append(failures, got.err); errors.Is(ctx.Err(), context.Canceled) {
				return nil, got.err
			}
			if len(failures) == len(c.addresses) {
				c.Close()
				return nil, commonest(failures)
			}
		}
	}
}

func (c *Cluster) Write(ctx context.Context, next *coordinationv1.Lease) (*coordinationv1.Lease, error) {
	c.adoptReplacement()
	at := c.addresses[0]
	request, exists := c.request(at, http.MethodPost), next.ResourceVersion != ""
	if exists { // the UID in next keeps an update from creating a Lease that was deleted
		request = c.request(at, http.MethodPut).Name(c.name)
	}
	lease, err := c.send(ctx, at, request.Body(next))
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || exists && isMissing(err) {
		return nil, ErrChanged
	}
	if err != nil && !isFull(err) && !errors.Is(ctx.Err(), context.Canceled) {
		c.Close()
		c.use(1 % len(c.addresses))
	}
	return lease, err
}

func (c *Cluster) Changes() <-chan *coordinationv1.Lease { return c.changes }

func (c *Cluster) Addresses() int { return len(c.addresses) }

// Close ends the watch and closes the connections. A later request opens new ones.
func (c *Cluster) Close() {
	c.stopWatch()
	for _, at := range c.addresses {
		at.connections.CloseAll()
	}
}

// use makes an address the first, and closes the connections of all others.
func (c *Cluster) use(i int) {
	if i != 0 {
		c.stopWatch()
		c.addresses = slices.Concat(c.addresses[i:], c.addresses[:i])
	}
	for _, other := range c.addresses[1:] {
		other.connections.CloseAll()
	}
}

// request turns off client-go's retries, which would spend the time of a request on one node.
func (c *Cluster) request(at address, method string) *rest.Request {
	return at.client.Verb(method).Namespace(c.namespace).Resource("leases").MaxRetries(0).SetHeader("User-Agent", "leasehold-lock")
}

// send returns when ctx ends, even while a credential plugin runs, which client-go waits for.
func (c *Cluster) send(ctx context.Context, at address, request *rest.Request) (*coordinationv1.Lease, error) {
	var lease coordinationv1.Lease
	done := make(chan error, 1)
	go func() {
		result := request.Do(ctx)
		err := result.Into(&lease)
		keepRetryAfter(result, err)
		if warnings := result.Warnings(); apierrors.IsForbidden(err) && len(warnings) > 0 { // Leasehold's names the remedy
			err = fmt.Errorf("%w; %s", err, warnings[0].Text)
		}
		done <- err
	}()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	switch failed, sending := errors.AsType[*url.Error](err); {
	case err == nil && lease.Name == c.name && lease.ResourceVersion != "":
		lease.ManagedFields = nil // the server keeps them
		c.uid.Store(new(lease.UID))
		return &lease, nil
	case err == nil:
		err = errors.New("the response is not the requested Lease")
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	case sending:
		err = failed.Err // without the path
	}
	return nil, fmt.Errorf("%s: %w%s", at.url, err, at.credentialHint(err))
}

// keepRetryAfter copies the header Retry-After into the error of a result. client-go drops it if the body is a Status.
func keepRetryAfter(result rest.Result, err error) {
	_, fromHeader := result.Raw()
	seconds, _ := apierrors.SuggestsClientDelay(fromHeader)
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok && seconds > 0 {
		status.ErrStatus.Details = cmp.Or(status.ErrStatus.Details, &metav1.StatusDetails{})
		status.ErrStatus.Details.RetryAfterSeconds = int32(seconds)
	}
}

// credentialHint returns a clause with the likely cause of err, or "". A server reports an expired certificate as a bare 401, as a 403
// for the anonymous user, or by closing the connection.
func (at address) credentialHint(err error) string {
	switch now, cert := time.Now(), at.certificate; {
	case cert != nil && now.After(cert.NotAfter):
		return fmt.Sprintf(" (the client certificate of user %q expired at %s; renew it)", cert.Subject.CommonName, cert.NotAfter.UTC().Format(time.RFC3339))
	case cert != nil && now.Before(cert.NotBefore):
		return fmt.Sprintf(" (the client certificate is not valid before %s; check this host's clock)", cert.NotBefore.UTC().Format(time.RFC3339))
	case !apierrors.IsUnauthorized(err):
		return ""
	case cert != nil:
		return " (the server rejected the client certificate; check that it is not revoked, that the server trusts its CA, and that the server's clock is correct)"
	}
	return " (the server rejected the credentials; the token may have expired or been revoked)"
}

func (c *Cluster) startWatch() {
	if c.endWatch != nil {
		return
	}
	ctx, end := context.WithCancel(context.Background())
	c.endWatch = end
	go c.watch(ctx, c.request(c.addresses[0], http.MethodGet).Param("watch", "true").Param("fieldSelector", "metadata.name="+c.name))
}

// stopWatch does not wait for the watch's goroutine, which a credential plugin may hold up.
func (c *Cluster) stopWatch() {
	if c.endWatch != nil {
		c.endWatch()
		c.endWatch = nil
	}
}

// watch keeps the newest version in c.changes. Without a resourceVersion each watch begins with the current state.
func (c *Cluster) watch(ctx context.Context, request *rest.Request) {
	for {
		pause := period
		if events, err := request.Watch(ctx); err == nil {
			c.deliver(events)
		} else if refused(err) {
			pause = forbiddenPause
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

func (c *Cluster) deliver(events watch.Interface) {
	defer events.Stop()
	for event := range events.ResultChan() {
		lease, ok := event.Object.(*coordinationv1.Lease)
		if !ok || lease.Name != c.name {
			continue
		}
		if lease.ManagedFields = nil; event.Type == watch.Deleted {
			lease = c.missing()
		}
		c.uid.Store(new(lease.UID))
		select {
		case <-c.changes:
		default:
		}
		select {
		case c.changes <- lease:
		default: // a watch that is ending has come between
		}
	}
}

func (c *Cluster) missing() *coordinationv1.Lease {
	return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: c.namespace, Name: c.name}}
}

// commonest returns a refusal if at least half of the addresses gave one, and else another of their errors. Of those it prefers a
// server's response: it names a lost quorum, while a refused connection says only that one node is down.
func commonest(failures []error) error {
	others := slices.DeleteFunc(slices.Clone(failures), refused)
	if 2*len(others) > len(failures) {
		responded := slices.IndexFunc(others, func(err error) bool { return apierrors.ReasonForError(err) != metav1.StatusReasonUnknown })
		return others[max(responded, 0)]
	}
	return failures[slices.IndexFunc(failures, refused)]
}

// isMissing does not count the 404 of a gateway that has lost its route.
func isMissing(err error) bool {
	return apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err)
}

// isFull recognizes Leasehold's quota on the API port, and through kube-apiserver on the etcd port.
func isFull(err error) bool {
	status, ok := errors.AsType[*apierrors.StatusError](err)
	return ok && (strings.Contains(status.Error(), "exceeded quota") || strings.Contains(status.Error(), "database space exceeded"))
}

// refused reports whether a request had no effect, and whether the same request would get the same answer.
func refused(err error) bool {
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok {
		code := status.ErrStatus.Code
		if code == http.StatusNotFound {
			return isMissing(err) // the namespace
		}
		return code/100 == 4 && code != http.StatusTooManyRequests && code != http.StatusRequestTimeout
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted
}
