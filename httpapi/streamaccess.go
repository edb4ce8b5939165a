package httpapi

import (
	"context"
	"errors"
	"net/http"
	"runtime/debug"
	"sync"
	"time"

	"github.com/leasehold/leasehold/httpapi/auth"
	"github.com/leasehold/leasehold/httpapi/internal/recheck"
)

// abortGracePeriod is how long a stream that is no longer authorized has to finish before it is aborted.
const abortGracePeriod = 8 * time.Second

// webSocketProtocolHeader can carry a WebSocket client's bearer token. Authentication removes the token from the header.
const webSocketProtocolHeader = "Sec-Websocket-Protocol"

// streamAccess periodically repeats the access checks for a long-running response, and ends the response once the same request would get 401 or 403.
type streamAccess struct {
	server *server
	q      *request
	action auth.Action
	ctx    context.Context
	cancel context.CancelFunc

	mu         sync.Mutex  // guards the fields below
	done       bool        // the response has ended, so the ResponseWriter must no longer be used
	abortTimer *time.Timer // nil while the stream is authorized
}

// runWhileAuthorized calls run with a context that is canceled with the request, or when the request loses its credentials or permission.
func (s *server) runWhileAuthorized(q *request, run func(context.Context)) {
	a := &streamAccess{server: s, q: q, action: q.action()}
	a.ctx, a.cancel = context.WithCancel(q.context())
	defer a.finish()
	defer recheck.Start(a.recheckAccess)()
	run(a.ctx)
}

// recheckAccess reports whether the stream is still authorized. If not, it starts to terminate the stream.
//
// The stream is closed cleanly if possible, so that client-go resumes the watch. After an ERROR event, an HTTP/2 stream reset or a 401, client-go would list
// all objects again.
func (a *streamAccess) recheckAccess() bool {
	err := a.check()
	if err == nil || errors.Is(err, auth.ErrUndecided) {
		return true
	}
	a.server.logger.Debug("closing a watch or stream whose client is no longer authorized", "from", a.q.http.RemoteAddr, "path", a.q.http.URL.Path, "error", err)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.done {
		return false
	}
	a.abortTimer = time.AfterFunc(abortGracePeriod, a.abortStream)
	// If the only problem is the client certificate, do not end the stream yet: the client would resume on the same connection and get 401. The server
	// will soon close the whole connection instead (see auth.Authenticator.CertificateLost), and the client can then present a new certificate.
	if !errors.Is(err, auth.ErrUnknownCertificate) || errors.Is(err, auth.ErrUnknownToken) {
		a.cancel()
	}
	return false
}

// check repeats the pipeline's access checks, without its metrics and audit events.
func (a *streamAccess) check() (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			a.server.logger.Error("request panicked", "path", a.q.http.URL.Path, "cause", cause, "stack", string(debug.Stack()))
			err = errPanicked
		}
	}()
	r, authorizer := a.q.http, a.server.config.Rights
	if a.q.webSocketProtocols != nil {
		r = r.Clone(a.ctx)
		r.Header[webSocketProtocolHeader] = a.q.webSocketProtocols
	}
	if cancelable, ok := authorizer.(auth.Cancelable); ok {
		ctx, cancel := recheck.Context(a.ctx)
		defer cancel()
		authorizer = recheckAuthorizer{cancelable, ctx}
	}
	user, err := a.server.config.Reauthenticator.Authenticate(r)
	if err == nil && user != nil {
		user, err = auth.Impersonate(authorizer, user, r.Header, a.action)
	}
	if err != nil {
		return err
	}
	return auth.Authorise(authorizer, user, a.action)
}

func (a *streamAccess) abortStream() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.done {
		a.cancel()
		slowReader{a.q}.Abort()
	}
}

func (a *streamAccess) finish() {
	a.cancel()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.done = true
	if a.abortTimer != nil && a.abortTimer.Stop() {
		_ = http.NewResponseController(a.q.out).SetWriteDeadline(time.Now().Add(closeTimeout)) // limit the time for net/http to end the body
	}
}

type recheckAuthorizer struct {
	auth.Cancelable
	ctx context.Context
}

// Ask implements auth.Delegating. It uses r.ctx, so that a call to a remote authorizer is canceled with the recheck.
func (r recheckAuthorizer) Ask(user *auth.User, action *auth.Action) (allowed bool, reason string, err error) {
	return r.AskContext(r.ctx, user, action)
}
