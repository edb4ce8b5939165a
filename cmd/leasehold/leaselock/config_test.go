//go:build go1.25

package leaselock

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	v1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/tools/cache"
)

func status(code int, retryAfter string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		if retryAfter != "" {
			w.Header().Set("Retry-After", retryAfter)
		}
		w.WriteHeader(code)
	}
}

func TestFirstWriteFindsAWorkingServer(t *testing.T) {
	for name, prepare := range map[string]func(*scene){
		"a dead node":      func(s *scene) { s.a.kill() },
		"a silent node":    func(s *scene) { s.a.silent.Store(true) },
		"an unready node":  func(s *scene) { s.a.unready.Store(true) },
		"no node is ready": func(s *scene) { s.a.silent.Store(true); s.b.unready.Store(true) },
		"no proxy": func(s *scene) {
			s.a.kill()
			s.files["kubeconfig"] = kubeconfigOf("cluster", s.a.URL, "node-0", s.b.URL)
		},
		"only the proxy": func(s *scene) {
			s.a.silent.Store(true)
			s.files["kubeconfig"] = kubeconfigOf("cluster", s.b.URL, "node-0", s.a.URL)
		},
		"one server": func(s *scene) { s.files["kubeconfig"] = kubeconfigOf("default", s.b.URL+"/") },
		"a proxy of another cluster": func(s *scene) {
			s.b.unready.Store(true)
			s.files["kubeconfig"] = kubeconfigOf("cluster", startNode(s.t, "other", newKeyPair(s.t, "ca")).URL, "node-0", s.b.URL)
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			prepare(s)
			assert.Equal(t, "alice@b", s.load().must("PUT"))
		})
	}
}

func TestErrorNamesEachServer(t *testing.T) {
	s := newScene(t)
	s.files["ca.crt"] = newKeyPair(t, "other").cert
	_, err := s.load().do("PUT")
	for _, part := range []string{s.a.Listener.Addr().String() + ": ", s.b.Listener.Addr().String() + ": ", "x509"} {
		assert.ErrorContains(t, err, part)
	}
}

func TestRejectedWriteGoesToAnotherNode(t *testing.T) {
	s := newScene(t).connect()
	s.a.unready.Store(true)
	s.a.serve(status(503, "3600"))
	s.b.serve(func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) })
	assert.Equal(t, "payload", s.must("PUT"))
}

func TestAnOverloadedNodeIsLeft(t *testing.T) {
	s := newScene(t).connect()
	s.a.serve(status(http.StatusTooManyRequests, "1"))
	assert.Equal(t, "alice@b", s.must("PUT"))
}

func TestWriteWithAnUnknownOutcomeIsNotResent(t *testing.T) {
	for name, fail := range map[string]func(*node){
		"504":                     func(n *node) { n.serve(status(504, "")) },
		"500 with Retry-After":    func(n *node) { n.serve(status(500, "0")) },
		"503 without Retry-After": func(n *node) { n.serve(status(503, "")) },
		"a reset stream":          func(n *node) { n.serve(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }) },
		"a crash":                 func(n *node) { n.serve(func(http.ResponseWriter, *http.Request) { n.kill() }) },
		"silence":                 func(n *node) { n.silent.Store(true) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t).connect()
			s.a.unready.Store(true)
			fail(s.a)
			_, err := s.do("PUT")
			require.Error(t, err)
			assert.EqualValues(t, 1, s.a.requests.Load()+s.b.requests.Load())
			assert.Equal(t, "alice@b", s.must("PUT"))
		})
	}
}

// rawNode serves HTTP/2 frame by frame as the scene's only server, and counts the requests other than /readyz. It passes the first to fail,
// and responds to all others with 200. It closes a connection once fail returns an error.
type rawNode struct {
	requests atomic.Int32
	frames   atomic.Pointer[http2.Framer] // of the latest connection
	pong     chan struct{}                // gets a value when the client acknowledges a PING, or a connection ends
}

func (s *scene) startRawNode(readyz byte, fail func(frames *http2.Framer, stream uint32) error) *rawNode {
	n := &rawNode{pong: make(chan struct{}, 1)}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", s.a.TLS)
	require.NoError(s.t, err)
	s.t.Cleanup(func() { listener.Close() })
	signal := func() {
		select {
		case n.pong <- struct{}{}:
		default:
		}
	}
	serve := func(conn net.Conn) {
		defer signal()
		defer conn.Close()
		_, _ = io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface)))
		frames := http2.NewFramer(conn, conn)
		frames.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
		respond := func(stream uint32, status byte) error {
			defer n.frames.Store(frames)
			return frames.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: []byte{status}, EndHeaders: true, EndStream: true})
		}
		for err := frames.WriteSettings(); err == nil; {
			var frame http2.Frame
			frame, err = frames.ReadFrame()
			switch frame := frame.(type) {
			case *http2.PingFrame:
				if frame.IsAck() {
					signal()
				}
			case *http2.MetaHeadersFrame:
				switch {
				case frame.PseudoValue("path") == "/readyz":
					err = respond(frame.StreamID, readyz)
				case n.requests.Add(1) == 1 && fail != nil:
					err = fail(frames, frame.StreamID)
				default:
					err = respond(frame.StreamID, status200)
				}
			}
		}
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go serve(conn)
		}
	}()
	s.files["kubeconfig"] = kubeconfigOf("cluster", "https://"+listener.Addr().String())
	return n
}

