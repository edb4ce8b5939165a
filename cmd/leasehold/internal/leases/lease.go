package leases

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"time"

	"github.com/leasehold/leasehold/cmd/internal/lastrun"
	"github.com/leasehold/leasehold/cmd/internal/leasestate"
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

	clock leasestate.Clock
	late  time.Time // of the last renewal that came when the Lease was at risk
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

func (l *lease) version() leasestate.Version {
	return leasestate.Version{
		HasHolder: l.holder != "", Evicted: l.holder == leaseapi.Placeholder, Acquired: l.since, Renewed: l.renewed, Duration: l.duration,
	}
}

// succeed compares l with the previous version, which may be nil. If fresh, l was written just now and no version was missed.
func (l *lease) succeed(previous *lease, now time.Time, fresh bool) {
	if previous == nil {
		previous = &lease{}
	}
	before, next, sameHolder := previous.version(), l.version(), previous.holder == l.holder
	l.clock = previous.clock.After(leasestate.Sighting{Previous: before, Next: next, SameHolder: sameHolder, Now: now, Fresh: fresh})
	if !sameHolder {
		return
	}
	l.late = previous.late
	if fresh && !before.End().IsZero() && next.Touched().Sub(before.Touched()) > before.Duration/3*2 {
		l.late = now
	}
}

// expires returns the end of the Lease by the server's clock, or zero if it has none.
func (l *lease) expires() time.Time {
	end := l.version().End()
	if end.IsZero() {
		return end
	}
	return end.Add(-l.clock.Ahead)
}

// rank is the condition of a Lease, in the order of the table.
type rank int

const (
	atRisk rank = iota
	expired
	blocked  // held for processes that leasehold lock cannot terminate
	unproven // evicted, or renewed in the future
	held
	heartbeat // on time
	free
	longExpired
	ranks
)

// state returns the word for r in JSON.
func (r rank) state() string {
	return [ranks]string{
		atRisk: "atRisk", expired: "expired", blocked: "held", unproven: "atRisk", held: "held", heartbeat: "held", free: "free", longExpired: "expired",
	}[r]
}

func (r rank) isExpired() bool { return r == expired || r == longExpired }

// row is a Lease as judged at one time.
type row struct {
	*lease
	state leasestate.State
	rank  rank
	left  time.Duration // until it expires, if it does
}

func (l *lease) judge(now time.Time) row {
	r := row{l, l.version().State(l.clock, now), held, l.expires().Sub(now)}
	switch {
	case r.state == leasestate.Free:
		r.rank = free
	case r.state == leasestate.Expired && r.left <= -day:
		r.rank = longExpired
	case r.state == leasestate.Expired:
		r.rank = expired
	case r.state != leasestate.Held:
		r.rank = unproven
	case l.expires().IsZero():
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
func (r row) vacant() bool { return r.state.Vacant() }

// outage reports whether the Lease is vacant although its label says that it must always have a holder.
func (r row) outage() bool { return r.monitor == leaseapi.MonitorHolder && r.vacant() }

// doubt returns why a Lease that has not expired may have no working holder, or "".
func (r row) doubt(now time.Time) string {
	switch {
	case r.state == leasestate.Evicted:
		return "was taken from its holder by a manual eviction; the former holder may still be running, so other clients wait until the Lease expires"
	case r.vacant():
	case r.expires().IsZero() && r.duration > 0:
		return "has no renewal time, so it shows as held even if its holder has died; a waiting client takes it after its duration"
	case r.expires().IsZero():
		return "never expires, so it still shows as held even if its holder has died"
	case r.state == leasestate.Unknown:
		return "has a renewal time " + span(r.version().Touched().Sub(now)) + " in the future; check its holder's clock, or use --watch to see whether it is being renewed"
	}
	return ""
}

// runsOut reports whether less than a third is left. With client-go's defaults the holder gives up then: after 10 s of 15 s.
func (r row) runsOut() bool { return r.left < r.duration/3 }

// hasReleaseTime reports whether a Lease without a holder shows a release that set its renewTime: lock and Lead record their run then, and
// client-go sets a duration of one second. A patch that clears the holder keeps the time of the last renewal. It is mistaken for a release
// if the Lease already had such a record or duration.
func (l *lease) hasReleaseTime() bool {
	return l.lastRun != nil && l.lastRun.Started.Time.Equal(l.since) || l.duration == time.Second
}

// renewal returns the cell RENEWAL.
func (r row) renewal(now time.Time) string {
	switch {
	case r.holder == "" && r.renewed.IsZero():
		return "not held" // some clients clear the times when they release
	case r.failed():
		return "run FAILED " + span(now.Add(r.clock.Ahead).Sub(r.renewed)) + " ago"
	case r.stopped():
		return "stopped " + span(now.Add(r.clock.Ahead).Sub(r.renewed)) + " ago"
	case r.holder == "" && r.hasReleaseTime():
		return "released " + span(now.Add(r.clock.Ahead).Sub(r.renewed)) + " ago"
	case r.holder == "":
		return "last renewed " + span(now.Add(r.clock.Ahead).Sub(r.renewed)) + " ago"
	case r.state == leasestate.Evicted && r.expires().IsZero():
		return "evicted"
	case r.state == leasestate.Evicted:
		return "evicted, " + span(max(r.left, time.Second)) + " left"
	case r.state == leasestate.Unknown:
		return span(r.version().Touched().Sub(now)) + " in the future"
	case r.version().Touched().IsZero():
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
	// The placeholder keeps the acquireTime of the former holder.
	if r.rank == free || r.since.IsZero() || r.version().Evicted || r.state == leasestate.Unknown {
		return "-"
	}
	if r.rank.isExpired() {
		now = r.expires()
	}
	return span(now.Add(r.clock.Ahead).Sub(r.since))
}
