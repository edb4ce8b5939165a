package move

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/api/v3/mvccpb"
	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd/internal/mainetcd"
)

// The causes of alarms, as the metric's label names them.
const (
	directAlarm = "direct-write"
	gateAlarm   = "gate"
	skipAlarm   = "skipped-value"
)

// wishLasts is how long the leader heeds a wish after a command last sent it.
const wishLasts = 10 * time.Second

// never is the age of what has not happened.
const never = time.Duration(1 << 62)

// observations is what the leader has seen in the present phase. Ages are durations, so the members' clocks need not agree.
type observations struct {
	Phase fsm.Phase
	Epoch uint64

	Watched      time.Duration // how long its watch of etcd has been open, 0 if it is not
	Lag          time.Duration // of the copy; never until it is known
	SinceDirect  time.Duration
	SinceRelayed time.Duration
	Writers      map[string]writer // by the name of a kube-apiserver's identity Lease
	LastDirect   string            // namespace/name

	Alarms   map[string]string // by cause
	Progress string            // of a long step
	Problem  string            // the last error, unless a later attempt succeeded

	GaveUp      string // why the last way back was given up
	SinceGaveUp time.Duration
	Pause       time.Duration // of the last way back, if this leader saw all of it
}

// writer is the last renewal of a kube-apiserver's identity Lease.
type writer struct {
	Host    string
	Relayed bool
	at      time.Time
}

// observer gathers the leader's observations.
type observer struct {
	logger hclog.Logger
	quiet  time.Duration
	direct prometheus.Counter

	mu      sync.Mutex // guards all below
	leading bool
	phaseNotes
	gaveUp   error
	gaveUpAt time.Time
	pause    time.Duration
}

// phaseNotes are forgotten when the phase or the leader changes.
type phaseNotes struct {
	move                fsm.Move
	watchedAt, relayAt  time.Time
	directAt, deletedAt time.Time // of the last changes without the stamp; deletions count apart only after the cut
	lastDirect          fsm.Key
	writers             map[string]writer
	alarms              map[string]string
	step                string
	problems            [2]string // by source

	cursor, awaited int64 // revisions: up to which the copy is stored, and of the heartbeat on its way
	sentAt          time.Time
	lag             time.Duration

	backAt, candidatesAt time.Time // of the last wishes
}

func newObserver(logger hclog.Logger, quiet time.Duration) *observer {
	return &observer{logger: logger, quiet: quiet, direct: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "leasehold_move_direct_writes_total",
		Help: "Lease writes that a kube-apiserver sent to Kubernetes' etcd after the cutover, because it lacks --etcd-servers-overrides. Only the Leasehold leader counts them.",
	})}
}

// note runs change with the lock held.
func (o *observer) note(change func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	change()
}

func (o *observer) lead(leading bool) {
	o.note(func() { o.leading, o.phaseNotes, o.pause = leading, phaseNotes{}, 0 })
}

func (o *observer) enter(m fsm.Move) {
	o.note(func() {
		if o.writers == nil || !samePhase(o.move, m) {
			o.phaseNotes = phaseNotes{move: m, writers: map[string]writer{}, alarms: map[string]string{}, lag: never}
		}
	})
}

func (o *observer) watching(open bool) {
	o.note(func() {
		if o.watchedAt, o.cursor, o.awaited, o.lag = (time.Time{}), 0, 0, never; open {
			o.watchedAt = time.Now()
		}
	})
}

// write notes a change of an object in etcd.
func (o *observer) write(key fsm.Key, kv *mvccpb.KeyValue, stamped bool) {
	o.note(func() {
		now, own := time.Now(), o.move.Phase == fsm.Own
		if mainetcd.IsIdentity(key) && !mainetcd.IsDelete(kv) && !(own && stamped) {
			o.writers[key.Name] = writer{Host: hostIn(kv.Value), Relayed: stamped, at: now}
		}
		switch {
		case stamped:
			o.relayAt = now
		case own && mainetcd.IsDelete(kv): // an operator removes old Leases; a kube-apiserver shows by its renewals
			o.deletedAt = now
		case own:
			if age(o.directAt) >= o.quiet {
				o.logger.Error("a kube-apiserver is missing --etcd-servers-overrides and writes Leases to the main etcd instead of Leasehold; as a result, two clients can hold one Lease", "lease", key.String())
			}
			o.direct.Inc()
			fallthrough
		default:
			o.directAt, o.lastDirect = now, key
		}
	})
}

// hostIn returns the host that the value of an identity Lease names, or "".
func hostIn(value []byte) string {
	var envelope runtime.Unknown
	if len(value) < 4 || envelope.Unmarshal(value[4:]) != nil { // after "k8s\x00"
		return ""
	}
	return hostOf(envelope.Raw)
}

func hostOf(data []byte) string { return labelsOf(data)[hostLabel] }

// labelsOf returns the labels of a Lease, none if it cannot be decoded.
func labelsOf(data []byte) map[string]string {
	var lease coordinationv1.Lease
	_ = lease.Unmarshal(data)
	return lease.Labels
}

