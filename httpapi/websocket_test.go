package httpapi

import (
	"bufio"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

// taken is an answer whose connection can be hijacked.
type taken struct {
	http.ResponseWriter
	connection net.Conn
}

func (t taken) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return t.connection, bufio.NewReadWriter(bufio.NewReader(t.connection), bufio.NewWriter(t.connection)), nil
}

// A finished watch keeps its slot until its connection is closed, and closing begins with a message to the client.
func TestAWebsocketEndsThoughItsClientReadsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, connection := net.Pipe() // without a buffer: each write waits for the reader
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		for name, value := range map[string]string{
			"Origin": "http://localhost", "Connection": "Upgrade", "Upgrade": "websocket",
			"Sec-Websocket-Version": "13", "Sec-Websocket-Key": "MDEyMzQ1Njc4OWFiY2RlZg==",
		} {
			r.Header.Set(name, value)
		}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			serveWebSocket(t.Context(), &request{http: r}, taken{httptest.NewRecorder(), connection}, func(context.Context, watchTransport) {})
		}()
		answer, err := http.ReadResponse(bufio.NewReader(client), r)
		require.NoError(t, err)
		require.Equal(t, http.StatusSwitchingProtocols, answer.StatusCode)
		<-ended // without this, synctest reports a deadlock
	})
}
