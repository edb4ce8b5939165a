package proxy

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
)

// The limits for each logPeriod. They stay below journald's default of 10,000 lines in 30 s, beyond which it would drop warnings too.
const (
	logPeriod          = time.Minute
	maxLogged          = 4000
	maxLoggedPerSource = 1000
)

// connectionLog logs each client's address together with the one that the node sees.
type connectionLog struct {
	logger  hclog.Logger
	queue   chan forwarded
	omitted atomic.Int64 // in this period
}

type forwarded struct {
	source, backend string
	client, local   net.Addr
}

func newConnectionLog(logger hclog.Logger) *connectionLog {
	return &connectionLog{logger: logger, queue: make(chan forwarded, maxLogged)}
}

// add never blocks.
func (l *connectionLog) add(f forwarded) {
	select {
	case l.queue <- f:
	default:
		l.omitted.Add(1)
	}
}

// run writes the lines until ctx ends.
func (l *connectionLog) run(ctx context.Context) {
	defer l.reportOmitted()
	total, bySource := 0, make(map[string]int)
	for periods := time.Tick(logPeriod); ; {
		select {
		case <-ctx.Done():
			l.omitted.Add(int64(len(l.queue)))
			return
		case <-periods:
			total, bySource = 0, make(map[string]int)
			l.reportOmitted()
		case f := <-l.queue:
			if total >= maxLogged || bySource[f.source] >= maxLoggedPerSource {
				l.omitted.Add(1)
				continue
			}
			total++
			bySource[f.source]++
			l.logger.Info("forwarding a connection", "client", f.client.String(), "via", f.local.String(), "backend", f.backend)
		}
	}
}

func (l *connectionLog) reportOmitted() {
	if count := l.omitted.Swap(0); count > 0 {
		l.logger.Warn("some connections were not logged because of the rate limit on connection logs", "count", count)
	}
}
