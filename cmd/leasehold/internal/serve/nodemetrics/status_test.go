package nodemetrics

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
)

// fixedStatus is a node whose status never changes.
type fixedStatus cluster.Status

func (s fixedStatus) Summary() cluster.Status { return cluster.Status(s) }

func TestMetricsTellTheNodesStatus(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	require.NoError(t, registry.Register(Status{fixedStatus{
		Role: "leader", Leader: "node-1", Term: 7, Revision: 1234, AppliedIndex: 99, LastContact: 1500 * time.Millisecond,
	}}))
	families, err := registry.Gather()
	require.NoError(t, err)
	values := map[string]float64{}
	for _, family := range families {
		values[family.GetName()] = family.GetMetric()[0].GetGauge().GetValue()
	}
	for name, want := range map[string]float64{
		"leasehold_is_leader": 1, "leasehold_has_leader": 1, "leasehold_ready": 0, "leasehold_raft_term": 7,
		"leasehold_revision": 1234, "leasehold_raft_applied_index": 99, "leasehold_raft_last_contact_seconds": 1.5,
	} {
		assert.Equal(t, want, values[name], name)
	}
}

func TestLastContactIsInfiniteUntilALeaderWasHeardOf(t *testing.T) {
	for want, status := range map[float64]cluster.Status{
		0: {Role: "leader"}, 1.5: {Role: "follower", LastContact: 1500 * time.Millisecond}, math.Inf(1): {Role: "candidate"},
	} {
		assert.Equal(t, want, families(t, Status{fixedStatus(status)})["leasehold_raft_last_contact_seconds"], status.Role)
	}
}

func TestMetricsCountMembersAndVoters(t *testing.T) {
	members := []cluster.Member{{ID: "n1", Voter: true}, {ID: "n2", Voter: true}, {ID: "n3"}}
	for id, votes := range map[string]float64{"n2": 1, "n3": 0, "removed": 0} {
		values := families(t, Status{fixedStatus{ID: id, Members: members}})
		assert.Equal(t, []float64{3, 2, votes}, []float64{values["leasehold_members"], values["leasehold_voters"], values["leasehold_is_voter"]}, id)
	}
}

func TestMetricsNameAFormerMemberThatServes(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	require.NoError(t, registry.Register(Status{fixedStatus{FormerServing: []string{"h1:7543"}}}))
	all, err := registry.Gather()
	require.NoError(t, err)
	assert.Regexp(t, `leasehold_former_member_serving[^{]*{label:{name:"address"\s+value:"h1:7543"}`, fmt.Sprint(all))
}

func TestMetricsReportConflictsAndAKnownClusterID(t *testing.T) {
	values := families(t, Status{fixedStatus{Cluster: "abc", Conflicts: []string{"n1", "n2"}}})
	assert.Subset(t, values, map[string]float64{"leasehold_cluster_info": 1, "leasehold_log_conflicts": 2})
	assert.NotContains(t, families(t, Status{fixedStatus{}}), "leasehold_cluster_info", "an empty ID would count as a second cluster")
}
