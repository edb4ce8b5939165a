package holders

import (
	"cmp"
	"path/filepath"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"github.com/leasehold/leasehold/cmd/internal/leasestate"
	"github.com/leasehold/leasehold/fsm"
)

const (
	// Lines per second, and bursts. Together they stay below the 10,000 lines in 30 s at which journald drops all lines of a service.
	commonRate, commonBurst   = 20, 2000
	reserveRate, reserveBurst = 10, 5000
	// reserveShare is how many lines of the reserve one Lease gets in a minute, so that busy locks do not hide a failover.
	reserveShare = 4
	// resumedFloor is the part of the reserve that resumed holders leave to failovers, in lines.
	resumedFloor = 1000

	// reportInterval is the time between reports of dropped lines, and between saves of a position that only renewals have advanced.
	reportInterval = 5 * time.Second
	maxHolderBytes = 512
	timeFormat     = "2006-01-02T15:04:05.000Z"
)

// changeLog writes the log lines, and limits their rate.
type changeLog struct {
	position
	logger hclog.Logger

	path       string
	saved      position
	unsaved    bool // a line was logged after the saved position
	saveFailed bool
	reported   time.Time

	common, reserve *rate.Limiter
	shares          map[string]int // lines from the reserve since sharesReset, by Lease
	sharesReset     time.Time
}

func newChangeLog(dataDir string, logger hclog.Logger) *changeLog {
	return &changeLog{
		logger: logger, path: filepath.Join(dataDir, positionFile),
		common: rate.NewLimiter(commonRate, commonBurst), reserve: rate.NewLimiter(reserveRate, reserveBurst),
	}
}

func (l *changeLog) load() {
	l.position = readPosition(l.path)
	l.saved = l.position
}

func (l *changeLog) add(c change) {
	name := c.Object.Key.String()
	// Creations and deletions get no reserve: locks with unique names would use it up.
	if !l.common.Allow() && (c.Type != fsm.Modified || c.reason == resumed && l.reserve.Tokens() < resumedFloor || !l.useReserve(name)) {
		l.dropped, l.firstDropped = l.dropped+1, cmp.Or(l.firstDropped, c.Revision)
		return
	}
	fields := []any{"lease", hclog.Quote(name), "reason", string(c.reason), "previous_holder", quote(c.previous.holder), "holder", quote(c.next.holder), "token", c.Revision}
	if c.reason != acquired && !c.previous.Touched().IsZero() {
		fields = append(fields, "last_renewal", c.previous.Touched().UTC().Format(timeFormat))
	}
	if c.run != nil {
		fields = append(fields, "result", string(leasestate.ResultOf(c.run)), "exit_status", c.run.ExitStatus)
	}
	if c.run != nil && c.run.LeaseLost {
		fields = append(fields, "lease_lost", true)
	}
	if c.late {
		fields = append(fields, "late", true)
	}
	if c.late && !c.written.IsZero() {
		fields = append(fields, "changed_at", c.written.UTC().Format(timeFormat))
	}
	l.logger.Info("holder changed", fields...)
	l.unsaved = true
}

// addLostLabel logs the write that has deleted a monitored Lease or overwritten its label.
func (l *changeLog) addLostLabel(event *fsm.Event) {
	if l.common.Allow() {
		l.logger.Warn("a monitored Lease was deleted or lost its label", "lease", hclog.Quote(event.Object.Key.String()), "deleted", event.Type == fsm.Deleted, "token", event.Revision)
		l.unsaved = true
	} else {
		l.dropped, l.firstDropped = l.dropped+1, cmp.Or(l.firstDropped, event.Revision)
	}
}

func (l *changeLog) useReserve(name string) bool {
	if time.Since(l.sharesReset) >= time.Minute {
		l.shares, l.sharesReset = make(map[string]int), time.Now()
	}
	if l.shares[name] >= reserveShare || !l.reserve.Allow() {
		return false
	}
	l.shares[name]++
	return true
}

// skipTo continues after revisions that the history no longer has.
func (l *changeLog) skipTo(revision uint64, warn bool) {
	if warn && l.revision != 0 {
		l.logger.Warn("changes of holders may be missing from this log: the Lease history was compacted before this node could log them", "from_token", l.revision+1, "to_token", revision)
		l.unsaved = true
	}
	l.revision = revision
}

// commit ends a series of calls of add.
func (l *changeLog) commit() {
	if time.Since(l.reported) >= reportInterval {
		l.flush()
	} else if l.unsaved {
		l.save()
	}
}

// flush reports the dropped lines, and saves the position.
func (l *changeLog) flush() {
	if l.dropped > 0 {
		l.logger.Warn("dropped log lines because holders change too often", "lines", l.dropped, "from_token", l.firstDropped, "to_token", l.revision)
	}
	l.dropped, l.firstDropped, l.reported = 0, 0, time.Now()
	l.save()
}

func (l *changeLog) save() {
	if l.position == l.saved {
		return
	}
	err := l.position.write(l.path)
	if err == nil {
		l.saved = l.position
	} else if !l.saveFailed {
		l.logger.Warn("failed to write .holder-log in the data directory; after a restart, some Lease holder changes may be logged twice", "error", err)
	}
	l.unsaved, l.saveFailed = false, err != nil
}

// quote keeps a holder on one line of bounded length.
func quote(holder []byte) hclog.Quote {
	if len(holder) > maxHolderBytes {
		return hclog.Quote(strings.ToValidUTF8(string(holder[:maxHolderBytes]), "") + "...")
	}
	return hclog.Quote(holder)
}