const status200, status500 = 0x88, 0x8e // RFC 7541, appendix A

func goAwayBefore(frames *http2.Framer, stream uint32) error {
	return frames.WriteGoAway(stream-2, http2.ErrCodeNo, nil)
}

func reset(code http2.ErrCode) func(*http2.Framer, uint32) error {
	return func(frames *http2.Framer, stream uint32) error { return frames.WriteRSTStream(stream, code) }
}

func TestWriteIsResentOnlyIfHTTP2RefusedIt(t *testing.T) {
	for name, c := range map[string]struct {
		readyz byte
		fail   func(*http2.Framer, uint32) error
		err    string // "" if the write is resent
	}{
		"GOAWAY":                              {status200, goAwayBefore, ""},
		"GOAWAY of a node that was not ready": {status500, goAwayBefore, ""},
		"REFUSED_STREAM":                      {status200, reset(http2.ErrCodeRefusedStream), ""},
		"PROTOCOL_ERROR":                      {status200, reset(http2.ErrCodeProtocol), "PROTOCOL_ERROR"},
		"CANCEL":                              {status200, reset(http2.ErrCodeCancel), "CANCEL"},
		"GOAWAY that includes the write": {status200, func(frames *http2.Framer, stream uint32) error {
			_ = frames.WriteGoAway(stream, http2.ErrCodeNo, []byte("graceful shutdown GOAWAY; REFUSED_STREAM"))
			return io.EOF
		}, "127.0.0.1"},
	} {
		for _, method := range []string{"PUT", "DELETE"} { // with and without a body
			t.Run(name+"/"+method, func(t *testing.T) {
				s := newScene(t)
				n := s.startRawNode(c.readyz, c.fail)
				if _, err := s.load().do(method); c.err == "" {
					assert.NoError(t, err)
					assert.EqualValues(t, 2, n.requests.Load())
				} else {
					assert.ErrorContains(t, err, c.err)
					assert.EqualValues(t, 1, n.requests.Load())
				}
			})
		}
	}
}

func TestWriteIsResentIfItsConnectionEndsBeforeItIsSent(t *testing.T) {
	s := newScene(t)
	n := s.startRawNode(status200, nil)
	var once sync.Once
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		once.Do(func() {
			require.Eventually(t, func() bool { return n.frames.Load() != nil }, patience, time.Millisecond)
			require.NoError(t, n.frames.Load().WriteGoAway(1, http2.ErrCodeNo, nil))
			_ = n.frames.Load().WritePing(false, [8]byte{}) // from Go 1.27, a client closes an idle connection after GOAWAY
			select {
			case <-n.pong: // the client has read the GOAWAY
			case <-time.After(patience):
				t.Error("the client did not react to the GOAWAY")
			}
		})
	}})
	require.NoError(t, s.load().client.Put().Body([]byte("payload")).Do(ctx).Error())
	assert.EqualValues(t, 1, n.requests.Load())
}

