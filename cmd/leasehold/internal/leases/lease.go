package leases

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/cmd/internal/printable"
	leaseapi "github.com/leasehold/leasehold/httpapi/kinds/lease"
)

const day = 24 * time.Hour

// longestProcessName is Linux's limit. Any client can write a longer name.
const longestProcessName = 15

// object is the part of a Lease's JSON that the command reads.
type object struct {
	Metadata struct {
		Namespace, Name, ResourceVersion string
		Labels                           monitorLabel
		Annotations                      struct { // those of package lastrun; others would only take memory
			LastRun    string `json:"leasehold/last-run"`
			Once       string `json:"leasehold/once"`
			Unkillable string `json:"leasehold/unkillable"`
		}
	}
	Spec struct {
		HolderIdentity                         string
		AcquireTime, RenewTime                 time.Time
		LeaseDurationSeconds, LeaseTransitions int32
	}
}

// monitorLabel is all that is kept of a Lease's labels. It is empty without leaseapi.MonitorLabel.
type monitorLabel leaseapi.Monitoring

func (m *monitorLabel) UnmarshalJSON(data []byte) error {
	if !bytes.Contains(data, []byte(`"`+leaseapi.MonitorLabel+`"`)) {
		return nil
	}
	var labels map[string]string // a struct's field would also match in another case
	err := json.Unmarshal(data, &labels)
	*m = monitorLabel(leaseapi.MonitoringOf(labels))
	return err
}

// lease is one version of a Lease. It does not change once it is on the board.
type lease struct {
	key, namespace, name string
	holder, shortHolder  string
	since, renewed       time.Time // by the holder's clock; zero if unset
	duration             time.Duration
	transitions          int32
	once                 string              // the last key of leasehold lock --once
	lastRun              *lastrun.Run        // nil without a valid record
	unkillable           lastrun.Processes   // that the holder has failed to terminate
	monitor              leaseapi.Monitoring // empty without the label

	ahead time.Duration // how far the holder's clock is ahead of the server's
	timed bool          // a renewal has shown the holder's clock
	late  time.Time     // of the last renewal that came when the Lease was at risk
}

// uuidSuffix is what Kubernetes' components and controller-runtime add to the name of their host.
var uuidSuffix = regexp.MustCompile(`_[0-9a-f-]{36}$`)

func (o object) lease() *lease {
	m, s := o.Metadata, o.Spec
	return &lease{
		key: m.Namespace + "/" + m.Name, namespace: m.Namespace, name: m.Name,
		holder: s.HolderIdentity, shortHolder: cmp.Or(uuidSuffix.ReplaceAllString(s.HolderIdentity, ""), s.HolderIdentity),
		since: s.AcquireTime, renewed: s.RenewTime,
		duration: time.Duration(s.LeaseDurationSeconds) * time.Second, transitions: s.LeaseTransitions,
		once: m.Annotations.Once, lastRun: lastrun.Decode(m.Annotations.LastRun),
		unkillable: lastrun.DecodeUnkillable(m.Annotations.Unkillable, s.HolderIdentity), monitor: leaseapi.Monitoring(m.Labels),
	}
}

// touched returns the time from which the Lease lasts, or zero. Some locks, such as k8slock's, write only acquireTime.
func (l *lease) touched() time.Time {
	if l.holder != "" && l.since.After(l.renewed) {
		return l.since
	}
	return l.renewed
}

// succeed compares l with the previous version, which may be nil. If fresh, l was written just now and no version was missed.
func (l *lease) succeed(previous *lease, now time.Time, fresh bool) {
	sameHolder := previous != nil && previous.holder == l.holder
	if sameHolder {
		l.ahead, l.timed, l.late = previous.ahead, previous.timed, previous.late
	}
	if l.touched().IsZero() {
		return
	}
	renewal := fresh && previous != nil && l.touched().After(previous.touched())
	l.timed = l.timed || renewal
	// A renewal shows the holder's clock. Without one, only a time in the future is known to be wrong.
	if ahead := l.touched().Sub(now); renewal || ahead > l.ahead {
		l.ahead = ahead
	}
	if l.ahead.Abs() <= clockTolerance {
		l.ahead = 0
	}
	if renewal && sameHolder && !previous.expires().IsZero() && l.touched().Sub(previous.touched()) > previous.duration/3*2 {
		l.late = now
	}
}

