package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/cluster"
)

// ElectionHeader is set on a failed /readyz while Config.Electing is true. A load balancer should then keep its connections: no other node is ready either.
const ElectionHeader = "Leasehold-Election"

// AvoidHeader is set on /readyz if this node may reject clients that other nodes accept. Its value is a short reason. A load
// balancer should then prefer other nodes for new connections, but keep its open connections to this node.
const AvoidHeader = "Leasehold-Avoid"

// electionPollInterval is how often a watch request rechecks readiness while it waits for an election to finish.
const electionPollInterval = 100 * time.Millisecond

// healthCheck is the result of one named check, and one line of a verbose health response.
type healthCheck struct {
	name string
	err  error
}

// livenessChecks always pass. A node without a quorum counts as alive, because a restart would not help.
func (s *server) livenessChecks() []healthCheck { return []healthCheck{{name: "ping"}} }

// readinessChecks report whether this node can serve linearizable reads and writes now. While the node is stopping, an additional check
// named "shutdown" fails, as in kube-apiserver.
func (s *server) readinessChecks() []healthCheck {
	err := s.readiness()
	checks := []healthCheck{{name: "ping"}, {name: "quorum", err: err}}
	if errors.Is(err, cluster.ErrClosed) {
		checks = append(checks, healthCheck{name: "shutdown", err: err})
	}
	return checks
}

// checkQuorum returns an error if the node has lost its quorum, so that the request fails fast and the client has time to try another node. In three
// cases it returns nil although the node is not ready: during startup, during an election, and during shutdown. The request then proceeds, or waits
// for a leader.
func (s *server) checkQuorum() error {
	if err := s.readiness(); err != nil && s.wasReady.Load() && !errors.Is(err, cluster.ErrClosed) && !s.isElecting(err) {
		return fmt.Errorf("%w: %v", cluster.ErrUnavailable, err)
	}
	return nil
}

// awaitReady returns an error if the node is not ready. During an election it first waits for the election to end, up to the request's deadline.
func (s *server) awaitReady(q *request) error {
	err := s.store.Ready()
	for ; s.isElecting(err) && time.Now().Before(s.deadline(q)); err = s.store.Ready() {
		select {
		case <-time.After(electionPollInterval):
		case <-q.context().Done():
			return q.context().Err()
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %v", cluster.ErrUnavailable, err)
	}
	return nil
}

// isElecting reports whether the readiness error notReady is caused by an election, as opposed to a slow disk or a shutdown.
func (s *server) isElecting(notReady error) bool {
	return errors.Is(notReady, cluster.ErrUnavailable) && s.config.Electing != nil && s.config.Electing()
}

// shouldTryOtherNode reports whether this node is not ready while another node might be. It is false during an election, when no node is ready.
func (s *server) shouldTryOtherNode() bool {
	err := s.store.Ready()
	return err != nil && !s.isElecting(err)
}

// readiness returns the result of store.Ready, and sets wasReady on the first success.
func (s *server) readiness() error {
	err := s.store.Ready()
	if err == nil && !s.wasReady.Load() {
		s.wasReady.Store(true)
	}
	return err
}

func (s *server) addHealth(table *routes) {
	for name, checks := range map[string]func() []healthCheck{"livez": s.livenessChecks, "healthz": s.livenessChecks, "readyz": s.readinessChecks} {
		table.addWithoutSlash("/"+name, healthEndpoint(func(q *request) (*response, error) { return s.healthResponse(q, name, checks()...), nil }))
		table.addWithoutSlash("/"+name+"/{check}", singleCheckEndpoint(checks))
	}
}

// singleCheckEndpoint returns the endpoint for the path of one check, such as /readyz/quorum.
func singleCheckEndpoint(checks func() []healthCheck) endpoint {
	return func(info requestInfo, r *http.Request, vars map[string]string) requestInfo {
		all := checks()
		i := slices.IndexFunc(all, func(c healthCheck) bool { return c.name == vars["check"] })
		if i < 0 {
			info.supported, info.handler = false, noSuchPath
			return info
		}
		return healthEndpoint(func(*request) (*response, error) {
			if err := all[i].err; err != nil {
				return textResponse(http.StatusInternalServerError, "internal server error: "+printableLine(err.Error())+"\n"), nil
			}
			return textResponse(http.StatusOK, "ok"), nil
		})(info, r, nil)
	}
}

// healthResponse returns "ok", or one line per check if a check fails or the query has ?verbose. ?exclude=NAME skips a check.
func (s *server) healthResponse(q *request, name string, checks ...healthCheck) *response {
	var lines strings.Builder
	var failed error
	excluded := q.query["exclude"]
	for _, c := range checks {
		switch {
		case slices.Contains(excluded, c.name):
			lines.WriteString("[+]" + c.name + " excluded: ok\n")
		case c.err != nil:
			failed = c.err
			reason := printableLine(c.err.Error())
			if q.anonymous { // hide the reason from anonymous clients, because it can contain node names and addresses
				reason = "reason withheld"
			}
			lines.WriteString("[-]" + c.name + " failed: " + reason + "\n")
		default:
			lines.WriteString("[+]" + c.name + " ok\n")
		}
	}
	resp := &response{
		code: http.StatusOK, document: []byte("ok"), documentType: "text/plain; charset=utf-8",
		header: http.Header{"X-Content-Type-Options": {"nosniff"}},
	}
	_, verbose := q.query["verbose"]
	switch {
	case failed != nil:
		if s.isElecting(failed) {
			resp.header.Set(ElectionHeader, "true")
		}
		resp.code = http.StatusInternalServerError
		resp.document = []byte(lines.String() + name + " check failed\n")
	case verbose:
		resp.document = []byte(lines.String() + name + " check passed\n")
	}
	return resp
}

// printableLine escapes control characters, because a failure reason can contain untrusted text and curl writes it to a terminal.
func printableLine(reason string) string {
	var line strings.Builder
	for _, r := range reason {
		if strconv.IsPrint(r) {
			line.WriteRune(r)
		} else {
			line.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return line.String()
}
