package lease

// MonitorLabel selects a Lease for monitoring. Its value is a Monitoring.
const MonitorLabel = "leasehold/monitor"

// Monitoring is what a user expects of a Lease.
type Monitoring string

const (
	Unmonitored   Monitoring = "false"
	MonitorHolder Monitoring = "true" // it must always have a valid holder
	MonitorJob    Monitoring = "job"  // it has no holder between runs
)

// MonitoringOf returns what the labels of a Lease ask for. An unknown value counts as MonitorHolder, so that a typo does not hide an outage.
func MonitoringOf(labels map[string]string) Monitoring {
	value, labeled := labels[MonitorLabel]
	switch m := Monitoring(value); {
	case !labeled:
		return Unmonitored
	case m == Unmonitored, m == MonitorJob:
		return m
	}
	return MonitorHolder
}
