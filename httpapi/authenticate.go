package httpapi

import (
	"time"

	"github.com/leasehold/leasehold/httpapi/auth"
)

// authenticate finds the sender of a request. Invalid credentials are refused even where none are needed.
func (s *server) authenticate(q *request) (sender, error) {
	began := time.Now()
	user, err := s.config.Authenticator.Authenticate(q.http)
	// Supervisors check the health without credentials all the time. These requests are allowed, so they do not count as failures.
	letIn := user != nil || q.page || auth.Authorise(s.config.Rights, nil, q.action()) == nil
	s.metrics.attempts.authenticated(q.http, letIn, err, began)
	found := sender{proven: user, user: user, stranger: user == nil || user.Name == auth.Anonymous}
	if found.stranger && auth.Misplaced(q.http) {
		q.warn("the provided Authorization header contains extra space before the bearer token, and is ignored")
	}
	if err != nil {
		// Debug is off by default. Any client can cause this error, and choose its text.
		s.logger.Debug("rejected credentials", "from", q.http.RemoteAddr, "path", q.http.URL.Path, "error", err)
		return found, errUnauthorized
	}
	return found, nil
}

// impersonate returns the user that the request's headers ask for, if the sender has the right to that, or else the sender.
func (s *server) impersonate(q *request) (*auth.User, error) {
	if q.proven == nil {
		return nil, nil
	}
	user, err := auth.Impersonate(s.rights(q), q.proven, q.http.Header, q.action())
	if err != nil {
		return q.proven, refused(err)
	}
	return user, nil
}
