package leaselock

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
)

const (
	// maxAttempts bounds the connections that one request tries.
	maxAttempts = 3
	// reloadPeriod is the least time between two reads of the kubeconfig.
	reloadPeriod = 2 * time.Second
	// searchPause follows a search that found no ready server, to limit TLS handshakes during an outage.
	searchPause = time.Second
	// overloadPatience is the least age of a connection that is left after a 403 or 429, for the same reason.
	overloadPatience = 3 * time.Second
)

// refused matches the errors of HTTP/2 for a request that the server did not process (RFC 9113, section 8.7). They have no type.
var refused = regexp.MustCompile(`^http2: Transport: cannot retry err \[` +
	`(http2: Transport received Server's graceful shutdown GOAWAY\]|stream error: stream ID \d+; REFUSED_STREAM)`)

// LoadConfig reads a kubeconfig file and returns a client configuration that fails over between the nodes of a Leasehold cluster. The nodes are
// the contexts named node-* that have the same user and CAs as the current context; "leasehold kubeconfig" writes such a file. If the current
// context is a load balancer, it is tried last, or not at all if it is on localhost and the nodes are remote. LoadConfig succeeds even if no
// server is reachable. It logs the servers with klog, and warns about unused contexts that appear to belong to the same cluster.
//
//   - Clients switch to another node if the current node is unavailable or overloaded, or does not respond on its HTTP/2 connection for about 2 s.
//     Watches on an unresponsive connection are closed and can be resumed. The round-trip time to the nodes must be below 1 s.
//   - A write is retried only if it is known to have had no effect. If its outcome is unknown, the error is returned to the caller.
//   - While clients are active, the kubeconfig and the files that it references are reloaded within seconds of a change. The previous
//     configuration stays in use, and an error is logged, if the new one does not work, lacks a permission for Leases that is in use, shares
//     no CA with it, or shares no node with it.
//   - A write by client-go's elector fails if it succeeds so late that a leader with the default timings could outlive its Lease: 1.5 to 2.5 s
//     after the start of the renewal, with a LeaseDuration of 15 s. With 25 s, no write fails for that reason.
//
// All clients created from the returned config share one connection. You may set fields such as Timeout, QPS and WrapTransport. Do not
// change Transport, Host, Dial, Proxy, or the TLS and authentication fields, because Transport contains the servers and credentials.
func LoadConfig(kubeconfig string) (*rest.Config, error) {
	return loadConfig(kubeconfig, newDialer())
}

func loadConfig(kubeconfig string, d *dialer) (*rest.Config, error) {
	if kubeconfig == "" { // the default kubeconfig is usually that of Kubernetes, which has another Lease of the same name
		return nil, errors.New("load kubeconfig: the path is empty")
	}
	path, err := filepath.Abs(kubeconfig)
	var c *cluster
	if err == nil {
		c, err = readCluster(path, "")
	}
	if err != nil {
		return nil, fmt.Errorf("load kubeconfig %q: %w", kubeconfig, err)
	}
	c.log("Loaded the kubeconfig", path)
	d.prefetch(c)
	url := c.servers[0].url
	return &rest.Config{Host: url.String(), Transport: &failover{path: path, host: url.Host, dialer: d, cluster: c}}, nil
}

// failover sends requests over one connection, and replaces it after a failure or a change of the kubeconfig.
type failover struct {
	path, host string
	dialer     *dialer
	uses       uses
	lateWrites lateWrites

	mu        sync.Mutex // guards the fields below
	cluster   *cluster
	current   *connection // nil before the first
	search    *search     // nil while none runs
	searchAt  time.Time   // the earliest start of the next search
	reloading chan struct{}
	reloadAt  time.Time
	warnAt    time.Time
}

// search is the search for a connection. It outlives the requests that wait for it, so that short timeouts cannot starve it.
type search struct {
	done  chan struct{} // closed after the other fields are set
	found *connection
	err   error
}

