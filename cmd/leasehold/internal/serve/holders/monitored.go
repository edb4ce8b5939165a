package holders

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cluster/durable"
	"github.com/leasehold/leasehold/cmd/internal/leasestate"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/kinds/lease"
)

// The descriptions of the metrics state these values.
const (
	maxMonitored = 1000 // Leases that have series
	lostFor      = 7 * 24 * time.Hour
	// At maxLost lost labels, share keeps keptLost. That is above maxMonitored, so the omitted Leases are reported.
	maxLost, keptLost = 3000, 2000
)

// lostFile holds monitored.lost as JSON. Like positionFile, it begins with a dot.
const lostFile = ".lost-labels"

var (
	hasHolderDesc = monitoredLeaseDesc("leasehold_lease_has_holder", "Whether a Lease labeled leasehold/monitor has a holder and has not expired. It is 0 if holderIdentity is the placeholder 'evicted', or if the Lease's expiry is unknown because its timestamp is in the future.")
	renewalDesc   = monitoredLeaseDesc("leasehold_lease_last_renewal_timestamp_seconds", "When a Lease labeled leasehold/monitor was last acquired, renewed or released.")
	lastRunDesc   = monitoredLeaseDesc("leasehold_lease_last_run_timestamp_seconds",
		"When the last job that held a monitored Lease finished, for example a 'leasehold lock' command. The result label is succeeded, failed, stopped (on request), expired (stopped renewing) or unknown (no result recorded).", "result")
	lostDesc = monitoredLeaseDesc("leasehold_lease_label_lost",
		"Set to 1 when a monitored Lease is deleted, or a client drops its leasehold/monitor label while changing its spec. Cleared after 7 days, or when you label the Lease again.")
	monitoredDesc = prometheus.NewDesc("leasehold_monitored_leases", "Leases that are monitored because of the label leasehold/monitor.", nil, nil)
	omittedDesc   = prometheus.NewDesc("leasehold_monitored_leases_omitted",
		"Only 1,000 monitored Leases get their own metrics. This counts the rest. Within a namespace, healthy Leases are left out first.", nil, nil)
)

func monitoredLeaseDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, append([]string{"lease", "monitor"}, labels...), nil)
}

// monitored keeps what the state does not tell about the Leases that have lease.MonitorLabel. Only Monitor.Run changes it.
type monitored struct {
	mu     sync.Mutex                   // guards writes to the maps, and reads by other goroutines
	clocks map[fsm.Key]leasestate.Clock // only those that are wrong
	lost   map[fsm.Key]lostLabel

	path                string
	unsaved, saveFailed bool
	pruned              time.Time
}

// lostLabel keeps a Lease monitored. Clients recreate a deleted Lease without its labels.
type lostLabel struct {
	Namespace string           `json:"namespace"`
	Name      string           `json:"name"`
	Monitor   lease.Monitoring `json:"monitor"`
	At        time.Time        `json:"at"`
	Created   uint64           `json:"created"` // as fsm.Object.Created
}

func newMonitored(path string) *monitored {
	return &monitored{path: path, clocks: make(map[fsm.Key]leasestate.Clock), lost: make(map[fsm.Key]lostLabel)}
}

// load ignores a file that is missing or corrupt.
func (m *monitored) load() {
	var all []lostLabel
	if data, _ := os.ReadFile(m.path); json.Unmarshal(data, &all) != nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range all {
		m.lost[fsm.Key{Resource: resource, Namespace: l.Namespace, Name: l.Name}] = l
	}
}

// readClocks notes the times in the future that the node has not seen being written, so that those Leases expire a duration from now.
func (m *monitored) readClocks(state *fsm.State, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for object := range state.Scan(resource, "", "") {
		current := open(object)
		_, lost := m.lost[object.Key]
		if monitoring, _ := current.monitoring(); monitoring != lease.Unmonitored || lost {
			m.updateClock(object.Key, leasestate.Found(current.Version, now))
		}
	}
}

// updateClock needs m.mu.
func (m *monitored) updateClock(key fsm.Key, sighting leasestate.Sighting) {
	if clock := m.clocks[key].After(sighting); clock.Ahead != 0 {
		m.clocks[key] = clock
	} else {
		delete(m.clocks, key)
	}
}

