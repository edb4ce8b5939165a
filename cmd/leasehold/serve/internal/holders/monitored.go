package holders

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/durable"
	"github.com/leasehold/leasehold/httpapi/lease"
)

// The descriptions of the metrics state these values.
const (
	maxMonitored = 1000 // Leases that have series
	lostFor      = 7 * 24 * time.Hour
	// At maxLost lost labels, only the newest keptLost are kept. That is above maxMonitored, so the omitted Leases are reported.
	maxLost, keptLost = 3000, 2000
)

// lostFile holds monitored.lost as JSON. Like positionFile, it begins with a dot.
const lostFile = ".lost-labels"

var (
	hasHolderDesc = monitoredLeaseDesc("leasehold_lease_has_holder", "Whether a monitored Lease has a holder that has not expired.")
	renewalDesc   = monitoredLeaseDesc("leasehold_lease_last_renewal_timestamp_seconds", "When a monitored Lease was last acquired, renewed or released.")
	lastRunDesc   = monitoredLeaseDesc("leasehold_lease_last_run_timestamp_seconds",
		"When the last run under a monitored Lease ended, by result: succeeded, failed, stopped, expired or unknown.", "result")
	lostDesc = monitoredLeaseDesc("leasehold_lease_label_lost",
		"1 if a monitored Lease was deleted, or a client overwrote its label, in the last 7 days, and it has not been labeled again.")
	monitoredDesc = prometheus.NewDesc("leasehold_monitored_leases", "Leases that are selected for monitoring.", nil, nil)
	omittedDesc   = prometheus.NewDesc("leasehold_monitored_leases_omitted",
		"Monitored Leases without series. Only 1,000 have series, those that need attention first.", nil, nil)
)

func monitoredLeaseDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, append([]string{"lease", "monitor"}, labels...), nil)
}

// monitored keeps what the state does not tell about the Leases that have lease.MonitorLabel. Only Monitor.Run changes it.
type monitored struct {
	mu    sync.Mutex                // guards writes to the maps, and reads by other goroutines
	ahead map[fsm.Key]time.Duration // of the holder's clock, where that is beyond clockTolerance
	lost  map[fsm.Key]lostLabel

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
}

func (l lostLabel) key() fsm.Key {
	return fsm.Key{Resource: resource, Namespace: l.Namespace, Name: l.Name}
}

func newMonitored(path string) *monitored {
	return &monitored{path: path, ahead: make(map[fsm.Key]time.Duration), lost: make(map[fsm.Key]lostLabel)}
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
		m.lost[l.key()] = l
	}
}

// observe follows a write, and reports whether a monitored Lease lost its label by it. Removing only the label is not a loss.
func (m *monitored) observe(w *write, seen observation) (lost bool) {
	key := w.Object.Key
	was, _ := w.previous.monitoring()
	_, labeled := w.next.monitoring()
	_, wasLost := m.lost[key]
	if was == lease.Unmonitored && !wasLost {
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
			for _, l := range slices.SortedFunc(maps.Values(m.lost), func(a, b lostLabel) int { return b.At.Compare(a.At) })[keptLost:] {
				delete(m.lost, l.key())
			}
		}
		m.lost[key], m.unsaved = lostLabel{key.Namespace, key.Name, was, seen.now.UTC()}, true
	}
	if len(w.next.holder) > 0 && !w.next.renewed.Equal(w.previous.renewed) { // a release is by the last holder's clock
		delete(m.ahead, key)
		renewal := bytes.Equal(w.previous.holder, w.next.holder) && w.next.renewed.After(w.previous.renewed)
		if ahead := w.next.renewed.Sub(seen.now); ahead > clockTolerance || ahead < -clockTolerance && renewal && !seen.late {
			m.ahead[key] = ahead
		}
	}
	return lost
}

