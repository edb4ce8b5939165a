package bench

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/cmd/internal/kubeconfig"
)

// Target is the server under measurement: one URL for each node, so that the load reaches all of them and the CPU of all is read.
type Target struct {
	URLs  []string
	Token string
	TLS   *tls.Config
	// Etcd is where the modes etcd-* send their load.
	Etcd Etcd
	// PIDs are the server's processes on this machine. Without any, CPU and memory are read from the metrics at URLs.
	PIDs []int

	contexts []kubeconfig.Context // how to reach each URL, if a kubeconfig says so
}

// client calls one node. Like client-go it offers HTTP/2 and HTTP/1.1, and the server chooses. Concurrent requests share a connection
// with the former; with the latter each has its own, which stays open for the next.
type client struct {
	way         http.RoundTripper
	connections *http.Transport // below way
	base        *url.URL
	auth        []string
}

// dial returns n clients, spread evenly over the nodes. Each connects when first used.
func (t Target) dial(n int) ([]*client, error) {
	clients := make([]*client, n)
	for i := range clients {
		base, err := url.Parse(t.URLs[i%len(t.URLs)])
		if err != nil {
			return nil, err
		}
		connection := &http.Transport{TLSClientConfig: t.TLS.Clone(), ForceAttemptHTTP2: true, DisableCompression: true, MaxIdleConnsPerHost: math.MaxInt}
		var way http.RoundTripper = connection
		if len(t.contexts) > 0 {
			if way, err = t.contexts[i%len(t.contexts)].Transport(connection); err != nil {
				return nil, err
			}
		}
		clients[i] = &client{base: base, way: way, connections: connection}
		if t.Token != "" {
			clients[i].auth = []string{"Bearer " + t.Token}
		}
	}
	return clients, nil
}

func hangUp(clients []*client) {
	for _, c := range clients {
		c.connections.CloseIdleConnections()
	}
}

// call holds the parts of a request that stay the same, so that they are made only once.
type call struct {
	client *client
	method string
	url    *url.URL
	header http.Header
}

// prepare returns a call. The path may have a query.
func (c *client) prepare(method, path, contentType, accept string) *call {
	u := *c.base
	u.Path, u.RawQuery, _ = strings.Cut(path, "?")
	header := http.Header{"User-Agent": {"leasehold-bench"}, "Accept": {accept}}
	if contentType != "" {
		header["Content-Type"] = []string{contentType}
	}
	if c.auth != nil {
		header["Authorization"] = c.auth
	}
	return &call{client: c, method: method, url: &u, header: header}
}

// named returns the same call for one object of the call's collection.
func (c call) named(name string) *call {
	u := *c.url
	u.Path += "/" + name
	c.url = &u
	return &c
}

// statusError is an answer with a status other than 2xx, or a watch that was refused.
type statusError struct {
	code int
	body string
}

func (e *statusError) Error() string {
	return fmt.Sprintf("status %d: %s", e.code, e.body)
}

// refusalText returns the message of a Status in protobuf, and any other body as it is.
func refusalText(body []byte) string {
	var envelope runtime.Unknown
	var status metav1.Status
	if raw, ok := bytes.CutPrefix(body, []byte("k8s\x00")); ok && envelope.Unmarshal(raw) == nil && status.Unmarshal(envelope.Raw) == nil {
		return status.Message
	}
	return string(body)
}

// send sends the call and stores the body of the answer in reply. Any answer but 2xx is a *statusError.
func (c *call) send(ctx context.Context, body []byte, reply *bytes.Buffer) error {
	response, err := c.open(ctx, body)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	reply.Reset()
	if _, err := reply.ReadFrom(response.Body); err != nil {
		return err
	}
	if response.StatusCode/100 != 2 {
		return &statusError{response.StatusCode, clip(refusalText(reply.Bytes()), 300)}
	}
	return nil
}

// open sends the call and returns the answer with its body unread.
func (c *call) open(ctx context.Context, body []byte) (*http.Response, error) {
	request := (&http.Request{
		Method: c.method, URL: c.url, Host: c.url.Host, Header: c.header,
	}).WithContext(ctx)
	if body != nil {
		request.Body = io.NopCloser(bytes.NewReader(body))
		request.ContentLength = int64(len(body))
		request.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(body)), nil }
	}
	return c.client.way.RoundTrip(request)
}

func clip(text string, limit int) string {
	text = strings.TrimSpace(text)
	if len(text) > limit {
		return text[:limit] + "..."
	}
	return text
}
