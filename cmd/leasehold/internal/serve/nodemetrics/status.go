package nodemetrics

import (
	"math"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
)

// Status shows a node's Summary on /metrics, read at each scrape.
type Status struct {
	Node interface{ Summary() cluster.Status }
}

// nodeGauge is one number of a Status.
type nodeGauge struct {
	name, help string
	value      func(*cluster.Status) float64
}

func nodeGauges() []nodeGauge {
	truth := func(is bool) float64 {
		if is {
			return 1
		}
		return 0
	}
	return []nodeGauge{
		{"leasehold_ready", "Whether this node is ready to serve clients: a linearizable read succeeded recently, its disk is healthy, and it has not suspended itself because of a conflict with another cluster.", func(s *cluster.Status) float64 { return truth(s.Ready) }},
		{"leasehold_has_leader", "Whether this node knows a leader.", func(s *cluster.Status) float64 { return truth(s.Leader != "") }},
		{"leasehold_is_leader", "Whether this node is the leader.", func(s *cluster.Status) float64 { return truth(s.Role == "leader") }},
		{"leasehold_is_voter", "Whether this node is a voting member.", func(s *cluster.Status) float64 { return truth(slices.Contains(voterIDs(s), s.ID)) }},
		{"leasehold_members", "Cluster members known to this node, including non-voters.", func(s *cluster.Status) float64 { return float64(len(s.Members)) }},
		{"leasehold_voters", "Voting members known to this node.", func(s *cluster.Status) float64 { return float64(len(voterIDs(s))) }},
		{"leasehold_log_conflicts", "Members whose committed log conflicts with this node's, for example after a node was reverted to an earlier disk image.", func(s *cluster.Status) float64 { return float64(len(s.Conflicts)) }},
		{"leasehold_revision", "Revision of the last change applied on this node.", func(s *cluster.Status) float64 { return float64(s.Revision) }},
		{"leasehold_oldest_revision", "Oldest revision that a watch can start from; the history ranges from here to leasehold_revision.", func(s *cluster.Status) float64 { return float64(s.Oldest) }},
		{"leasehold_objects", "Number of Leases stored. For other resources, see apiserver_storage_objects.", func(s *cluster.Status) float64 { return float64(s.Objects) }},
		{"leasehold_raft_term", "Raft's current term.", func(s *cluster.Status) float64 { return float64(s.Term) }},
		{"leasehold_raft_commit_index", "Last log index known to be committed.", func(s *cluster.Status) float64 { return float64(s.CommitIndex) }},
		{"leasehold_raft_applied_index", "Last log index applied.", func(s *cluster.Status) float64 { return float64(s.AppliedIndex) }},
		{"leasehold_raft_applied_lag", "Committed log entries that this node has not applied yet.", func(s *cluster.Status) float64 {
			return float64(s.CommitIndex) - float64(min(s.AppliedIndex, s.CommitIndex))
		}},
		{"leasehold_raft_first_index", "First log index stored. A member that is missing earlier entries needs a snapshot.", func(s *cluster.Status) float64 { return float64(s.FirstIndex) }},
		{"leasehold_raft_last_index", "Last log index stored.", func(s *cluster.Status) float64 { return float64(s.LastIndex) }},
		{"leasehold_raft_snapshot_index", "Last log index in a snapshot.", func(s *cluster.Status) float64 { return float64(s.SnapshotIndex) }},
		{"leasehold_agreed_index", "Last log index at which a majority of the members had the same data as this node. Checked once a minute; 0 until the first match.", func(s *cluster.Status) float64 { return float64(s.AgreedIndex) }},
		{"leasehold_raft_last_contact_seconds", "Time since the last contact with the leader; 0 on the leader, +Inf if the node has had no contact since starting.", lastContact},
	}
}

func voterIDs(s *cluster.Status) (ids []string) {
	for _, member := range s.Members {
		if member.Voter {
			ids = append(ids, member.ID)
		}
	}
	return ids
}

// lastContact is +Inf if there was none, so that an alert on too long a time fires: no comparison with NaN or a missing sample is true.
func lastContact(s *cluster.Status) float64 {
	if s.Role != "leader" && s.LastContact == 0 {
		return math.Inf(1)
	}
	return s.LastContact.Seconds()
}

func (g nodeGauge) desc() *prometheus.Desc { return prometheus.NewDesc(g.name, g.help, nil, nil) }

func clusterInfo() *prometheus.Desc {
	return prometheus.NewDesc("leasehold_cluster_info", "Always 1; the label is the ID of this node's cluster. Absent until the node knows that ID.", []string{"cluster_id"}, nil)
}

func formerServing() *prometheus.Desc {
	return prometheus.NewDesc("leasehold_former_member_serving",
		"1 for each node that was a member before a recovery or restore and now serves a different cluster. Normally absent.", []string{"address"}, nil)
}

// Describe implements prometheus.Collector.
func (m Status) Describe(descs chan<- *prometheus.Desc) {
	descs <- clusterInfo()
	descs <- formerServing()
	for _, gauge := range nodeGauges() {
		descs <- gauge.desc()
	}
}

// Collect implements prometheus.Collector.
func (m Status) Collect(metrics chan<- prometheus.Metric) {
	status := m.Node.Summary()
	if status.Cluster != "" {
		metrics <- prometheus.MustNewConstMetric(clusterInfo(), prometheus.GaugeValue, 1, status.Cluster)
	}
	for _, address := range status.FormerServing {
		metrics <- prometheus.MustNewConstMetric(formerServing(), prometheus.GaugeValue, 1, address)
	}
	for _, gauge := range nodeGauges() {
		metrics <- prometheus.MustNewConstMetric(gauge.desc(), prometheus.GaugeValue, gauge.value(&status))
	}
}

// Quota shows a quota and how much of it is used.
func Quota(node interface{ State() *fsm.State }, quotaBytes int64) []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "leasehold_stored_bytes", Help: "Size of all stored objects, as counted against the storage quota (leasehold_quota_bytes).",
		}, func() float64 { return float64(node.State().Bytes()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "leasehold_quota_bytes", Help: "Storage quota. When leasehold_stored_bytes exceeds it, this node rejects requests that create or enlarge an object. Namespaces with little data can still write, so the total may exceed the quota slightly.",
		}, func() float64 { return float64(quotaBytes) }),
	}
}
