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

// ElectionHeader is set on a failed /readyz while Config.Electing is true. A load balancer should then keep the node's connections.
const ElectionHeader = "Leasehold-Election"

// AvoidHeader is set on /readyz, to a short reason, by a node that may reject clients that the other nodes accept. A load balancer should
// then prefer the others for new connections, and keep the node's open ones.
const AvoidHeader = "Leasehold-Avoid"

// electionPoll is how often a watch that waits for an election checks the readiness.
const electionPoll = 100 * time.Millisecond

// check is one line of a health answer.
type check struct {
	name string
	err  error
}

// alive reports that this process answers. A node without a quorum is alive too, since a restart would not help.
func (s *server) alive() []check { return []check{{name: "ping"}} }

// ready says whether this node can serve linearizable reads and writes now. While the node is stopping, the check shutdown fails
// too, as in kube-apiserver.
func (s *server) ready() []check {
	err := s.readiness()
	checks := []check{{name: "ping"}, {name: "quorum", err: err}}
	if errors.Is(err, cluster.ErrClosed) {
		checks = append(checks, check{name: "shutdown", err: err})
	}
	return checks
}

// checkQuorum refuses a request that needs a majority at once on a node that has lost it, so that the client has time to ask another
// node. A node that is stopping still serves. During an election, and before the node's first quorum, the request waits.
func (s *server) checkQuorum() error {
	if err := s.readiness(); err != nil && s.wasReady.Load() && !errors.Is(err, cluster.ErrClosed) && !s.electing(err) {
		return fmt.Errorf("%w: %v", cluster.ErrUnavailable, err)
	}
	return nil
}

// awaitReady refuses a request on a node that is not ready. During an election it waits until the request's deadline.
func (s *server) awaitReady(q *request) error {
	err := s.store.Ready()
	for ; s.electing(err) && time.Now().Before(s.deadline(q)); err = s.store.Ready() {
		select {
		case <-time.After(electionPoll):
		case <-q.context().Done():
			return q.context().Err()
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %v", cluster.ErrUnavailable, err)
	}
	return nil
}

// electing reports whether an election explains why the node is not ready. It does not explain a slow disk or a shutdown.
func (s *server) electing(notReady error) bool {
	return errors.Is(notReady, cluster.ErrUnavailable) && s.config.Electing != nil && s.config.Electing()
}

// betterElsewhere reports whether a client should try another node.
func (s *server) betterElsewhere() bool {
	err := s.store.Ready()
	return err != nil && !s.electing(err)
}

// readiness returns the store's readiness, and notes when it is first ready.
func (s *server) readiness() error {
	err := s.store.Ready()
	if err == nil && !s.wasReady.Load() {
		s.wasReady.Store(true)
	}
	return err
}

// addHealth registers the health paths, and below each of them a path for every single check.
func (s *server) addHealth(t *routes) {
	for name, checks := range map[string]func() []check{"livez": s.alive, "healthz": s.alive, "readyz": s.ready} {
		t.addExactly("/"+name, probe(func(q *request) (*response, error) { return s.health(q, name, checks()...), nil }))
		t.addExactly("/"+name+"/{check}", oneCheck(checks))
	}
}

// oneCheck serves the path of a single check.
func oneCheck(checks func() []check) endpoint {
	return func(t target, r *http.Request, vars map[string]string) target {
		all := checks()
		i := slices.IndexFunc(all, func(c check) bool { return c.name == vars["check"] })
		if i < 0 {
			t.known, t.answer = false, noSuchPath
			return t
		}
		return probe(func(*request) (*response, error) {
			if err := all[i].err; err != nil {
				return text(http.StatusInternalServerError, "internal server error: "+printableLine(err.Error())+"\n"), nil
			}
			return text(http.StatusOK, "ok"), nil
		})(t, r, nil)
	}
}

// health answers ok. With ?verbose, or if a check fails, it answers a line for each check. The query's exclude leaves some out.
func (s *server) health(q *request, name string, checks ...check) *response {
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
			if q.stranger { // the reason names other nodes and their addresses
				reason = "reason withheld"
			}
			lines.WriteString("[-]" + c.name + " failed: " + reason + "\n")
		default:
			lines.WriteString("[+]" + c.name + " ok\n")
		}
	}
	answer := &response{
		code: http.StatusOK, document: []byte("ok"), documentType: "text/plain; charset=utf-8",
		header: http.Header{"X-Content-Type-Options": {"nosniff"}},
	}
	_, verbose := q.query["verbose"]
	switch {
	case failed != nil:
		if s.electing(failed) {
			answer.header.Set(ElectionHeader, "true")
		}
		answer.code = http.StatusInternalServerError
		answer.document = []byte(lines.String() + name + " check failed\n")
	case verbose:
		answer.document = []byte(lines.String() + name + " check passed\n")
	}
	return answer
}

// printableLine escapes control characters. A reason can quote a peer or a file name, and curl writes it to a terminal.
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