// expires returns the end of the Lease by the server's clock, or zero if it has none.
func (l *lease) expires() time.Time {
	if l.holder == "" || l.touched().IsZero() || l.duration <= 0 {
		return time.Time{}
	}
	return l.touched().Add(-l.ahead).Add(l.duration)
}

// rank is the condition of a Lease, in the order of the table.
type rank int

const (
	atRisk rank = iota
	expired
	blocked // held for processes that leasehold lock cannot terminate
	held
	heartbeat // on time
	free
	longExpired
	ranks
)

// state returns the word for r in JSON.
func (r rank) state() string {
	return [ranks]string{atRisk: "atRisk", expired: "expired", blocked: "held", held: "held", heartbeat: "held", free: "free", longExpired: "expired"}[r]
}

func (r rank) isExpired() bool { return r == expired || r == longExpired }

// row is a Lease as judged at one time.
type row struct {
	*lease
	rank rank
	left time.Duration // until it expires, if it does
}

func (l *lease) judge(now time.Time) row {
	r := row{l, held, l.expires().Sub(now)}
	switch {
	case l.holder == "":
		r.rank = free
	case l.expires().IsZero():
	case r.left <= -day:
		r.rank = longExpired
	case r.left <= 0:
		r.rank = expired
	case r.runsOut() || now.Before(l.late.Add(time.Minute)):
		r.rank = atRisk
	case len(l.unkillable) > 0:
		r.rank = blocked
	case l.since.IsZero() && l.shortHolder == l.name:
		r.rank = heartbeat
	}
	return r
}

// vacant reports whether the Lease has no valid holder.
func (r row) vacant() bool { return r.rank == free || r.rank.isExpired() }

// outage reports whether the Lease is vacant although its label says that it must always have a holder.
func (r row) outage() bool { return r.monitor == leaseapi.MonitorHolder && r.vacant() }

// doubt returns why a Lease that counts as held may have no working holder, or "".
func (r row) doubt() string {
	switch {
	case r.vacant():
	case r.holder == leaseapi.Placeholder:
		return "was taken from its holder by a manual eviction; the former holder may still be running, so other clients wait until the Lease expires"
	case r.expires().IsZero() && r.duration > 0:
		return "has no renewal time, so it shows as held even if its holder has died; a waiting client takes it after its duration"
	case r.expires().IsZero():
		return "never expires, so it still shows as held even if its holder has died"
	case !r.timed && r.ahead > r.duration:
		return "has a renewal time " + span(r.ahead) + " in the future; check its holder's clock, or use --watch to see whether it is being renewed"
	}
	return ""
}

// runsOut reports whether less than a third is left. With client-go's defaults the holder gives up then: after 10 s of 15 s.
func (r row) runsOut() bool { return r.left < r.duration/3 }

// renewal returns the cell RENEWAL.
func (r row) renewal(now time.Time) string {
	switch {
	case r.holder == "" && r.renewed.IsZero():
		return "not held" // some clients clear the times when they release
	case r.failed():
		return "run FAILED " + span(now.Add(r.ahead).Sub(r.renewed)) + " ago"
	case r.stopped():
		return "stopped " + span(now.Add(r.ahead).Sub(r.renewed)) + " ago"
	case r.holder == "":
		return "released " + span(now.Add(r.ahead).Sub(r.renewed)) + " ago"
	case r.touched().IsZero():
		return "never renewed"
	case r.duration <= 0:
		return "no time limit"
	case r.rank.isExpired():
		return "expired " + span(r.left.Abs()) + " ago"
	case r.runsOut():
		return span(max(r.left, time.Second)) + " left"
	case r.rank == atRisk:
		return "renews late"
	case r.rank == blocked:
		return "BLOCKED by " + printable.Line(shorten(r.unkillable[0].Name, longestProcessName))
	}
	return "on time"
}

// heldFor returns the cell HELD.
func (r row) heldFor(now time.Time) string {
	if r.rank == free || r.since.IsZero() {
		return "-"
	}
	if r.rank.isExpired() {
		now = r.expires()
	}
	return span(now.Add(r.ahead).Sub(r.since))
}
