package serve

import (
	"log"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
)

// handshakeLogEvery is the least time between two log lines about the failed handshakes of one port.
const handshakeLogEvery = 10 * time.Second

// hangUps end the errors of handshakes that the client gave up without a reason, as a balancer's TCP check does.
var hangUps = []string{"EOF", "connection reset by peer", "broken pipe", "i/o timeout", net.ErrClosed.Error()}

// handshakes counts and logs the failed TLS handshakes of the API port and the etcd port. The peer port logs its own. It is a
// prometheus.Collector.
type handshakes struct {
	*prometheus.CounterVec
	logger hclog.Logger

	mu      sync.Mutex           // guards what follows
	logged  map[string]time.Time // by port, of the last line
	leftOut map[string]int       // by port, since the last line
}

func newHandshakes(logger hclog.Logger) *handshakes {
	failures := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "leasehold_tls_handshake_failures_total", Help: "Failed TLS handshakes, by port: api or etcd. Clients that only disconnect are not counted.",
	}, []string{"port"})
	failures.WithLabelValues("api") // Prometheus misses the first failures of a series that does not begin at 0
	failures.WithLabelValues("etcd")
	return &handshakes{CounterVec: failures, logger: logger, logged: make(map[string]time.Time), leftOut: make(map[string]int)}
}

// failed records a handshake with the client at the address from.
func (h *handshakes) failed(port, from, reason string) {
	if slices.ContainsFunc(hangUps, func(end string) bool { return strings.HasSuffix(reason, end) }) {
		return
	}
	h.WithLabelValues(port).Inc()
	if due, leftOut := h.due(port); due {
		// Some reasons repeat what the client has sent.
		fields := []any{"port", port, "from", from, "error", hclog.Quote(reason[:min(len(reason), 400)]), "left-out", leftOut}
		if hint := versionHint(reason); hint != "" {
			fields = append(fields, "hint", hint)
		}
		h.logger.Warn("TLS handshake failed", fields...)
	}
}

// versionHint returns the remedy if a handshake failed because the client's TLS version is too old, and otherwise "".
func versionHint(reason string) string {
	_, offered, found := strings.Cut(reason, "client offered only unsupported versions: ")
	switch {
	case !found:
		return ""
	case slices.Contains(strings.Fields(strings.Trim(offered, "[]")), "303"): // TLS 1.2, in hex
		return "the client does not support TLS 1.3: upgrade it, or set --tls-min-version=VersionTLS12"
	}
	return "the client supports neither TLS 1.2 nor TLS 1.3: upgrade it"
}

// due reports whether a failure gets a line, and how many before it got none.
func (h *handshakes) due(port string) (due bool, leftOut int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.logged[port]) < handshakeLogEvery {
		h.leftOut[port]++
		return false, 0
	}
	leftOut = h.leftOut[port]
	h.logged[port], h.leftOut[port] = time.Now(), 0
	return true, leftOut
}

// ofEtcd is etcd.Config.HandshakeFailed.
func (h *handshakes) ofEtcd(from net.Addr, err error) { h.failed("etcd", from.String(), err.Error()) }

// ofAPI returns the ErrorLog of the API's server, which is the only place where net/http tells of handshakes. All lines go on to rest.
func (h *handshakes) ofAPI(rest *log.Logger) *log.Logger { return log.New(apiErrors{h, rest}, "", 0) }

type apiErrors struct {
	handshakes *handshakes
	rest       *log.Logger
}

func (e apiErrors) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if failure, ok := strings.CutPrefix(text, "http: TLS handshake error from "); ok {
		from, reason, _ := strings.Cut(failure, ": ")
		e.handshakes.failed("api", from, reason)
	}
	e.rest.Print(text)
	return len(line), nil
}
