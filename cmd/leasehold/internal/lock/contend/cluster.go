package contend

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	coordination "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/connrotation"

	"github.com/leasehold/leasehold/cmd/leasehold/kubeconfig"
)

// forbiddenPause is the time after which a refused watch is tried again.
const forbiddenPause = time.Minute

// Cluster is a Server behind the addresses of one cluster. After a failure it goes to the next address. It closes its connections then,
// so that a balancer chooses a node again. Only one goroutine may call its methods.
type Cluster struct {
	namespace, name string
	addresses       []address // the first is in use
	changes         chan *coordinationv1.Lease

	endWatch context.CancelFunc // nil while no watch runs
	watching sync.WaitGroup
}

type address struct {
	url         string
	client      rest.Interface
	connections *connrotation.Dialer
}

// Connect returns the Server for one Lease. It sends nothing yet.
func Connect(contexts []kubeconfig.Context, namespace, name string) (*Cluster, error) {
	c := &Cluster{namespace: namespace, name: name, changes: make(chan *coordinationv1.Lease, 1)}
	for _, at := range contexts {
		connections := connrotation.NewDialer((&net.Dialer{Timeout: requestTimeout}).DialContext)
		transport, err := at.Transport(&http.Transport{DialContext: connections.DialContext, TLSHandshakeTimeout: requestTimeout, ForceAttemptHTTP2: true})
		if err != nil {
			return nil, err
		}
		client, err := coordination.NewForConfigAndClient(&rest.Config{
			Host:           at.URL,
			QPS:            -1,
			WarningHandler: rest.NoWarnings{},
			ContentConfig: rest.ContentConfig{
				ContentType:        runtime.ContentTypeProtobuf,
				AcceptContentTypes: runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON,
			},
		}, &http.Client{Transport: transport})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", at.URL, err)
		}
		c.addresses = append(c.addresses, address{at.URL, client.RESTClient(), connections})
	}
	return c, nil
}

func (c *Cluster) Read(ctx context.Context) (*coordinationv1.Lease, error) {
	lease, err := c.send(ctx, c.request(http.MethodGet).Name(c.name))
	if isMissing(err) {
		lease, err = c.missing(), nil
	}
	return lease, c.settle(ctx, err)
}

func (c *Cluster) Write(ctx context.Context, next *coordinationv1.Lease) (*coordinationv1.Lease, error) {
	request, exists := c.request(http.MethodPost), next.ResourceVersion != ""
	if exists { // the UID in next keeps an update from creating a Lease that was deleted
		request = c.request(http.MethodPut).Name(c.name)
	}
	lease, err := c.send(ctx, request.Body(next))
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || exists && isMissing(err) {
		return nil, errChanged
	}
	return lease, c.settle(ctx, err)
}

func (c *Cluster) Changes() <-chan *coordinationv1.Lease { return c.changes }

func (c *Cluster) Addresses() int { return len(c.addresses) }

// Close ends the watch and closes the connections. A later request opens new ones.
func (c *Cluster) Close() {
	if c.endWatch != nil {
		c.endWatch()
		c.endWatch = nil
	}
	c.addresses[0].connections.CloseAll()
	c.watching.Wait()
}

// request turns off client-go's retries, which would spend the time of a request on one node.
func (c *Cluster) request(method string) *rest.Request {
	return c.addresses[0].client.Verb(method).Namespace(c.namespace).Resource("leases").MaxRetries(0).SetHeader("User-Agent", "leasehold-lock")
}

func (c *Cluster) send(ctx context.Context, request *rest.Request) (*coordinationv1.Lease, error) {
	var lease coordinationv1.Lease
	if err := request.Do(ctx).Into(&lease); err != nil {
		return nil, err
	}
	if lease.Name != c.name || lease.ResourceVersion == "" {
		return nil, errors.New("the answer is not the Lease")
	}
	lease.ManagedFields = nil // the server keeps them
	return &lease, nil
}

// settle starts the watch at an address that answers, and leaves one that fails.
func (c *Cluster) settle(ctx context.Context, err error) error {
	if err == nil {
		if c.endWatch == nil {
			ctx, end := context.WithCancel(context.Background())
			c.endWatch = end
			request := c.request(http.MethodGet).Param("watch", "true").Param("fieldSelector", "metadata.name="+c.name)
			c.watching.Go(func() { c.watch(ctx, request) })
		}
		return nil
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return err
	}
	left := c.addresses[0]
	c.Close()
	c.addresses = append(c.addresses[1:], left)
	if ctx.Err() != nil {
		return fmt.Errorf("%s: no answer within %v", left.url, requestTimeout)
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		err = failed.Err // without the path
	}
	return fmt.Errorf("%s: %w", left.url, err)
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
		select {
		case <-c.changes:
		default:
		}
		c.changes <- lease
	}
}

func (c *Cluster) missing() *coordinationv1.Lease {
	return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: c.namespace, Name: c.name}}
}

// isMissing does not count the 404 of a gateway that has lost its route.
func isMissing(err error) bool {
	return apierrors.IsNotFound(err) && !apierrors.IsUnexpectedServerError(err)
}

// refused reports whether a request had no effect, and whether the same request would get the same answer.
func refused(err error) bool {
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok {
		code := status.ErrStatus.Code
		return code/100 == 4 && code != http.StatusTooManyRequests && code != http.StatusRequestTimeout
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return untrusted
}
