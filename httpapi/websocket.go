package httpapi

import (
	"context"
	"io"
	"net/http"
	"strings"
	"time"

	"golang.org/x/net/websocket"

	"github.com/leasehold/leasehold/httpapi/media"
)

func isWebSocket(r *http.Request) bool {
	if !strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		return false
	}
	for _, value := range r.Header["Connection"] {
		for option := range strings.SplitSeq(value, ",") {
			if strings.EqualFold(strings.TrimSpace(option), "upgrade") {
				return true
			}
		}
	}
	return false
}

// closeTimeout limits how long closing a watch may block on the client.
const closeTimeout = time.Second

// serveWebSocket upgrades the connection and runs a watch over it. The upgrade fails with 403 unless the request has an Origin header, as browser requests do.
// The context passed to run is canceled when the client closes the connection. Messages from the client are ignored.
func serveWebSocket(ctx context.Context, q *request, out http.ResponseWriter, run func(ctx context.Context, out watchTransport)) {
	if w, ok := out.(*recordingWriter); ok {
		w.code = http.StatusSwitchingProtocols
		out = w.ResponseWriter
	}
	websocket.Handler(func(connection *websocket.Conn) {
		ctx, cancel := context.WithCancel(ctx)
		readerDone := make(chan struct{})
		go func() {
			defer close(readerDone)
			defer cancel()
			_, _ = io.Copy(io.Discard, connection)
		}()
		run(ctx, webSocketTransport{connection})
		_ = connection.SetDeadline(time.Now().Add(closeTimeout)) // sending the close frame or a pong may block on the client
		_ = connection.Close()
		<-readerDone
	}).ServeHTTP(out, q.http)
}

// webSocketTransport is the watchTransport for WebSockets. Each event is one message: text for JSON, and binary otherwise.
type webSocketTransport struct {
	connection *websocket.Conn
}

func (s webSocketTransport) write(accepted media.Accepted, frame []byte) error {
	message := accepted.Message(frame)
	if accepted.Encoding == media.JSON {
		return websocket.Message.Send(s.connection, string(message))
	}
	return websocket.Message.Send(s.connection, message)
}

func (s webSocketTransport) oneFramePerWrite() bool { return true }
func (s webSocketTransport) flush() error           { return nil }
func (s webSocketTransport) abort()                 { _ = s.connection.SetWriteDeadline(time.Now()) }