func TestSilenceEndsAWatchAndMovesARead(t *testing.T) {
	s := newScene(t).connect()
	s.a.serve(func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	watch, err := s.client.Get().Stream(t.Context())
	require.NoError(t, err)
	defer watch.Close()
	s.a.silent.Store(true)
	assert.Equal(t, "alice@b", s.must("GET"))
	_, err = io.ReadAll(watch)
	assert.ErrorContains(t, err, "connection lost")
}

func TestInformerResumesAfterSilenceWithoutListing(t *testing.T) {
	s := newScene(t).connect()
	const lease = `{"type": "%s", "object": {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "x", "resourceVersion": "7"%s}}}`
	s.a.serve(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if !r.URL.Query().Has("watch") {
			fmt.Fprint(w, `{"apiVersion": "coordination.k8s.io/v1", "kind": "LeaseList", "metadata": {"resourceVersion": "6"}}`)
			return
		}
		fmt.Fprintf(w, lease, "ADDED", "")
		if r.URL.Query().Has("sendInitialEvents") {
			fmt.Fprintf(w, lease, "BOOKMARK", `, "annotations": {"k8s.io/initial-events-end": "true"}`)
		}
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	next := make(chan url.Values, 1)
	s.b.serve(func(_ http.ResponseWriter, r *http.Request) {
		next <- r.URL.Query()
		<-r.Context().Done()
	})
	informer := cache.NewSharedInformer(cache.NewListWatchFromClient(s.client, "leases", "default", fields.Everything()), &v1.Lease{}, 0)
	go informer.Run(t.Context().Done())
	require.Eventually(t, func() bool { return informer.LastSyncResourceVersion() == "7" }, patience, time.Millisecond)
	s.a.silent.Store(true)
	select {
	case query := <-next:
		assert.Equal(t, "true", query.Get("watch"))
		assert.Equal(t, "7", query.Get("resourceVersion"))
		assert.NotContains(t, query, "sendInitialEvents")
	case <-time.After(patience):
		t.Fatal("the informer did not reach the other node")
	}
}

// current returns the connection that the last request used.
func (s *scene) current() *connection {
	f := s.config.Transport.(*failover)
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.current
}

func TestThePreferredNodeIsLeftAfterSilenceButNotAfterIdleness(t *testing.T) {
	for want, end := range map[string]func(*scene){
		"node-0": func(s *scene) { s.current().base.CloseIdleConnections() }, // as after idleTimeout
		"node-1": func(s *scene) { s.a.silent.Store(true) },
	} {
		t.Run(want, func(t *testing.T) {
			s := newScene(t).connect()
			require.Eventually(t, func() bool { end(s); return !s.current().usable() }, patience, time.Millisecond)
			assert.Equal(t, want, s.config.Transport.(*failover).cluster.order(s.current())[0].context)
		})
	}
}

func TestARefusedOptionalRequestKeepsTheConnection(t *testing.T) {
	for _, code := range []int{http.StatusForbidden, http.StatusTooManyRequests, http.StatusBadGateway} {
		t.Run(http.StatusText(code), func(t *testing.T) {
			s := newScene(t).connect()
			s.a.serve(status(code, ""))
			c := s.current()
			c.opened = c.opened.Add(-2 * overloadPatience)
			require.Error(t, s.client.Get().Do(optional(t.Context())).Error())
			assert.True(t, c.usable())
			require.Error(t, s.client.Get().Do(t.Context()).Error())
			assert.False(t, c.usable())
		})
	}
}

func TestChangedHostIsAnError(t *testing.T) {
	s := newScene(t).load()
	_, err := (&http.Client{Transport: s.config.Transport}).Get(s.b.URL)
	assert.ErrorContains(t, err, "does not match the server in kubeconfig")
}

func TestFailoverNeedsNoDNS(t *testing.T) {
	s := newScene(t)
	var down atomic.Bool
	s.dialer.resolve = func(context.Context, string) ([]string, error) {
		if down.Load() {
			<-t.Context().Done()
		}
		return []string{"127.0.0.1"}, nil
	}
	s.files["kubeconfig"] = kubeconfigOf("node-0", s.a.URL, "node-1", strings.Replace(s.b.URL, "127.0.0.1", "pod.test", 1))
	s.connect()
	s.dialer.mu.Lock()
	prefetch := s.dialer.lookups["pod.test"]
	s.dialer.mu.Unlock()
	<-prefetch.done
	down.Store(true)
	s.a.kill()
	assert.Equal(t, "alice@b", s.must("GET"))
}

func TestDialerFollowsAPod(t *testing.T) {
	s := newScene(t)
	dial := func(verified bool, addresses ...string) error {
		s.dialer.resolve = func(context.Context, string) ([]string, error) {
			if addresses == nil {
				return nil, errors.New("no such host")
			}
			return addresses, nil
		}
		<-s.dialer.lookUp("pod.test", 0).done
		conn, err := s.dialer.dial(t.Context(), strings.Replace(s.a.URL, "https://127.0.0.1", "pod.test", 1), verified)
		if <-s.dialer.lookUp("pod.test", prefetchPeriod).done; err == nil {
			conn.Close()
		}
		return err
	}
	assert.ErrorContains(t, dial(true), "no such host")
	assert.ErrorContains(t, dial(true, "[former"), "[former", "an address that cannot be dialed")
	assert.NoError(t, dial(true, "127.0.0.1"), "the new address")
	assert.NoError(t, dial(true), "the remembered address")
	assert.ErrorContains(t, dial(false), "no such host", "without TLS, it may be another cluster's")
}

func TestAClientLeavesANodeThatForbidsItsRequests(t *testing.T) {
	s := newScene(t).connect()
	s.a.serve(status(http.StatusForbidden, ""))
	require.Eventually(t, func() bool {
		body, _ := s.do("PUT")
		return body == "alice@b"
	}, patience, stagger)
}
