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

// handshakeLogInterval is the minimum time between two log lines about failed handshakes on the same port.
const handshakeLogInterval = 10 * time.Second

// disconnectSuffixes are the endings of handshake errors that only mean that the client disconnected, as a TCP health check does.
var disconnectSuffixes = []string{"EOF", "connection reset by peer", "broken pipe", "i/o timeout", net.ErrClosed.Error()}

// handshakeFailures is a prometheus.Collector that counts and logs failed TLS handshakes on the API and etcd ports, but not the peer port.
type handshakeFailures struct {
	*prometheus.CounterVec
	logger hclog.Logger

	mu         sync.Mutex           // guards the fields below
	lastLogged map[string]time.Time // time of the last log line, by port
	suppressed map[string]int       // failures not logged since the last log line, by port
}

func newHandshakeFailures(logger hclog.Logger) *handshakeFailures {
	failures := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "leasehold_tls_handshake_failures_total", Help: "Failed TLS handshakes, by port: api or etcd. Clients that only disconnect are not counted.",
	}, []string{"port"})
	failures.WithLabelValues("api") // export 0 from the start, or rate() would miss the first failures
	failures.WithLabelValues("etcd")
	return &handshakeFailures{CounterVec: failures, logger: logger, lastLogged: make(map[string]time.Time), suppressed: make(map[string]int)}
}

// record counts a failed handshake and logs it, subject to the rate limit. from is the client's address. Plain disconnects are ignored.
func (h *handshakeFailures) record(port, from, reason string) {
	if slices.ContainsFunc(disconnectSuffixes, func(suffix string) bool { return strings.HasSuffix(reason, suffix) }) {
		return
	}
	h.WithLabelValues(port).Inc()
	if ok, suppressed := h.shouldLog(port); ok {
		// Quote and truncate the reason, because it can contain bytes that the client sent.
		fields := []any{"port", port, "from", from, "error", hclog.Quote(reason[:min(len(reason), 400)]), "left-out", suppressed}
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

// shouldLog reports whether to log a failure on this port now and, if so, how many failures were suppressed since the last log line.
func (h *handshakeFailures) shouldLog(port string) (ok bool, suppressed int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if time.Since(h.lastLogged[port]) < handshakeLogInterval {
		h.suppressed[port]++
		return false, 0
	}
	suppressed = h.suppressed[port]
	h.lastLogged[port], h.suppressed[port] = time.Now(), 0
	return true, suppressed
}

// recordEtcdFailure implements etcd.Config.HandshakeFailed.
func (h *handshakeFailures) recordEtcdFailure(from net.Addr, err error) {
	h.record("etcd", from.String(), err.Error())
}

// wrapErrorLog returns an http.Server.ErrorLog that records failed handshakes, which net/http reports nowhere else. It forwards all lines to next.
func (h *handshakeFailures) wrapErrorLog(next *log.Logger) *log.Logger {
	return log.New(errorLogWriter{h, next}, "", 0)
}

type errorLogWriter struct {
	handshakes *handshakeFailures
	next       *log.Logger
}

func (e errorLogWriter) Write(line []byte) (int, error) {
	text := strings.TrimSpace(string(line))
	if failure, ok := strings.CutPrefix(text, "http: TLS handshake error from "); ok {
		from, reason, _ := strings.Cut(failure, ": ")
		e.handshakes.record("api", from, reason)
	}
	e.next.Print(text)
	return len(line), nil
}
