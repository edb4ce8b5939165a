package quietlog

import (
	"net"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// maxHosts and maxReasons bound how many hosts, and reasons of each host, are counted apart: some reasons contain what
// the other side has sent.
const (
	maxHosts   = 32
	maxReasons = 8
)

// Refusals logs refused connections. A node that was removed and still runs dials several times a second, and so may anything that
// reaches the port. So Refusals logs each reason of each host at growing intervals, as the logger for Raft does.
type Refusals struct {
	logger  hclog.Logger
	message string
	repeats *repeats

	mu    sync.Mutex                 // guards known
	known map[string]map[string]bool // reasons by host
}

// NewRefusals returns Refusals that logs each of its lines with message.
func NewRefusals(logger hclog.Logger, message string) *Refusals {
	return &Refusals{logger: logger, message: message, repeats: newRepeats(), known: make(map[string]map[string]bool)}
}

// Log logs that a connection from that address was refused because of err, unless it has logged the same too often.
func (r *Refusals) Log(from net.Addr, err error) (logged bool) {
	host, _, splitErr := net.SplitHostPort(from.String())
	if splitErr != nil {
		host = from.String()
	}
	due, left := r.repeats.due(r.kind(host, withoutPorts(err.Error())), time.Now())
	if !due {
		return false
	}
	args := []any{"from", from.String(), "error", err}
	if left > 0 {
		args = append(args, "left-out", left)
	}
	r.logger.Warn(r.message, args...)
	return true
}

// kind returns the text by which two refusals count as the same: host and reason, as far as these are counted apart.
func (r *Refusals) kind(host, reason string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	reasons := r.known[host]
	if reasons == nil {
		if len(r.known) >= maxHosts {
			return "other hosts"
		}
		reasons = make(map[string]bool)
		r.known[host] = reasons
	}
	if !reasons[reason] {
		if len(reasons) >= maxReasons {
			return host
		}
		reasons[reason] = true
	}
	return host + "\n" + reason
}

// withoutPorts returns a text without the numbers that follow a colon: a port changes each time.
func withoutPorts(text string) string {
	var kept strings.Builder
	skipping := false
	for _, r := range text {
		skipping = r == ':' || skipping && r >= '0' && r <= '9'
		if r == ':' || !skipping {
			kept.WriteRune(r)
		}
	}
	return kept.String()
}
