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
)

const (
	agreementEvery   = 2 * time.Second
	agreementTimeout = time.Second
)

// agreement compares this node with the other members: the files of rights, tokens, issuers and client authorities that are in
// force, and the clock.
//
// Members exchange plain digests over the peer port, where each has proved that it is a member. The status names only the members
// that differ: from a digest, even a salted one, its reader could find short tokens by trying.
type agreement struct {
	mu        sync.Mutex          // guards what follows
	differs   map[string][]string // by flag, the members with another digest, in order
	clocks    map[string]float64  // by member, seconds ahead; see clockAhead
	etcdPorts map[string]bool     // by member, whether it had an etcd port when it last answered
}

// run compares until ctx ends.
func (a *agreement) run(ctx context.Context, node *cluster.Node, own func() settings) {
	ticker := time.NewTicker(agreementEvery)
	defer ticker.Stop()
	for {
		a.ask(ctx, node, own)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// ask compares once.
func (a *agreement) ask(ctx context.Context, node *cluster.Node, own func() settings) {
	ctx, cancel := context.WithTimeout(ctx, agreementTimeout)
	defer cancel()
	answers := node.AskMembers(ctx, askSettings)
	a.compare(own(), answers)
}

// compare replaces the results by those from the members' answers. A member that did not answer counts as equal.
func (a *agreement) compare(own settings, answers map[string]cluster.Answer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	differs, clocks, etcdPorts := make(map[string][]string), make(map[string]float64), make(map[string]bool)
	for _, id := range slices.Sorted(maps.Keys(answers)) {
		answer := answers[id]
		var theirs settings
		if answer.Err != nil || json.Unmarshal(answer.Body, &theirs) != nil {
			etcdPorts[id] = a.etcdPorts[id]
			continue
		}
		etcdPorts[id] = theirs.EtcdPort
		flags := maps.Clone(own.Digest)
		maps.Copy(flags, theirs.Digest)
		for flag := range flags {
			if own.Digest[flag] != theirs.Digest[flag] {
				differs[flag] = append(differs[flag], id)
			}
		}
		if ahead := clockAhead(theirs.Time, answer.Asked, answer.Answered); ahead != 0 {
			clocks[id] = ahead.Seconds()
		}
	}
	a.differs, a.clocks, a.etcdPorts = differs, clocks, etcdPorts
}

// anyEtcdPort reports whether another member has an etcd port.
func (a *agreement) anyEtcdPort() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Contains(slices.Collect(maps.Values(a.etcdPorts)), true)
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

// found returns the last results. They must not be changed.
func (a *agreement) found() (differs map[string][]string, clocks map[string]float64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.differs, a.clocks
}

var (
	configDiffers = prometheus.NewDesc("leasehold_config_differs", "Members whose files for the flag differ from those that this node has loaded.", []string{"flag"}, nil)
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
