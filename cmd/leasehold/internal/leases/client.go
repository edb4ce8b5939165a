package leases

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/leasehold/leasehold/cmd/internal/dial"
	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
	"github.com/leasehold/leasehold/cmd/internal/kubeflags"
	"github.com/leasehold/leasehold/cmd/internal/leasestate"
)

const (
	connectTimeout = 5 * time.Second
	readyTimeout   = time.Second
	pageTimeout    = 20 * time.Second
	pageSize       = "1000"
)

// client reads Leases from one cluster.
type client struct {
	namespace, name, selector string
	home                      string // the context's namespace

	servers []server     // the first is in use
	version string       // the resourceVersion read so far; "" if a list is needed
	getOnly atomic.Bool  // the user may get the named Lease, but not list it
	ahead   atomic.Int64 // nanoseconds by which the server's clock is ahead
}

type server struct {
	kubeconfig.Context
	connections *http.Transport
	transport   http.RoundTripper // adds the credentials
}

func newClient(o options) (*client, error) {
	contexts, err := contextsOf(o.kube)
	if err != nil {
		return nil, err
	}
	c := &client{namespace: o.namespace, name: o.name, selector: o.selector, home: cmp.Or(contexts[0].Namespace, "default")}
	for _, at := range contexts {
		connections := &http.Transport{
			TLSHandshakeTimeout: connectTimeout,
			ForceAttemptHTTP2:   true,
			HTTP2:               &http.HTTP2Config{SendPingTimeout: connectTimeout, PingTimeout: connectTimeout},
		}
		transport, err := at.Transport(connections)
		if err != nil {
			return nil, err
		}
		connections.DialContext = dial.WithTimeout(connections.DialContext, connectTimeout)
		c.servers = append(c.servers, server{at, connections, transport})
	}
	return c, nil
}

// contextsOf returns the named context, or else the current one, and the other nodes of its cluster. A node that is named stays alone.
func contextsOf(flags *kubeflags.Flags) ([]kubeconfig.Context, error) {
	config, err := flags.Load()
	switch {
	case flags.InPod(err):
		return kubeflags.ServiceAccount()
	case err != nil:
		return nil, err
	case !kubeconfig.IsNode(flags.Context):
		return config.SameCluster(flags.Context)
	}
	node, err := config.Context(flags.Context)
	return []kubeconfig.Context{node}, err
}

// skipSilent moves on to the first server that serves, or back to the first one. A request to a frozen one would take longer to fail.
func (c *client) skipSilent(ctx context.Context) {
	if len(c.servers) < 2 {
		return
	}
	for range len(c.servers) {
		asking, cancel := context.WithTimeout(ctx, readyTimeout)
		serves := c.servers[0].Serves(asking)
		cancel()
		if serves {
			return
		}
		c.nextServer()
	}
}

// firstList tries each server once, and once more if the list's version expires between two pages. A user who may not search all
// namespaces for a name, such as the holder of one lock, gets the context's.
func (c *client) firstList(ctx context.Context) (all update, err error) {
	c.skipSilent(ctx)
	for range len(c.servers) {
		if all, err = c.list(ctx); needsList(err) {
			all, err = c.list(ctx)
		} else if codeOf(err) == http.StatusForbidden && c.name != "" && c.namespace == "" {
			c.namespace = c.home
			all, err = c.list(ctx)
		}
		if err == nil || permanent(err) {
			break
		}
		c.nextServer()
	}
	return all, err
}

func (c *client) list(ctx context.Context) (update, error) {
	all := update{kind: listed}
	query := url.Values{"limit": {pageSize}, "labelSelector": {c.selector}}
	began := time.Now()
	for {
		p, err := c.page(ctx, c.namespace, query, pageTimeout)
		if err != nil {
			return update{}, err
		}
		for _, item := range p.Items {
			all.leases = append(all.leases, item.lease())
		}
		if p.Metadata.Continue == "" {
			c.version = p.Metadata.ResourceVersion
			all.at = c.now().Add(-time.Since(began)) // all pages show the state at the first, however long they take
			return all, nil
		}
		query.Set("continue", p.Metadata.Continue)
	}
}

type page struct {
	Kind     string
	Metadata metav1.ListMeta
	Items    []object
}

func (c *client) page(ctx context.Context, namespace string, query url.Values, timeout time.Duration) (p page, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, silence(timeout))
	defer cancel()
	if c.getOnly.Load() {
		return c.pageOfOne(ctx, namespace)
	}
	err = c.decode(ctx, c.collection(namespace, query), &p)
	if codeOf(err) == http.StatusForbidden && c.name != "" && namespace != "" && c.selector == "" {
		p, err = c.pageOfOne(ctx, namespace)
		c.getOnly.Store(err == nil)
		return p, err
	}
	if err == nil && p.Kind != "LeaseList" {
		err = fmt.Errorf("the response from %s is not a list of Leases", c.servers[0].URL)
	}
	return p, err
}

// pageOfOne gets the named Lease, for a user who has only the permissions of leasehold lock. A watch from its version begins with the
// current state.
func (c *client) pageOfOne(ctx context.Context, namespace string) (page, error) {
	p := page{Metadata: metav1.ListMeta{ResourceVersion: "0"}}
	var one object
	err := c.decode(ctx, "namespaces/"+namespace+"/leases/"+c.name, &one)
	if r, ok := errors.AsType[*refusal](err); ok && r.Reason == metav1.StatusReasonNotFound {
		return p, nil
	}
	if err == nil && one.Metadata.Name != c.name {
		err = fmt.Errorf("the response from %s is not the requested Lease", c.servers[0].URL)
	}
	p.Items = []object{one}
	return p, err
}

func (c *client) decode(ctx context.Context, path string, into any) error {
	body, err := c.get(ctx, path)
	if err != nil {
		return err
	}
	defer body.Close()
	if err := json.NewDecoder(body).Decode(into); err != nil {
		return fmt.Errorf("failed to read Leases from %s: %w", c.servers[0].URL, cmp.Or(context.Cause(ctx), err))
	}
	return nil
}

// collection returns the path of the Leases of a namespace, or of all for "".
func (c *client) collection(namespace string, query url.Values) string {
	if c.name != "" { // in the probe too, so that a right to this one name is enough
		query.Set("fieldSelector", "metadata.name="+c.name)
	}
	if namespace == "" {
		return "leases?" + query.Encode()
	}
	return "namespaces/" + namespace + "/leases?" + query.Encode()
}

// get requests a path of the Lease API, and returns the body of a successful answer.
func (c *client) get(ctx context.Context, path string) (io.ReadCloser, error) {
	at := c.servers[0]
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, at.URL+"/apis/coordination.k8s.io/v1/"+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", "application/json")
	request.Header.Set("User-Agent", "leasehold-leases")
	sent := time.Now()
	response, err := at.transport.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", at.URL, cmp.Or(context.Cause(ctx), err))
	}
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		var status refusal
		_ = json.NewDecoder(io.LimitReader(response.Body, 1<<16)).Decode(&status) // a proxy may answer without a Status
		status.Code = int32(response.StatusCode)
		return nil, fmt.Errorf("%s responded with %d: %w", at.URL, status.Code, &status)
	}
	if date, err := http.ParseTime(response.Header.Get("Date")); err == nil {
		c.ahead.Store(int64(clockAhead(date, sent, time.Now())))
	}
	return response.Body, nil
}

// clockAhead estimates how far a server's clock is ahead. It wrote date, in whole seconds, between sent and received.
func clockAhead(date, sent, received time.Time) time.Duration {
	date = date.Add(time.Second / 2)
	if sent.Sub(date) <= leasestate.ClockTolerance && date.Sub(received) <= leasestate.ClockTolerance {
		return 0
	}
	return date.Sub(received)
}

// now returns the time by the server's clock.
func (c *client) now() time.Time { return time.Now().Add(time.Duration(c.ahead.Load())).UTC() }

func (c *client) nextServer() {
	c.disconnect()
	c.servers = append(c.servers[1:], c.servers[0])
}

func (c *client) disconnect() { c.servers[0].connections.CloseIdleConnections() }
