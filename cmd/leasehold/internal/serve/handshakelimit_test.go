package serve

import (
	"bytes"
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/test/bufconn"
)

// greeting serves TLS behind a handshakeListener with one slot.
func greeting(t *testing.T) (address string) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Listener = &handshakeListener{server.Listener, newHandshakeScheduler(1)}
	server.StartTLS()
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func greet(address string) error {
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: time.Minute}, "tcp", address, &tls.Config{InsecureSkipVerify: true})
	if err == nil {
		err = conn.Close()
	}
	return err
}

// In real time, the last handshakes could wait longer than handshakeQueueTimeout on a busy machine.
func TestHellosAreAnsweredOneByOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var computing atomic.Int32
		listener := bufconn.Listen(1 << 16)
		server := &httptest.Server{Listener: &handshakeListener{listener, newHandshakeScheduler(1)}, Config: &http.Server{}}
		server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			assert.EqualValues(t, 1, computing.Add(1))
			time.Sleep(2 * time.Millisecond) // every other handshake starts meanwhile, if the listener allows it
			computing.Add(-1)
			return nil, nil
		}}
		server.StartTLS()
		defer server.Close()
		var all sync.WaitGroup
		for range 50 {
			conn, err := listener.Dial()
			require.NoError(t, err)
			defer conn.Close()
			all.Go(func() { assert.NoError(t, tls.Client(conn, &tls.Config{InsecureSkipVerify: true}).Handshake()) })
		}
		all.Wait()
	})
}

// In TLS 1.2 the server reads and writes once more than in TLS 1.3 before the handshake is complete.
func TestOpenConnectionsOfEitherTLSVersionHoldNoTurn(t *testing.T) {
	address := greeting(t)
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13, tls.VersionTLS12} {
		conn, err := tls.Dial("tcp", address, &tls.Config{InsecureSkipVerify: true, MaxVersion: version})
		require.NoError(t, err)
		defer conn.Close()
	}
	assert.NoError(t, greet(address))
}

func TestWhoSaysHalfAHelloHoldsNobodyUp(t *testing.T) {
	address := greeting(t)
	for _, words := range []string{"\x16\x03\x01\x02\x00\x01", "GET / HTTP/1.1\r\n\r\n", "\x00\x00\x00\x00\x00\x00"} {
		conn, err := net.Dial("tcp", address)
		require.NoError(t, err)
		defer conn.Close()
		_, err = conn.Write([]byte(words))
		require.NoError(t, err)
		assert.NoError(t, greet(address), "%q", words)
	}
}

func TestAHelloQueuesOnceHoweverManyReadsItTakes(t *testing.T) {
	turns, order := newHandshakeScheduler(1), make(chan string, 8)
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Listener = &handshakeListener{server.Listener, turns}
	server.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		order <- hello.ServerName
		return nil, nil
	}}
	server.StartTLS()
	defer server.Close()
	own, err := turns.acquire(handshakeSource{}, nil)
	require.NoError(t, err)
	var all sync.WaitGroup
	for i, name := range "abcdefgh" {
		all.Go(func() {
			conn, err := tls.Dial("tcp", server.Listener.Addr().String(), &tls.Config{InsecureSkipVerify: true, ServerName: string(name)})
			if assert.NoError(t, err) {
				conn.Close()
			}
		})
		require.Eventually(t, func() bool {
			turns.mu.Lock()
			defer turns.mu.Unlock()
			return turns.waiting.Len() == i+1
		}, time.Minute, time.Millisecond)
	}
	turns.returnSlot(own)
	all.Wait()
	got := ""
	for len(order) > 0 {
		got += <-order
	}
	assert.Equal(t, "hagbfced", got, "the newest and the oldest take turns")
}

func TestClientsAtOneAddressAreTheSameSourceOnlyWithTheSameTLSSettings(t *testing.T) {
	turns := newHandshakeScheduler(1)
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Listener = &handshakeListener{server.Listener, turns}
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	own, err := turns.acquire(handshakeSource{}, nil)
	require.NoError(t, err)
	var all sync.WaitGroup
	for _, protocols := range [][]string{{"http/1.1"}, {"http/1.1"}, {"http/1.1"}, {"h2", "http/1.1"}, {"h2", "http/1.1"}} {
		all.Go(func() {
			conn, err := tls.Dial("tcp", server.Listener.Addr().String(), &tls.Config{InsecureSkipVerify: true, NextProtos: protocols})
			if assert.NoError(t, err) {
				conn.Close()
			}
		})
	}
	require.Eventually(t, func() bool {
		turns.mu.Lock()
		defer turns.mu.Unlock()
		return turns.waiting.Len() == 5
	}, time.Minute, time.Millisecond)
	var sizes []int
	turns.mu.Lock()
	for from, waiters := range turns.waitingBySource {
		assert.True(t, from.address.IsLoopback(), from.address)
		sizes = append(sizes, waiters.Len())
	}
	turns.mu.Unlock()
	assert.ElementsMatch(t, []int{3, 2}, sizes)
	turns.returnSlot(own)
	all.Wait()
}

func TestTheEndsOfRecordsAreFoundWithReadsOfAnySize(t *testing.T) {
	var stream []byte
	var ends []int
	for _, length := range []int{300, 1, 0, 20} {
		stream = slices.Concat(stream, []byte{22, 3, 1, byte(length >> 8), byte(length)}, bytes.Repeat([]byte{1}, length))
		ends = append(ends, len(stream))
	}
	for size := 1; size <= len(stream); size++ {
		var r tlsRecordScanner
		at := 0
		for read := range slices.Chunk(stream, size) {
			want := slices.ContainsFunc(ends, func(end int) bool { return at < end && end <= at+len(read) })
			require.Equal(t, want, r.consume(read), "%d bytes at %d", len(read), at)
			at += len(read)
		}
		require.Equal(t, 300, r.firstRecordLength, "reads of %d bytes", size)
	}
}