// observe follows a write, and reports whether a monitored Lease lost its label by it. Removing only the label is not a loss.
func (m *monitored) observe(w *write, seen observation) (lost bool) {
	key := w.Object.Key
	was, _ := w.previous.monitoring()
	is, labeled := w.next.monitoring()
	_, wasLost := m.lost[key]
	if was == lease.Unmonitored && is == lease.Unmonitored && !wasLost {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if labeled && wasLost {
		delete(m.lost, key)
		m.unsaved = true
	}
	if lost = was != lease.Unmonitored && !labeled && (w.Type == fsm.Deleted || !bytes.Equal(w.previous.spec, w.next.spec)); lost {
		if len(m.lost) >= maxLost {
			var all []entry
			for key, l := range m.lost {
				all = append(all, entry{key: key, created: l.Created})
			}
			_, omitted := share(all, keptLost)
			for _, e := range omitted {
				delete(m.lost, e.key)
			}
		}
		m.lost[key], m.unsaved = lostLabel{key.Namespace, key.Name, was, seen.now.UTC(), w.Previous.Created}, true
	}
	m.updateClock(key, leasestate.Sighting{
		Previous: w.previous.Version, Next: w.next.Version, SameHolder: bytes.Equal(w.previous.holder, w.next.holder),
		Now: seen.now, Fresh: !seen.late,
	})
	return lost
}

// commit follows the writes up to state. It forgets what has expired or what writes that the node missed have outdated, and saves the rest.
func (m *monitored) commit(state *fsm.State, now time.Time, logger hclog.Logger) {
	if time.Since(m.pruned) >= reportInterval {
		m.pruned = time.Now()
		m.mu.Lock()
		maps.DeleteFunc(m.clocks, func(key fsm.Key, _ leasestate.Clock) bool {
			current := open(state.Get(key))
			monitoring, _ := current.monitoring()
			_, lost := m.lost[key]
			return monitoring == lease.Unmonitored && !lost
		})
		maps.DeleteFunc(m.lost, func(key fsm.Key, l lostLabel) bool {
			current := open(state.Get(key))
			_, labeled := current.monitoring()
			outdated := labeled || now.Sub(l.At) > lostFor
			m.unsaved = m.unsaved || outdated
			return outdated
		})
		m.mu.Unlock()
		m.unsaved = m.unsaved || m.saveFailed
	}
	if !m.unsaved {
		return
	}
	data, _ := json.Marshal(slices.Collect(maps.Values(m.lost))) // no field can fail
	err := durable.WriteShared(m.path, data)
	if err != nil && !m.saveFailed {
		logger.Warn("failed to write .lost-labels in the data directory; after a restart, leasehold_lease_label_lost may omit some Leases", "error", err)
	}
	m.unsaved, m.saveFailed = false, err != nil
}

// survey gathers the series of the monitored Leases during a scan.
type survey struct {
	now    time.Time
	clocks map[fsm.Key]leasestate.Clock
	lost   map[fsm.Key]lostLabel
	leases []entry
}

// health is what the series of a monitored Lease report.
type health struct {
	monitoring  lease.Monitoring
	valid, lost bool
	result      leasestate.Result
	finished    time.Time // of the last run, or zero
}

func (m *monitored) survey(now time.Time) *survey {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &survey{now: now, clocks: maps.Clone(m.clocks), lost: maps.Clone(m.lost)}
}

// add takes each stored Lease, and ignores those that are not monitored.
func (s *survey) add(key fsm.Key, created uint64, current *stored) {
	h, e := s.healthOf(key, current), entry{key: key, created: created}
	if h.lost {
		e.created = s.lost[key].Created
	}
	switch {
	case h.monitoring == lease.Unmonitored:
		return
	case h.monitoring == lease.MonitorHolder && !h.valid:
		e.priority = 2
	case h.lost, h.result == leasestate.RunFailed, h.result == leasestate.RunExpired, h.result == leasestate.RunStopped && !h.valid:
		e.priority = 1
	}
	s.leases = append(s.leases, e)
}

func (s *survey) healthOf(key fsm.Key, current *stored) (h health) {
	monitoring, labeled := current.monitoring()
	if label, lost := s.lost[key]; lost && !labeled {
		monitoring, h.lost = label.Monitor, true
	}
	if h.monitoring = monitoring; monitoring == lease.Unmonitored {
		return h
	}
	clock := s.clocks[key].After(leasestate.Found(current.Version, s.now)) // the monitor may have missed this version
	state, run := current.State(clock, s.now), current.lastRun()
	h.valid, h.result = state == leasestate.Held, current.LastResult(state, run)
	switch h.result {
	case "":
	case leasestate.RunExpired, leasestate.RunUnknown:
		h.finished = current.Touched()
	default:
		h.finished = run.Finished.Time
	}
	return h
}

// series ends the survey of a state.
func (s *survey) series(state *fsm.State) (series []prometheus.Metric) {
	for key := range s.lost {
		if state.Get(key) == nil {
			s.add(key, 0, &stored{})
		}
	}
	total := len(s.leases)
	// The etcd port accepts names that are no valid labels.
	kept, _ := share(slices.DeleteFunc(s.leases, func(e entry) bool { return !utf8.ValidString(e.key.String()) }), maxMonitored)
	for _, e := range kept {
		current := open(state.Get(e.key))
		h, ahead := s.healthOf(e.key, &current), s.clocks[e.key].Ahead
		add := func(desc *prometheus.Desc, value float64, labels ...string) {
			series = append(series, prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, append([]string{e.key.String(), string(h.monitoring)}, labels...)...))
		}
		if h.valid {
			add(hasHolderDesc, 1)
		} else {
			add(hasHolderDesc, 0)
		}
		if !current.Touched().IsZero() {
			add(renewalDesc, seconds(current.Touched().Add(-ahead)))
		}
		if !h.finished.IsZero() {
			add(lastRunDesc, seconds(h.finished.Add(-ahead)), string(h.result))
		}
		if h.lost {
			add(lostDesc, 1)
		}
	}
	return append(series,
		prometheus.MustNewConstMetric(monitoredDesc, prometheus.GaugeValue, float64(total)),
		prometheus.MustNewConstMetric(omittedDesc, prometheus.GaugeValue, float64(total-len(kept))))
}

func seconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }
