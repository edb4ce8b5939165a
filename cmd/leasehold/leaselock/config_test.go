//go:build go1.25

package leaselock

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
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

func TestWriteIsNotResentAfterAProtocolError(t *testing.T) {
	s := newScene(t)
	var writes atomic.Int32
	listener, err := tls.Listen("tcp", "127.0.0.1:0", s.a.TLS)
	require.NoError(t, err)
	defer listener.Close()
	serve := func(conn net.Conn) { // the first request of all is /readyz
		defer conn.Close()
		_, _ = io.CopyN(io.Discard, conn, int64(len(http2.ClientPreface)))
		frames := http2.NewFramer(conn, conn)
		for err := frames.WriteSettings(); err == nil; {
			var frame http2.Frame
			switch frame, err = frames.ReadFrame(); {
			case err != nil || frame.Header().Type != http2.FrameHeaders:
			case frame.Header().StreamID == 1 && writes.Load() == 0:
				const status200 = 0x88 // RFC 7541, appendix A
				err = frames.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte{status200}, EndHeaders: true, EndStream: true})
			default:
				writes.Add(1)
				err = frames.WriteRSTStream(frame.Header().StreamID, http2.ErrCodeProtocol)
			}
		}
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go serve(conn)
		}
	}()
	s.files["kubeconfig"] = kubeconfigOf("cluster", "https://"+listener.Addr().String())
	for _, method := range []string{"PUT", "DELETE"} {
		_, err = s.load().do(method)
		assert.ErrorContains(t, err, "PROTOCOL_ERROR")
		assert.EqualValues(t, 1, writes.Swap(0), method)
	}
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

func TestChangedHostIsAnError(t *testing.T) {
	s := newScene(t).load()
	_, err := (&http.Client{Transport: s.config.Transport}).Get(s.b.URL)
	assert.ErrorContains(t, err, "is not the server of kubeconfig")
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
