package nodemetrics

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
)

// Process returns the standard process_* metrics, with started as process_start_time_seconds. The kernel's value does not change when a node
// restarts in place, which would hide the restart from the alerts.
func Process(started time.Time) prometheus.Collector {
	return processCollector{collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}), started}
}

type processCollector struct {
	prometheus.Collector
	started time.Time
}

// Collect implements prometheus.Collector.
func (c processCollector) Collect(metrics chan<- prometheus.Metric) {
	standard := make(chan prometheus.Metric)
	go func() {
		defer close(standard)
		c.Collector.Collect(standard)
	}()
	for metric := range standard {
		if strings.Contains(metric.Desc().String(), `"process_start_time_seconds"`) { // a Desc has no other way to tell its name
			metric = prometheus.MustNewConstMetric(metric.Desc(), prometheus.GaugeValue, float64(c.started.UnixMilli())/1000)
		}
		metrics <- metric
	}
}