func (f *failover) RoundTrip(request *http.Request) (*http.Response, error) {
	var body []byte
	if request.Body != nil {
		var err error
		body, err = io.ReadAll(request.Body)
		if request.Body.Close(); err != nil {
			return nil, err
		}
	}
	if request.URL.Host != f.host {
		return nil, fmt.Errorf("request host %q does not match the server in kubeconfig %q: do not change the Host of the rest.Config", request.URL.Host, f.path)
	}
	if !isForLeases(request.URL.Path) {
		return f.sendToAny(request, body)
	}
	byLead := request.Context().Value(leadKey{}) != nil
	byClientGo := !byLead && sentByClientGo()
	f.uses.note(request, byLead || byClientGo)
	if byClientGo {
		return f.sendForElector(request, body)
	}
	return f.sendToAny(request, body)
}

// sendToAny repeats a request on another connection while it has had no effect.
func (f *failover) sendToAny(request *http.Request, body []byte) (*http.Response, error) {
	for attempt := 1; ; attempt++ {
		c, err := f.connection(request.Context())
		if err != nil {
			return nil, err
		}
		response, repeatable, err := send(c, request, body)
		if !repeatable || response != nil && !c.ready() || attempt == maxAttempts || request.Context().Err() != nil {
			if response != nil && response.StatusCode == http.StatusOK && request.Method == http.MethodGet {
				response.Body = watchBody{response.Body, f}
			}
			return response, err
		}
		if response != nil {
			response.Body.Close()
		}
	}
}

// CancelRequest keeps client-go from logging a warning at each timeout. The request's context cancels it.
func (f *failover) CancelRequest(*http.Request) {}

// send makes one attempt, and retires c if its server has failed. repeatable means that the attempt failed and had no effect.
func send(c *connection, original *http.Request, body []byte) (response *http.Response, repeatable bool, err error) {
	// The transport reports each header before it sends it. Once it has failed, it sends no more, unless the request was canceled.
	var began atomic.Bool
	ctx := httptrace.WithClientTrace(original.Context(), &httptrace.ClientTrace{WroteHeaderField: func(string, []string) { began.Store(true) }})
	request := original.Clone(ctx)
	request.URL.Host, request.Host = c.server.url.Host, ""
	read := request.Method == http.MethodGet || request.Method == http.MethodHead
	// HTTP/2 resends a request after a PROTOCOL_ERROR, which does not prove that it had no effect, unless it cannot rewind the body.
	request.Body, request.GetBody = nil, nil
	if !read || len(body) > 0 {
		request.Body = io.NopCloser(bytes.NewReader(body))
	}
	response, err = c.authenticated.RoundTrip(request)
	switch {
	case err != nil && errors.Is(ctx.Err(), context.Canceled):
		return nil, false, err
	case err != nil:
		c.retire()
		return nil, read || !began.Load() || refused.MatchString(err.Error()), fmt.Errorf("%s: %w", c.server.url.Host, err)
	case response.StatusCode == http.StatusServiceUnavailable:
		c.retire()
		return response, read || response.Header.Get("Retry-After") != "", nil // see docs/concepts/consistency.md
	case ctx.Value(optionalKey{}) != nil:
	case response.StatusCode >= http.StatusInternalServerError, response.StatusCode == http.StatusUnauthorized:
		c.retire()
		if !read {
			response.Header.Del("Retry-After") // client-go resends after any 5xx that has it
		}
	case response.StatusCode == http.StatusTooManyRequests, response.StatusCode == http.StatusForbidden: // each node has its own RBAC files
		if time.Since(c.opened) > overloadPatience {
			c.retire()
		}
	}
	return response, false, nil
}

type optionalKey struct{}

// optional marks reads that the caller can do without. No response but 503 makes the client leave its node.
func optional(ctx context.Context) context.Context {
	return context.WithValue(ctx, optionalKey{}, true)
}

// watchBody is the body of a read, which may be a watch. Its client may send no other request, so its events start reloads too. It reports
// an unanswered ping as a timeout, after which an informer resumes its watch. Otherwise it would list again.
type watchBody struct {
	io.ReadCloser
	owner *failover
}