// commit follows the writes up to state. It forgets what has expired or what writes that the node missed have outdated, and saves the rest.
func (m *monitored) commit(state *fsm.State, now time.Time, logger hclog.Logger) {
	if time.Since(m.pruned) >= reportInterval {
		m.pruned = time.Now()
		m.mu.Lock()
		maps.DeleteFunc(m.ahead, func(key fsm.Key, _ time.Duration) bool { return state.Get(key) == nil })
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
		logger.Warn("failed to save the monitored Leases that lost their label; a restart would forget them", "error", err)
	}
	m.unsaved, m.saveFailed = false, err != nil
}

// survey gathers the series of the monitored Leases during a scan.
type survey struct {
	now   time.Time
	ahead map[fsm.Key]time.Duration
	lost  map[fsm.Key]lostLabel

	// The series of each Lease, in the order in which they get the available room.
	unheld, troubled, others [][]prometheus.Metric
	total                    int
}

func (m *monitored) survey(now time.Time) *survey {
	m.mu.Lock()
	defer m.mu.Unlock()
	return &survey{now: now, ahead: maps.Clone(m.ahead), lost: maps.Clone(m.lost)}
}

// add takes each stored Lease, and ignores those that are not monitored.
func (s *survey) add(key fsm.Key, current *stored) {
	monitoring, labeled := current.monitoring()
	label, lost := s.lost[key]
	delete(s.lost, key)
	if lost = lost && !labeled; lost {
		monitoring = label.Monitor
	}
	if monitoring == lease.Unmonitored {
		return
	}
	s.total++
	ahead := s.ahead[key]
	// A time in the future says nothing about its holder, unless the node has seen it being written.
	valid := current.valid(s.now.Add(ahead)) && (current.end.IsZero() || current.renewed.Sub(s.now.Add(ahead)) < 2*clockTolerance)
	result, finished := lastRunOf(current, valid)
	list := &s.others
	if monitoring == lease.MonitorHolder && !valid {
		list = &s.unheld
	} else if lost || result == runFailed || result == runExpired || result == runStopped && !valid {
		list = &s.troubled
	}
	if len(*list) == maxMonitored {
		return
	}
	var series []prometheus.Metric
	add := func(desc *prometheus.Desc, value float64, labels ...string) {
		// The etcd port accepts names that are no valid labels.
		if metric, err := prometheus.NewConstMetric(desc, prometheus.GaugeValue, value, append([]string{key.String(), string(monitoring)}, labels...)...); err == nil {
			series = append(series, metric)
		}
	}
	if valid {
		add(hasHolderDesc, 1)
	} else {
		add(hasHolderDesc, 0)
	}
	if !current.renewed.IsZero() {
		add(renewalDesc, seconds(current.renewed.Add(-ahead)))
	}
	if !finished.IsZero() {
		add(lastRunDesc, seconds(finished.Add(-ahead)), string(result))
	}
	if lost {
		add(lostDesc, 1)
	}
	if series != nil {
		*list = append(*list, series)
	}
}

// series ends the survey.
func (s *survey) series() []prometheus.Metric {
	for _, key := range slices.SortedFunc(maps.Keys(s.lost), compareKeys) { // they do not exist
		s.add(key, &stored{})
	}
	leases := slices.Concat(s.unheld, s.troubled, s.others)
	leases = leases[:min(len(leases), maxMonitored)]
	return append(slices.Concat(leases...),
		prometheus.MustNewConstMetric(monitoredDesc, prometheus.GaugeValue, float64(s.total)),
		prometheus.MustNewConstMetric(omittedDesc, prometheus.GaugeValue, float64(s.total-len(leases))))
}

// lastRunOf returns the last run that has ended, as far as the Lease tells. Without one, the time is zero.
func lastRunOf(s *stored, running bool) (_ result, finished time.Time) {
	switch run := s.lastRun(); {
	case run != nil && (running || run.Started.Time.Equal(s.acquired)):
		return resultOf(run), run.Finished.Time
	case running:
		return "", time.Time{}
	case len(s.holder) > 0:
		return runExpired, s.renewed
	}
	return runUnknown, s.renewed
}

func compareKeys(a, b fsm.Key) int { return strings.Compare(a.String(), b.String()) }

func seconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }
