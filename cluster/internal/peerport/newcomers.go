package peerport

import (
	"context"
	"errors"
	"slices"
	"sync"
)

// maxHandshakes bounds the accepted connections that have not reached their consumer yet.
const maxHandshakes = 64

// errGaveWay says that a connection was the oldest newcomer when there was no place for a new one.
var errGaveWay = errors.New("connection closed to make room for a newer one: too many handshakes are in progress")

// newcomers are the accepted connections on the peer port that have not reached their consumer yet. Silent ones must not keep members
// out: if there are maxHandshakes of them, the oldest is closed for a new one. To push a member out, an attacker has to open that many
// connections while the member's handshake lasts: some thousands a second if the member is near.
type newcomers struct {
	places chan struct{} // holds one token for each newcomer

	mu  sync.Mutex // guards all, which has the oldest first
	all []*newcomer
}

// newcomer is one such connection. dismiss ends its context.
type newcomer struct{ dismiss context.CancelCauseFunc }

func newNewcomers() *newcomers { return &newcomers{places: make(chan struct{}, maxHandshakes)} }

// admit waits for a place for a new connection. The context that it returns ends with ctx, or when the connection must give way. The
// caller must call leave once it has finished with the connection.
func (s *newcomers) admit(ctx context.Context) (_ context.Context, leave func(), err error) {
	select {
	case s.places <- struct{}{}:
	default:
		s.dismissOldest()
		select {
		case s.places <- struct{}{}:
		case <-ctx.Done():
			return nil, nil, context.Cause(ctx)
		}
	}
	ctx, dismiss := context.WithCancelCause(ctx)
	one := &newcomer{dismiss}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(s.all, one)
	return ctx, func() {
		dismiss(nil)
		s.mu.Lock()
		s.all = slices.DeleteFunc(s.all, func(other *newcomer) bool { return other == one })
		s.mu.Unlock()
		<-s.places
	}, nil
}

func (s *newcomers) dismissOldest() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.all) > 0 {
		s.all[0].dismiss(errGaveWay)
	}
}
