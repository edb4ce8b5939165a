package rpc

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// Kinds of questions in these tests.
const (
	echo   byte = 2
	reject byte = 3
	fail   byte = 4
	silent byte = 5 // gets no answer
)

// callee is a node that answers, and counts its connections.
type callee struct {
	listener net.Listener
	silent   chan struct{} // gets a token for each silent call
	greeted  chan string   // gets the caller's hello for each connection
}

func (c *callee) Greet(_ net.Conn, hello []byte) (string, []byte, error) {
	c.greeted <- string(hello)
	if string(hello) == "stranger" {
		return "", []byte("no"), errors.New("not known here")
	}
	return string(hello), []byte("yes"), nil
}

func (c *callee) Admits(string) bool { return true }

func (c *callee) Answer(peer string, kind byte, payload []byte, reply Reply) {
	switch kind {
	case echo:
		reply.Done([]byte(peer+" says "), payload)
	case reject:
		reply.Reject("it does not suit")
	case fail:
		reply.Fail(errors.New("it broke half way"))
	case silent:
		c.silent <- struct{}{}
	}
}

// caller dials a callee whatever the peer's name, except for "nowhere".
type caller struct {
	name string
	to   *callee
}

func (c caller) Dial(ctx context.Context, peer string) (net.Conn, error) {
	if peer == "nowhere" {
		return nil, errors.New("no address is known")
	}
	return new(net.Dialer).DialContext(ctx, "tcp", c.to.listener.Addr().String())
}

func (c caller) Hello(string) []byte { return []byte(c.name) }

func (c caller) Greeted(peer string, hello []byte) error {
	if string(hello) != "yes" {
		return errors.New(peer + " refused the connection")
	}
	return nil
}

// connect starts a server, and returns it with a client that calls it under a name.
func connect(t *testing.T, name string) (*Client, *callee) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	called := &callee{listener: listener, silent: make(chan struct{}, 8), greeted: make(chan string, 8)}
	ctx, cancel := context.WithCancel(context.Background())
	server := NewServer(listener, called, hclog.NewNullLogger())
	done := make(chan struct{})
	go func() {
		defer close(done)
		server.Run(ctx)
	}()
	client := NewClient(ctx, caller{name, called}, 0, 0)
	t.Cleanup(func() {
		cancel()
		_ = listener.Close()
		client.Close()
		<-done
		server.Close()
	})
	return client, called
}

func TestAnErrorSaysWhetherAnythingCanHaveBeenDone(t *testing.T) {
	client, _ := connect(t, "a")
	answer, err := client.Ask(t.Context(), "b", echo, []byte("well"), []byte("?"))
	require.NoError(t, err)
	assert.Equal(t, "a says well?", string(answer))

	_, err = client.Ask(t.Context(), "b", reject)
	assert.ErrorIs(t, err, ErrNotApplied)
	assert.ErrorContains(t, err, "it does not suit")
	_, err = client.Ask(t.Context(), "b", fail)
	assert.ErrorIs(t, err, ErrUncertain)
	assert.ErrorContains(t, err, "it broke half way")
	_, err = client.Ask(t.Context(), "nowhere", echo)
	assert.ErrorIs(t, err, ErrNotApplied)

	client.Close()
	_, err = client.Ask(t.Context(), "b", echo)
	assert.ErrorIs(t, err, ErrNotApplied)
	assert.ErrorIs(t, err, ErrClosed)
}

func TestACallOnAConnectionThatEndsIsUncertainOnceItHasLeft(t *testing.T) {
	client, called := connect(t, "a")
	lost := make(chan error, 1)
	client.Call("b", silent, func(_ []byte, err error) { lost <- err })
	<-called.silent // the peer has it
	client.Hung("b")
	assert.ErrorIs(t, <-lost, ErrUncertain)

	_, err := client.Ask(t.Context(), "b", echo)
	require.NoError(t, err)
	assert.Len(t, called.greeted, 2, "the next call opens another connection")
}

func TestASlowCallDoesNotCloseAConnectionThatDeliversResponses(t *testing.T) {
	client, called := connect(t, "a")
	client.recent = time.Hour
	ask := func() {
		_, err := client.Ask(t.Context(), "b", echo)
		require.NoError(t, err)
	}
	ask()
	assert.True(t, client.Hung("b"))
	ask()
	assert.Len(t, called.greeted, 1)

	client.recent = time.Nanosecond
	assert.False(t, client.Hung("b"))
	ask()
	assert.Len(t, called.greeted, 2, "a silent connection is replaced")
}

func TestNothingIsAskedOfAPeerThatRefusesTheConnection(t *testing.T) {
	client, _ := connect(t, "stranger")
	_, err := client.Ask(t.Context(), "b", echo)
	assert.ErrorIs(t, err, ErrNotApplied)
	assert.ErrorContains(t, err, "refused the connection")
}
