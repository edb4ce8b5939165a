package nodemetrics

import (
	"testing"
	"testing/synctest"
	"time"

	gometrics "github.com/hashicorp/go-metrics"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// families returns the values of a collector's metrics by the names of their families.
func families(t *testing.T, collectors ...prometheus.Collector) map[string]float64 {
	registry := prometheus.NewRegistry()
	for _, c := range collectors {
		require.NoError(t, registry.Register(c))
	}
	gathered, err := registry.Gather()
	require.NoError(t, err)
	counts := make(map[string]float64)
	for _, family := range gathered {
		for _, m := range family.Metric {
			counts[family.GetName()] += float64(m.GetSummary().GetSampleCount()+m.GetHistogram().GetSampleCount()) + m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	return counts
}

func TestRaftsOwnMetricsAreToldAndNoOthers(t *testing.T) {
	collector, err := CollectRaft()
	require.NoError(t, err)
	gometrics.AddSample([]string{"raft", "commitTime"}, 1.5)
	gometrics.IncrCounterWithLabels([]string{"raft", "state", "leader"}, 1, []gometrics.Label{{Name: "peer_id", Value: "n2"}})
	gometrics.SetGauge([]string{"other", "thing"}, 7)
	told := families(t, collector, NewMeters())
	assert.Equal(t, 1.0, told["raft_commitTime"])
	assert.Equal(t, 1.0, told["raft_state_leader"])
	assert.NotContains(t, told, "other_thing")
}

func TestRaftMetricsGetHelpAndKeepTheirLabels(t *testing.T) {
	const name = "raft_replication_heartbeat"
	sink := newRaftSink()
	for _, peer := range []string{"n2", "n3"} {
		sink.AddSampleWithLabels([]string{"raft", "replication", "heartbeat"}, 1, []gometrics.Label{{Name: "peer_id", Value: peer}})
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(sink)
	gathered, err := registry.Gather()
	require.NoError(t, err)
	require.Len(t, gathered, 1)
	assert.Equal(t, RaftDocs[name].Help, gathered[0].GetHelp())
	require.Len(t, gathered[0].Metric, 2)
	assert.Equal(t, "n3", gathered[0].Metric[1].Label[0].GetValue())
}

func TestRaftQuantilesAreThoseOfRecentSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sink, key := newRaftSink(), []string{"raft", "commitTime"}
		for range 2 * raftSamples {
			sink.AddSample(key, 5000)
		}
		time.Sleep(2 * raftSampleAge)
		for i := range 100 {
			sink.AddSample(key, float32(i))
		}
		registry := prometheus.NewRegistry()
		registry.MustRegister(sink)
		gathered, err := registry.Gather()
		require.NoError(t, err)
		summary := gathered[0].Metric[0].Summary
		assert.EqualValues(t, 2*raftSamples+100, summary.GetSampleCount())
		require.Len(t, summary.Quantile, 3)
		for _, q := range summary.Quantile {
			assert.InDelta(t, 100*q.GetQuantile(), q.GetValue(), 1)
		}
		time.Sleep(2 * RaftKept)
		assert.Empty(t, families(t, sink))
	})
}
