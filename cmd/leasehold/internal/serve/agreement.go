package serve

import (
	"context"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/tick"
	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

const (
	peerQueryInterval = 2 * time.Second
	peerQueryTimeout  = time.Second
	readinessPoll     = 20 * time.Millisecond
)

// settingsMonitor compares this node's settings and clock with those of the other members.
//
// Members exchange plain digests over the peer port, where each has proved that it is a member. The status names only the members
// that differ: from a digest, even a salted one, its reader could find short tokens by trying.
type settingsMonitor struct {
	id string // of this node

	mu            sync.Mutex              // guards what follows
	different     []admin.Difference      // among the members that responded last time
	clocks        map[string]float64      // by member, seconds ahead; see clockAhead
	lastKnown     map[string]nodeSettings // each other member's last successful response, by ID
	peerCount     int                     // the number of other members in the last comparison
	majorityKnown bool                    // see updateMajorityKnown
	avoidReason   string                  // see reasonToAvoid
	compared      chan struct{}           // nil, or closed by the next compare
}

// run compares until ctx ends, and as soon as the node becomes ready.
func (m *settingsMonitor) run(ctx context.Context, node *cluster.Node, own func() nodeSettings) {
	for ctx.Err() == nil {
		ready := node.Ready() == nil
		m.refresh(ctx, node, own)
		if ready { // so it knows the current members
			m.updateMajorityKnown()
			tick.Wait(ctx, peerQueryInterval)
			continue
		}
		for next := time.Now().Add(peerQueryInterval); ctx.Err() == nil && node.Ready() != nil && time.Now().Before(next); {
			controllers.Pause(ctx, readinessPoll)
		}
	}
}

// refresh fetches the other members' settings once, and compares them with this node's.
func (m *settingsMonitor) refresh(ctx context.Context, node *cluster.Node, own func() nodeSettings) {
	ctx, cancel := context.WithTimeout(ctx, peerQueryTimeout)
	defer cancel()
	answers := node.AskMembers(ctx, querySettings)
	m.compare(own(), answers)
}

// compare replaces the results by those from the members' answers. A member that did not answer counts as equal.
func (m *settingsMonitor) compare(own nodeSettings, answers map[string]cluster.Answer) {
	m.mu.Lock()
	defer m.mu.Unlock()
	current, known, clocks := map[string]nodeSettings{m.id: own}, make(map[string]nodeSettings), make(map[string]float64)
	for id, answer := range answers {
		var theirs nodeSettings
		if answer.Err != nil || json.Unmarshal(answer.Body, &theirs) != nil {
			if last, ok := m.lastKnown[id]; ok {
				known[id] = last
			}
			continue
		}
		current[id], known[id] = theirs, theirs
		if ahead := clockAhead(theirs.Time, answer.Asked, answer.Answered); ahead != 0 {
			clocks[id] = ahead.Seconds()
		}
	}
	m.different, m.clocks, m.lastKnown = differences(current), clocks, known
	m.peerCount, m.avoidReason = len(answers), reasonToAvoid(m.id, own, known)
	if m.compared != nil {
		close(m.compared)
		m.compared = nil
	}
}

// nextComparison returns a channel that is closed when there are new results.
func (m *settingsMonitor) nextComparison() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.compared == nil {
		m.compared = make(chan struct{})
	}
	return m.compared
}

// anyEtcdPort reports whether another member has an etcd port.
func (m *settingsMonitor) anyEtcdPort() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(m.lastKnown)), func(s nodeSettings) bool { return s.EtcdPort })
}

// clockAhead returns the least by which another member's clock is ahead of this node's, negative if it is behind. told is that
// member's time; asked and answered are this node's times before and after. The result is 0 if told lies between them.
func clockAhead(told, asked, answered time.Time) time.Duration {
	told, asked, answered = told.Round(0), asked.Round(0), answered.Round(0) // wall clocks alone
	switch {
	case told.After(answered):
		return told.Sub(answered)
	case told.Before(asked):
		return told.Sub(asked)
	}
	return 0
}

// differences returns the last result, which must not be changed.
func (m *settingsMonitor) differences() []admin.Difference {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.different
}

// clockDifferences returns m.clocks, which must not be changed.
func (m *settingsMonitor) clockDifferences() map[string]float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.clocks
}

// fileDifferences returns, by flag, the members whose files differ from this node's.
func (m *settingsMonitor) fileDifferences() map[string][]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	differs := make(map[string][]string)
	for _, d := range m.different {
		for _, group := range d.Groups {
			if d.Files && !slices.Contains(group, m.id) {
				differs[d.Flag] = append(differs[d.Flag], group...)
			}
		}
		slices.Sort(differs[d.Flag])
	}
	return differs
}

var (
	configDiffers = prometheus.NewDesc("leasehold_config_differs", "Number of members whose copy of a configuration file differs from this node's. The label is the file's flag, such as rbac-path.", []string{"flag"}, nil)
	clockDiffers  = prometheus.NewDesc("leasehold_clock_difference_seconds", "Lower bound on the largest clock difference between this node and another member.", nil, nil)
)

// Describe implements prometheus.Collector.
func (s *statusReporter) Describe(descs chan<- *prometheus.Desc) {
	descs <- configDiffers
	descs <- clockDiffers
}

// Collect implements prometheus.Collector.
func (s *statusReporter) Collect(metrics chan<- prometheus.Metric) {
	differs := s.peerSettings.fileDifferences()
	flags := s.settings().Digest
	for flag := range differs {
		flags[flag] = ""
	}
	for flag := range flags {
		metrics <- prometheus.MustNewConstMetric(configDiffers, prometheus.GaugeValue, float64(len(differs[flag])), flag)
	}
	most := 0.0
	for _, ahead := range s.peerSettings.clockDifferences() {
		most = max(most, math.Abs(ahead))
	}
	metrics <- prometheus.MustNewConstMetric(clockDiffers, prometheus.GaugeValue, most)
}
