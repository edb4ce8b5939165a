package httpapi

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// frames is an HTTP/2 client that sends single frames.
type frames struct {
	*http2.Framer
	connection net.Conn
	fields     bytes.Buffer
	encoder    *hpack.Encoder
}

func (d *door) speak(t *testing.T) *frames {
	connection := d.dial(t, "h2")
	f := &frames{Framer: http2.NewFramer(connection, connection), connection: connection}
	f.encoder = hpack.NewEncoder(&f.fields)
	_, err := io.WriteString(connection, http2.ClientPreface)
	require.NoError(t, err)
	require.NoError(t, f.WriteSettings())
	return f
}

// open begins a request on a stream.
func (f *frames) open(stream uint32, end bool, header ...string) error {
	f.fields.Reset()
	for i := 0; i < len(header); i += 2 {
		if err := f.encoder.WriteField(hpack.HeaderField{Name: header[i], Value: header[i+1]}); err != nil {
			return err
		}
	}
	return f.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: f.fields.Bytes(), EndStream: end, EndHeaders: true})
}

// drain reads until the server closes the connection, and returns the reason.
func (f *frames) drain() (reason error) {
	for {
		frame, err := f.ReadFrame()
		if err != nil {
			return errors.Join(reason, err)
		}
		if away, ok := frame.(*http2.GoAwayFrame); ok {
			reason = http2.ConnectionError(away.ErrCode)
		}
	}
}

func over2(method, path string, more ...string) []string {
	return append([]string{":method", method, ":scheme", "https", ":authority", "door", ":path", path, "authorization", "Bearer " + adminToken}, more...)
}

// TestStreamsOpenedAndResetAreCheap opens watches and resets each at once, so that they never count as concurrent streams.
func TestStreamsOpenedAndResetAreCheap(t *testing.T) {
	const (
		rounds         = 3
		streams        = 3 * maxStreams // in each round; net/http closes the connection when four times maxStreams wait for a handler
		bytesPerStream = 16 << 10
	)
	d := openDoor(t)
	watches, handlers := d.limits().watches, &countedHandler{Handler: d.server.Config.Handler}
	d.server.Config.Handler = handlers
	f := d.speak(t)
	f.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	watch := over2("GET", leasesPath+"?watch=true")

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	stream := uint32(1)
	for range rounds {
		func() {
			handlers.held.Lock()
			defer handlers.held.Unlock()
			for range streams {
				require.NoError(t, f.open(stream, true, watch...))
				require.NoError(t, f.WriteRSTStream(stream, http2.ErrCodeCancel))
				stream += 2
			}
			require.NoError(t, f.WritePing(false, [8]byte{}))
			nextFrame[*http2.PingFrame](t, f, 0) // the server has read the whole round
		}()
		require.NoError(t, f.open(stream, true, watch...))
		require.Equal(t, "200", nextFrame[*http2.MetaHeadersFrame](t, f, stream).PseudoValue("status"), "the connection still serves")
		require.NoError(t, f.WriteRSTStream(stream, http2.ErrCodeCancel))
		stream += 2
	}
	require.Eventually(t, func() bool { return handlers.running.Load() == 0 }, time.Minute, 20*time.Millisecond, "a reset ends its handler")
	runtime.ReadMemStats(&after)

	allocated := (after.TotalAlloc - before.TotalAlloc) / (rounds * streams)
	t.Logf("%d streams: %d calls of the handler, %d bytes allocated for each stream", rounds*streams, handlers.calls.Load(), allocated)
	assert.Greater(t, handlers.calls.Load(), int64(rounds), "no stream that was reset at once reached the handler")
	assert.False(t, handlers.tooMany.Load(), "more than maxStreams handlers ran at once")
	assert.Less(t, allocated, uint64(bytesPerStream))
	held, _ := watches.Held()
	assert.Zero(t, held, "closed watches free their slots")
	d.isWell(t)
}

type countedHandler struct {
	http.Handler
	calls, running atomic.Int64
	tooMany        atomic.Bool  // more than maxStreams calls have run at once
	held           sync.RWMutex // calls wait while it is locked, as on a busy server
}

func (h *countedHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.calls.Add(1)
	defer h.running.Add(-1)
	if h.running.Add(1) > maxStreams {
		h.tooMany.Store(true)
	}
	h.held.RLock()
	defer h.held.RUnlock()
	h.Handler.ServeHTTP(w, r)
}

// nextFrame skips frames until one of type F comes on a stream.
func nextFrame[F http2.Frame](t *testing.T, f *frames, stream uint32) F {
	for {
		frame, err := f.ReadFrame()
		require.NoError(t, err)
		if wanted, ok := frame.(F); ok && frame.Header().StreamID == stream {
			return wanted
		}
	}
}

// TestFramesThatCostLittleToSendAreNoBurden sends floods of cheap frames. Invalid frames end the connection.
func TestFramesThatCostLittleToSendAreNoBurden(t *testing.T) {
	d := openDoor(t)
	for name, flood := range map[string]func(f *frames) error{
		"settings": func(f *frames) error {
			return f.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 1 << 16})
		},
		"pings":         func(f *frames) error { return f.WritePing(false, [8]byte{}) },
		"continuations": func(f *frames) error { return f.WriteContinuation(1, false, make([]byte, 1<<10)) },
		"data to none":  func(f *frames) error { return f.WriteData(1, false, make([]byte, 1<<10)) },
		"windows":       func(f *frames) error { return f.WriteWindowUpdate(0, 1<<31-1) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := d.speak(t)
			if name == "continuations" {
				require.NoError(t, f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, EndStream: true}))
			}
			for i := 0; i < 20000 && flood(f) == nil; i++ {
			}
			if name != "settings" && name != "pings" { // the server answers these two, and keeps the connection
				assert.NotErrorIs(t, f.drain(), os.ErrDeadlineExceeded)
			}
			d.isWell(t)
		})
	}
}

// TestHeadersOfHTTP2AreReadStrictly sends header fields that HTTP/1 would split or fold.
func TestHeadersOfHTTP2AreReadStrictly(t *testing.T) {
	d := openDoor(t)
	user := []string{":method", "GET", ":scheme", "https", ":authority", "door", ":path", leasesPath, "authorization", "Bearer " + userToken}
	for name, more := range map[string][]string{
		"upper case":      {"Impersonate-User", "admin"},
		"a line's end":    {"x", "y\r\nauthorization: Bearer " + adminToken},
		"pseudo at last":  {"x", "y", ":method", "DELETE"},
		"second path":     {":path", "/livez"},
		"transfer coding": {"transfer-encoding", "chunked"},
		"connection":      {"connection", "upgrade", "upgrade", "websocket"},
		"a blank":         {"impersonate-user ", "admin"},
		"impersonation":   {"impersonate-user", "admin", "impersonate-group", "system:masters"},
	} {
		t.Run(name, func(t *testing.T) {
			f := d.speak(t)
			require.NoError(t, f.open(1, true, append(user[:len(user):len(user)], more...)...))
			code := f.answerOf(t, 1)
			assert.Contains(t, []string{"reset", "400", "403"}, code)
			d.isWell(t)
		})
	}
}

// answerOf returns the status code of a stream's answer, or reset.
func (f *frames) answerOf(t *testing.T, stream uint32) (code string) {
	decoder := hpack.NewDecoder(4096, func(field hpack.HeaderField) {
		if field.Name == ":status" {
			code = field.Value
		}
	})
	for {
		frame, err := f.ReadFrame()
		if err != nil {
			return "reset"
		}
		switch frame := frame.(type) {
		case *http2.HeadersFrame:
			_, err := decoder.Write(frame.HeaderBlockFragment())
			require.NoError(t, err)
			return code
		case *http2.RSTStreamFrame, *http2.GoAwayFrame:
			return "reset"
		}
	}
}

// TestSlowBodiesLeaveRoomForOthers opens many requests whose bodies never end.
func TestSlowBodiesLeaveRoomForOthers(t *testing.T) {
	d := openDoor(t)
	for range 50 {
		_, err := io.WriteString(d.dial(t, "http/1.1"), "POST "+leasesPath+" HTTP/1.1\r\n"+honest+"Content-Length: 3000000\r\n\r\n{")
		require.NoError(t, err)
	}
	f := d.speak(t)
	for i := range uint32(200) {
		require.NoError(t, f.open(2*i+1, false, over2("POST", leasesPath, "content-length", "3000000")...))
		require.NoError(t, f.WriteData(2*i+1, false, []byte("{")))
	}
	d.isWell(t)
}

// TestStrangersWhoTakeNoRefusalTakeNobodysPlace sends requests without credentials and does not read the answers. The refusals repeat so
// much of the request that the server cannot write them without waiting for the client.
func TestStrangersWhoTakeNoRefusalTakeNobodysPlace(t *testing.T) {
	d := openDoor(t, func(c *Config) { c.MaxInFlight = 5 })
	long := "?timeout=" + strings.Repeat("x", 8<<10)
	for range maxScrapes {
		for _, path := range []string{"/metrics", leasesPath} {
			f := d.speak(t)
			require.NoError(t, f.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize, Val: 0}))
			require.NoError(t, f.open(1, true, ":method", "GET", ":scheme", "https", ":authority", "door", ":path", path+long))
			f.answerOf(t, 1) // the answer has begun now
		}
	}
	assert.Equal(t, http.StatusOK, d.do(t, "GET", "/metrics", "").StatusCode)
	d.isWell(t)
}
