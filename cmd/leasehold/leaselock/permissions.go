package leaselock

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
)

// mostUses bounds the requests that a reload sends.
const mostUses = 8

// uses are the last different requests for Leases, which new credentials must be allowed to send too.
type uses struct {
	mu   sync.Mutex // guards last
	last []use      // the newest is at the end; replaced, never changed
}

// use is the part of a request that a server authorizes.
type use struct{ method, path, query string }

// note records a request for Leases. An elector needs to read and update, even if it has only been a standby so far.
//
// It leaves out the requests that cannot be probed without a body: Leasehold authorizes a create by the name in it, and a delete would take effect.
func (u *uses) note(request *http.Request, byElector bool) {
	if request.Method == http.MethodPost || request.Method == http.MethodDelete || request.Context().Value(optionalKey{}) != nil {
		return
	}
	if byElector {
		u.add(use{method: http.MethodGet, path: request.URL.Path})
		u.add(use{method: http.MethodPut, path: request.URL.Path})
		return
	}
	sent, query := request.URL.Query(), url.Values{}
	for _, key := range []string{"watch", "fieldSelector"} {
		if value := sent.Get(key); value != "" {
			query.Set(key, value)
		}
	}
	u.add(use{request.Method, request.URL.Path, query.Encode()})
}

func (u *uses) add(next use) {
	u.mu.Lock()
	defer u.mu.Unlock()
	kept := make([]use, 0, mostUses+1)
	for _, earlier := range u.last {
		if earlier != next {
			kept = append(kept, earlier)
		}
	}
	u.last = append(kept, next)
	if len(u.last) > mostUses {
		u.last = u.last[1:]
	}
}

// check returns an error if next is denied a use that the current credentials are still allowed.
func (u *uses) check(d *dialer, current *cluster, next *connection) error {
	u.mu.Lock()
	all := u.last
	u.mu.Unlock()
	for _, use := range all {
		status, err := use.probe(next)
		if err != nil {
			return err
		}
		if status == http.StatusForbidden && use.allowed(d, current) {
			return fmt.Errorf("the new credentials lack the permission for %s %s", use.method, use.path)
		}
	}
	return nil
}

// allowed reports whether the credentials of c still work for u.
func (u use) allowed(d *dialer, c *cluster) bool {
	connection, err := connect(d, c.order(nil))
	if err != nil {
		return false
	}
	defer connection.retire()
	status, err := u.probe(connection)
	return err == nil && status != http.StatusUnauthorized && status != http.StatusForbidden
}

// probe sends u without a body, and returns the status code. A server authorizes a write before it rejects it for the missing body.
func (u use) probe(c *connection) (int, error) {
	ctx, cancel := context.WithTimeout(context.Background(), connectTimeout)
	defer cancel()
	target := *c.server.url
	target.Path, target.RawQuery = u.path, strings.TrimPrefix(u.query+"&limit=1", "&")
	request, err := http.NewRequestWithContext(ctx, u.method, target.String(), nil)
	if err != nil {
		return 0, err
	}
	response, err := c.authenticated.RoundTrip(request)
	if err != nil {
		return 0, err
	}
	return response.StatusCode, response.Body.Close()
}

// isForLeases reports whether a path is that of Leases or LeaseCandidates.
func isForLeases(path string) bool { return strings.Contains(path, "/apis/coordination.k8s.io/") }
