package nodemetrics

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	gometrics "github.com/hashicorp/go-metrics"
	"github.com/prometheus/client_golang/prometheus"
)

const (
	// RaftKept is how long /metrics shows a metric that Raft no longer writes, such as one of a member that has left.
	RaftKept = 10 * time.Minute
	// A summary's quantiles are those of its last raftSamples samples, as far as they are younger than raftSampleAge.
	raftSamples   = 1024
	raftSampleAge = 10 * time.Second
)

// CollectRaft returns the Raft library's own metrics, with _ for each dot in their names: raft_commitTime, raft_leader_lastContact and so on. The
// library writes them to a sink that the whole process shares, so call this once, before Raft starts.
func CollectRaft() (prometheus.Collector, error) {
	sink := newRaftSink()
	config := gometrics.DefaultConfig("")
	config.EnableHostname, config.EnableRuntimeMetrics = false, false
	if _, err := gometrics.NewGlobal(config, sink); err != nil {
		return nil, fmt.Errorf("failed to set up Raft metrics: %w", err)
	}
	return sink, nil
}

// raftSink is a gometrics.MetricSink that computes quantiles at a scrape. Raft records some 30 samples for each log entry,
// and the library's own sink for Prometheus updates quantiles with each.
type raftSink struct {
	started time.Time

	mu     sync.Mutex             // guards series and their fields
	series map[string]*raftSeries // by name and label values
}

// raftSeries is one metric with one set of labels. Its times count from the start of the sink.
type raftSeries struct {
	desc    *prometheus.Desc
	kind    prometheus.ValueType // UntypedValue stands for a summary
	value   float64              // of a summary, the sum
	count   uint64
	written time.Duration
	samples []raftSample // a ring
}

type raftSample struct {
	at    time.Duration
	value float32
}

func newRaftSink() *raftSink {
	return &raftSink{started: time.Now(), series: make(map[string]*raftSeries)}
}

func (s *raftSink) EmitKey([]string, float32)               {}
func (s *raftSink) SetGauge(key []string, value float32)    { s.SetGaugeWithLabels(key, value, nil) }
func (s *raftSink) IncrCounter(key []string, value float32) { s.IncrCounterWithLabels(key, value, nil) }
func (s *raftSink) AddSample(key []string, value float32)   { s.AddSampleWithLabels(key, value, nil) }

func (s *raftSink) SetGaugeWithLabels(key []string, value float32, labels []gometrics.Label) {
	s.record(prometheus.GaugeValue, key, value, labels)
}

func (s *raftSink) IncrCounterWithLabels(key []string, value float32, labels []gometrics.Label) {
	s.record(prometheus.CounterValue, key, value, labels)
}

func (s *raftSink) AddSampleWithLabels(key []string, value float32, labels []gometrics.Label) {
	s.record(prometheus.UntypedValue, key, value, labels)
}

func (s *raftSink) record(kind prometheus.ValueType, key []string, value float32, labels []gometrics.Label) {
	if len(key) == 0 || key[0] != "raft" {
		return
	}
	id := make([]byte, 0, 128)
	for _, part := range key {
		id = append(append(id, part...), 0)
	}
	for _, label := range labels {
		id = append(append(id, label.Value...), 0)
	}
	now := time.Since(s.started)
	s.mu.Lock()
	defer s.mu.Unlock()
	series := s.series[string(id)]
	if series == nil {
		series = newRaftSeries(kind, strings.Join(key, "_"), labels)
		s.series[string(id)] = series
	}
	series.add(raftSample{now, value})
}

// Describe describes nothing, since the library names a metric when it first writes it.
func (s *raftSink) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector. It sorts copies, so that Raft does not wait for it.
func (s *raftSink) Collect(metrics chan<- prometheus.Metric) {
	now := time.Since(s.started)
	var copies []raftSeries
	s.mu.Lock()
	for id, series := range s.series {
		if now-series.written > RaftKept {
			delete(s.series, id)
			continue
		}
		copied := *series
		copied.samples = slices.Clone(series.samples)
		copies = append(copies, copied)
	}
	s.mu.Unlock()
	for _, series := range copies {
		if series.kind == prometheus.UntypedValue {
			metrics <- prometheus.MustNewConstSummary(series.desc, series.count, series.value, quantiles(series.samples, now))
		} else {
			metrics <- prometheus.MustNewConstMetric(series.desc, series.kind, series.value)
		}
	}
}

func newRaftSeries(kind prometheus.ValueType, name string, labels []gometrics.Label) *raftSeries {
	constant := make(prometheus.Labels)
	for _, label := range labels {
		constant[label.Name] = strings.ToValidUTF8(label.Value, "?")
	}
	return &raftSeries{kind: kind, desc: prometheus.NewDesc(name, cmp.Or(RaftDocs[name].Help, name), nil, constant)}
}

func (r *raftSeries) add(sample raftSample) {
	switch {
	case r.kind == prometheus.GaugeValue:
		r.value = 0
	case r.kind == prometheus.CounterValue:
	case len(r.samples) < raftSamples:
		r.samples = append(r.samples, sample)
	default:
		r.samples[r.count%raftSamples] = sample
	}
	r.value += float64(sample.value)
	r.count++
	r.written = sample.at
}

// quantiles returns NaN for each if no sample is young enough. It reorders samples.
func quantiles(samples []raftSample, now time.Duration) map[float64]float64 {
	samples = slices.DeleteFunc(samples, func(s raftSample) bool { return now-s.at > raftSampleAge })
	slices.SortFunc(samples, func(a, b raftSample) int { return cmp.Compare(a.value, b.value) })
	all := map[float64]float64{0.5: math.NaN(), 0.9: math.NaN(), 0.99: math.NaN()}
	if len(samples) > 0 {
		for q := range all {
			all[q] = float64(samples[int(q*float64(len(samples)))].value)
		}
	}
	return all
}
