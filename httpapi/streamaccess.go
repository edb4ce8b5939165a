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

// abortAfter is how long a stream that has lost its access may take to end, before it is cut off.
const abortAfter = 8 * time.Second

// socketProtocols is the header from which authentication removes a WebSocket's token.
const socketProtocols = "Sec-Websocket-Protocol"

// streamAccess ends a long response once its request would get 401 or 403.
type streamAccess struct {
	server *server
	q      *request
	action auth.Action
	ctx    context.Context
	cancel context.CancelFunc

	mu    sync.Mutex  // guards what follows
	done  bool        // the ResponseWriter must no longer be used
	abort *time.Timer // nil while the stream has access
}

// whileAllowed runs a stream. Its context ends with the request, or when the request has lost its credentials or permission.
func (s *server) whileAllowed(q *request, run func(context.Context)) {
	a := &streamAccess{server: s, q: q, action: q.action()}
	a.ctx, a.cancel = context.WithCancel(q.context())
	defer a.finish()
	defer recheck.Start(a.keep)()
	run(a.ctx)
}

// keep reports whether the stream may go on, and ends it otherwise.
//
// client-go's reflector resumes a watch after the end of its body or of its connection. It lists again after an ERROR event, the reset of
// an HTTP/2 stream, or a 401.
func (a *streamAccess) keep() bool {
	err := a.check()
	if err == nil || errors.Is(err, auth.ErrUndecided) {
		return true
	}
	a.server.logger.Debug("ending a stream that has lost its access", "from", a.q.http.RemoteAddr, "path", a.q.http.URL.Path, "error", err)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.done {
		return false
	}
	a.abort = time.AfterFunc(abortAfter, a.cutOff)
	// With an invalid certificate the client would resume on the same connection, and get 401. So the server gets time to close that
	// first: see auth.Authenticator.CertificateLost.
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
	r, rights := a.q.http, a.server.config.Rights
	if a.q.protocols != nil {
		r = r.Clone(a.ctx)
		r.Header[socketProtocols] = a.q.protocols
	}
	if cluster, ok := rights.(auth.Cancelable); ok {
		ctx, cancel := recheck.Context(a.ctx)
		defer cancel()
		rights = recheckRights{cluster, ctx}
	}
	user, err := a.server.config.Reauthenticator.Authenticate(r)
	if err == nil && user != nil {
		user, err = auth.Impersonate(rights, user, r.Header, a.action)
	}
	if err != nil {
		return err
	}
	return auth.Authorise(rights, user, a.action)
}

func (a *streamAccess) cutOff() {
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
	if a.abort != nil && a.abort.Stop() {
		_ = http.NewResponseController(a.q.out).SetWriteDeadline(time.Now().Add(closeWait)) // net/http has yet to write the end
	}
}

type recheckRights struct {
	auth.Cancelable
	ctx context.Context
}

// Ask implements auth.Delegating.
func (r recheckRights) Ask(user *auth.User, action *auth.Action) (allowed bool, reason string, err error) {
	return r.AskContext(r.ctx, user, action)
}
