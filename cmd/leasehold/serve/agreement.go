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
	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
	"github.com/leasehold/leasehold/httpapi/controllers"
)

const (
	agreementEvery   = 2 * time.Second
	agreementTimeout = time.Second
	readinessPoll    = 20 * time.Millisecond
)

// agreement compares this node's settings and clock with those of the other members.
//
// Members exchange plain digests over the peer port, where each has proved that it is a member. The status names only the members
// that differ: from a digest, even a salted one, its reader could find short tokens by trying.
type agreement struct {
	id string // of this node

	mu        sync.Mutex              // guards what follows
	different []admin.Difference      // among the members that responded last time
	clocks    map[string]float64      // by member, seconds ahead; see clockAhead
	known     map[string]nodeSettings // by other member, its last response
	others    int                     // members that were asked
	settled   bool                    // see settle
	reason    string                  // see reasonToAvoid
	compared  chan struct{}           // nil, or closed by the next compare
}

// run compares until ctx ends, and as soon as the node becomes ready.
func (a *agreement) run(ctx context.Context, node *cluster.Node, own func() nodeSettings) {
	for ctx.Err() == nil {
		ready := node.Ready() == nil
		a.ask(ctx, node, own)
		if ready { // so it knows the current members
			a.settle()
			controllers.Pause(ctx, agreementEvery)
			continue
		}
		for next := time.Now().Add(agreementEvery); ctx.Err() == nil && node.Ready() != nil && time.Now().Before(next); {
			controllers.Pause(ctx, readinessPoll)
		}
	}
}

// ask compares once.
func (a *agreement) ask(ctx context.Context, node *cluster.Node, own func() nodeSettings) {
	ctx, cancel := context.WithTimeout(ctx, agreementTimeout)
	defer cancel()
	answers := node.AskMembers(ctx, askSettings)
	a.compare(own(), answers)
}

// compare replaces the results by those from the members' answers. A member that did not answer counts as equal.
func (a *agreement) compare(own nodeSettings, answers map[string]cluster.Answer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	current, known, clocks := map[string]nodeSettings{a.id: own}, make(map[string]nodeSettings), make(map[string]float64)
	for id, answer := range answers {
		var theirs nodeSettings
		if answer.Err != nil || json.Unmarshal(answer.Body, &theirs) != nil {
			if last, ok := a.known[id]; ok {
				known[id] = last
			}
			continue
		}
		current[id], known[id] = theirs, theirs
		if ahead := clockAhead(theirs.Time, answer.Asked, answer.Answered); ahead != 0 {
			clocks[id] = ahead.Seconds()
		}
	}
	a.different, a.clocks, a.known = differences(current), clocks, known
	a.others, a.reason = len(answers), reasonToAvoid(a.id, own, known)
	if a.compared != nil {
		close(a.compared)
		a.compared = nil
	}
}

// nextComparison returns a channel that is closed when there are new results.
func (a *agreement) nextComparison() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.compared == nil {
		a.compared = make(chan struct{})
	}
	return a.compared
}

// anyEtcdPort reports whether another member has an etcd port.
func (a *agreement) anyEtcdPort() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(a.known)), func(s nodeSettings) bool { return s.EtcdPort })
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
func (a *agreement) differences() []admin.Difference {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.different
}

// found returns, by flag, the members whose files differ from this node's, and the clocks, which must not be changed.
func (a *agreement) found() (differs map[string][]string, clocks map[string]float64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	differs = make(map[string][]string)
	for _, d := range a.different {
		for _, group := range d.Groups {
			if d.Files && !slices.Contains(group, a.id) {
				differs[d.Flag] = append(differs[d.Flag], group...)
			}
		}
		slices.Sort(differs[d.Flag])
	}
	return differs, a.clocks
}

var (
	configDiffers = prometheus.NewDesc("leasehold_config_differs", "Number of members that have loaded different file contents for this flag than this node.", []string{"flag"}, nil)
	clockDiffers  = prometheus.NewDesc("leasehold_clock_difference_seconds", "Lower bound of the largest difference between this node's clock and another member's.", nil, nil)
)

// Describe implements prometheus.Collector.
func (a *account) Describe(descs chan<- *prometheus.Desc) {
	descs <- configDiffers
	descs <- clockDiffers
}

// Collect implements prometheus.Collector.
func (a *account) Collect(metrics chan<- prometheus.Metric) {
	differs, clocks := a.agreement.found()
	flags := a.settings().Digest
	for flag := range differs {
		flags[flag] = ""
	}
	for flag := range flags {
		metrics <- prometheus.MustNewConstMetric(configDiffers, prometheus.GaugeValue, float64(len(differs[flag])), flag)
	}
	most := 0.0
	for _, ahead := range clocks {
		most = max(most, math.Abs(ahead))
	}
	metrics <- prometheus.MustNewConstMetric(clockDiffers, prometheus.GaugeValue, most)
}