func (b watchBody) Read(data []byte) (int, error) {
	b.owner.reloadIfDue()
	n, err := b.ReadCloser.Read(data)
	if err != nil && err.Error() == "http2: client connection lost" {
		err = fmt.Errorf("%v: %w", err, os.ErrDeadlineExceeded)
	}
	return n, err
}

func (f *failover) reloadIfDue() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.reloading == nil && time.Now().After(f.reloadAt) {
		f.reloading = make(chan struct{})
		go f.reload(f.cluster)
	}
}

// connection returns the connection in use, or waits for a new one.
func (f *failover) connection(ctx context.Context) (*connection, error) {
	f.reloadIfDue()
	f.mu.Lock()
	if c := f.current; c.usable() {
		f.mu.Unlock()
		return c, nil
	}
	if f.search == nil {
		f.search = &search{done: make(chan struct{})}
		go f.find(f.search, f.searchAt, f.reloading)
	}
	s := f.search
	f.mu.Unlock()
	select {
	case <-s.done:
		return s.found, s.err
	case <-ctx.Done():
		return nil, fmt.Errorf("no server in the kubeconfig has responded: %w", ctx.Err())
	}
}

func (f *failover) find(s *search, start time.Time, reloading <-chan struct{}) {
	defer close(s.done)
	time.Sleep(time.Until(start))
	if reloading != nil { // after an idle period, the former credentials may have expired
		select {
		case <-reloading:
		case <-time.After(2 * stagger):
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if c, last := f.cluster, f.current; !last.usable() {
		f.mu.Unlock()
		s.found, s.err = connect(f.dialer, c.order(last))
		f.mu.Lock()
	}
	if f.current.usable() { // from a reload
		s.found.retire()
		s.found, s.err = f.current, nil
	}
	if s.err == nil {
		f.current = s.found
	}
	if s.err != nil || !s.found.ready() {
		f.searchAt = time.Now().Add(searchPause)
	}
	f.search = nil
}

// reload has its own goroutine, so that a slow file system or a faulty kubeconfig does not delay requests.
func (f *failover) reload(current *cluster) {
	f.dialer.prefetch(current)
	next, c, err := f.readChange(current)
	f.mu.Lock()
	warn := err != nil && time.Now().After(f.warnAt)
	if warn {
		f.warnAt = time.Now().Add(time.Minute)
	}
	if next != nil {
		f.current.retire()
		f.cluster, f.current, f.warnAt = next, c, time.Time{}
	}
	close(f.reloading)
	f.reloading, f.reloadAt = nil, time.Now().Add(reloadPeriod)
	f.mu.Unlock()
	if warn {
		klog.ErrorS(err, "Did not reload the kubeconfig", "path", f.path)
	} else if next != nil {
		next.log("Reloaded the kubeconfig", f.path)
	}
}

// readChange returns the changed kubeconfig with a connection that proves it to work, or nil if nothing has changed.
func (f *failover) readChange(current *cluster) (*cluster, *connection, error) {
	if info, err := os.Stat(f.path); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
		return nil, nil, err
	}
	name := current.servers[0].context // also after kubectl config use-context
	next, err := readCluster(f.path, name)
	if err != nil || next.digest == current.digest {
		return nil, nil, err
	}
	if again, err := readCluster(f.path, name); err != nil || again.digest != next.digest { // next may mix two versions of the files
		return nil, nil, err
	}
	if err := current.checkSuccessor(next); err != nil {
		return nil, nil, err
	}
	c, err := connect(f.dialer, next.order(nil))
	if err != nil {
		return nil, nil, err
	}
	if c.status == http.StatusUnauthorized {
		c.retire()
		return nil, nil, fmt.Errorf("server %s rejected the new credentials", c.server.url.Host)
	}
	if err := f.uses.check(f.dialer, current, c); err != nil {
		c.retire()
		return nil, nil, err
	}
	return next, c, nil
}