// await notes a heartbeat, unless an earlier one is still on its way.
func (o *observer) await(revision int64, sent time.Time) {
	o.note(func() {
		if o.awaited == 0 {
			o.awaited, o.sentAt = revision, sent
			o.measureLag()
		}
	})
}

func (o *observer) copied(revision int64) {
	o.note(func() {
		o.cursor = revision
		o.measureLag()
	})
}

func (o *observer) measureLag() {
	if o.awaited != 0 && o.cursor >= o.awaited {
		o.awaited, o.lag = 0, time.Since(o.sentAt)
	}
}

// alarm turns an alarm on, or off if text is empty.
func (o *observer) alarm(cause, text string) {
	o.note(func() {
		if text != "" && o.alarms[cause] != text {
			o.logger.Error("the migration requires operator action", "alarm", text)
		}
		if o.alarms[cause] = text; text == "" {
			delete(o.alarms, cause)
		}
	})
}

// progress notes how far a long step is. An empty what means that there is none.
func (o *observer) progress(what string, done, total int) {
	o.note(func() {
		if o.step = ""; what != "" {
			o.step = fmt.Sprintf("%d of %d objects %s", done, total, what)
		}
	})
}

// The sources of errors.
const (
	ofStep = iota
	ofWatch
)

// fail notes the outcome of an attempt. It logs the first of several failures in a row.
func (o *observer) fail(source int, err error) {
	o.note(func() {
		if err != nil && o.problems[source] == "" {
			o.logger.Warn("a migration step failed", "error", err)
		}
		if o.problems[source] = ""; err != nil {
			o.problems[source] = err.Error()
		}
	})
}

// wish notes an operator's wish, and reports whether the leader heeds it. A command that is about to see a failure may ask once more.
func (o *observer) wish(wish string) (heeded bool) {
	o.note(func() {
		switch heeded = o.leading; {
		case wish == wishStay:
			o.backAt, o.candidatesAt = time.Time{}, time.Time{}
		case wish == wishCandidates:
			o.candidatesAt = time.Now()
		case age(o.gaveUpAt) > 2*askTimeout:
			o.backAt = time.Now()
		default:
			heeded = false
		}
	})
	return heeded
}

func (o *observer) wanted() (back, candidates bool) {
	o.note(func() { back, candidates = age(o.backAt) < wishLasts, age(o.candidatesAt) < wishLasts })
	return back, candidates
}

func (o *observer) giveUp(err error) {
	o.note(func() { o.gaveUp, o.gaveUpAt, o.backAt = err, time.Now(), time.Time{} })
}

func (o *observer) paused(pause time.Duration) { o.note(func() { o.pause = pause }) }

func (o *observer) unstampedSince(t time.Time) (written bool) {
	o.note(func() { written = o.directAt.After(t) || o.deletedAt.After(t) })
	return written
}

// observations returns nil unless this node leads.
func (o *observer) observations() *observations {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.leading || o.writers == nil {
		return nil
	}
	seen := &observations{
		Phase: o.move.Phase, Epoch: o.move.Epoch, Lag: o.lag, SinceDirect: age(o.directAt), SinceRelayed: age(o.relayAt),
		Writers: maps.Clone(o.writers), LastDirect: o.lastDirect.String(), Progress: o.step, Problem: cmp.Or(o.problems[:]...),
		SinceGaveUp: age(o.gaveUpAt), Pause: o.pause,
	}
	if !o.watchedAt.IsZero() {
		seen.Watched = time.Since(o.watchedAt)
	}
	if o.awaited != 0 {
		seen.Lag = max(o.lag, time.Since(o.sentAt))
	}
	if o.gaveUp != nil {
		seen.GaveUp = o.gaveUp.Error()
	}
	seen.Alarms = maps.Clone(o.alarms)
	if o.move.Phase == fsm.Own {
		maps.DeleteFunc(seen.Writers, func(_ string, w writer) bool { return age(w.at) >= o.quiet })
		if seen.SinceDirect < o.quiet {
			seen.Alarms[directAlarm] = directText(seen, o.move.Base > 0)
		}
	}
	return seen
}

// directText returns the alarm. Without a cut in the record, this store may hold a backup from before a way back.
func directText(seen *observations, cut bool) string {
	who := "a kube-apiserver"
	for _, name := range slices.Sorted(maps.Keys(seen.Writers)) {
		who += " " + Server{Name: name, Host: seen.Writers[name].Host}.String()
	}
	text := fmt.Sprintf("%s writes Leases to the main etcd instead of Leasehold (most recently %.300q), so two clients can hold one Lease", who, seen.LastDirect)
	switch {
	case seen.Alarms[gateAlarm] != "":
		return text // it may be the one that is right
	case !cut:
		return text + `. If Leasehold was restored, read "After a restore" in docs/reference/live-migration.md first. Otherwise stop that kube-apiserver and point its --etcd-servers-overrides to Leasehold`
	}
	return text + ". Stop that kube-apiserver and point its --etcd-servers-overrides to Leasehold"
}

func age(t time.Time) time.Duration {
	if t.IsZero() {
		return never
	}
	return time.Since(t)
}
