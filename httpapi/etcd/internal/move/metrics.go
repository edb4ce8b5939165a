package move

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/fsm"
)

var (
	phaseMetric = prometheus.NewDesc("leasehold_move_phase", "Migration phase of this node; the current phase has the value 1. The phases are Own (Leasehold stores the Leases), Relay (Leasehold forwards kube-apiserver's requests to the main etcd), Leaving (rolling back) or Away (rolled back).", []string{"phase"}, nil)
	alarmMetric = prometheus.NewDesc("leasehold_move_alarm",
		"1 on the leader while a migration alarm is active. If cause=direct-write, a kube-apiserver bypasses Leasehold and writes Leases to etcd. If cause=gate, the migration's marker key in etcd is missing or has an unexpected value. If cause=skipped-value, a value in etcd could not be copied.", []string{"cause"}, nil)
	renewalMetric = prometheus.NewDesc("leasehold_kube_apiserver_lease_age_seconds",
		"Time since a kube-apiserver last renewed its identity Lease. Only the Leasehold leader reports this metric.", []string{"host", "lease"}, nil)
)

// Describe implements prometheus.Collector.
func (v *Mover) Describe(to chan<- *prometheus.Desc) {
	to <- phaseMetric
	to <- alarmMetric
	to <- renewalMetric
	v.seen.direct.Describe(to)
}

// Collect implements prometheus.Collector.
func (v *Mover) Collect(to chan<- prometheus.Metric) {
	gauge := func(metric *prometheus.Desc, label string, on bool) {
		value := 0.0
		if on {
			value = 1
		}
		to <- prometheus.MustNewConstMetric(metric, prometheus.GaugeValue, value, label)
	}
	present := v.Node.State().Move().Phase
	for phase := range fsm.Away + 1 {
		gauge(phaseMetric, phase.String(), phase == present)
	}
	seen := v.seen.observations()
	for _, cause := range []string{directAlarm, gateAlarm, skipAlarm} {
		gauge(alarmMetric, cause, seen != nil && seen.Alarms[cause] != "")
	}
	for _, last := range v.lastRenewals() {
		// This fails only for labels that are not UTF-8, which no kube-apiserver writes.
		if metric, err := prometheus.NewConstMetric(renewalMetric, prometheus.GaugeValue, last.age.Seconds(), last.Host, last.Name); err == nil {
			to <- metric
		}
	}
	v.seen.direct.Collect(to)
}
