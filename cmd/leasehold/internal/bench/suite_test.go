package bench

import (
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTheSuiteRefusesWrongSettingsBeforeItStartsACluster(t *testing.T) {
	for want, suite := range map[string]Suite{
		`"lists"; must be one of echo, renew`: {Rows: []string{"lists"}},
		"etcd-list requires --etcd-endpoints": {Rows: []string{"etcd-list"}},
		"--against: ":                         {Against: filepath.Join(t.TempDir(), "missing")},
		"--etcd-binary: ":                     {EtcdBinary: filepath.Join(t.TempDir(), "missing"), Rows: []string{"etcd-idle"}},
		"--etcd-binary cannot be used":        {EtcdBinary: "etcd", EtcdPIDs: []int{1}},
		"--etcd-pids: ":                       {EtcdPIDs: []int{-1}},
		"must be https://HOST:PORT":           {Etcd: Etcd{Endpoints: []string{"x"}}},
		"--warmup must not be negative":       {Warmup: -1},
	} {
		suite.Rounds, suite.Duration = 1, time.Second
		assert.ErrorContains(t, suite.Run(t.Context(), io.Discard, io.Discard), want)
	}
}

func TestSidesTakeTurnsOnThePickedRowsAndTheirMediansAreDivided(t *testing.T) {
	suite, sides := Suite{Rounds: 3, Rows: []string{"list"}}, []string{"this", "other"}
	cases, _, err := suite.cases()
	require.NoError(t, err)
	var order []int
	medians, err := suite.inTurn(cases, sides, io.Discard, func(side int, _ Spec) (Measurement, error) {
		order = append(order, side)
		return Measurement{Rate: float64(len(order)), Errors: side}, nil
	})
	require.NoError(t, err)
	assert.Equal(t, []int{0, 1, 1, 0, 0, 1}, order)
	var out strings.Builder
	require.NoError(t, printComparison(&out, sides, compare("list", medians[0])))
	assert.Equal(t, strings.Fields("case metric this other ratio  list ops/s 4 3 1.333  list errors - 3 -"), strings.Fields(out.String()))
}

func TestAnIdleCaseComparesCoresAlone(t *testing.T) {
	idle := [2]Measurement{{CPU: 300 * time.Millisecond, Elapsed: 10 * time.Second}, {CPU: 400 * time.Millisecond, Elapsed: 10 * time.Second}}
	var out strings.Builder
	require.NoError(t, printComparison(&out, []string{"this", "other"}, compare("idle", idle)))
	assert.Equal(t, strings.Fields("case metric this other ratio  idle cores 0.030 0.040 0.750"), strings.Fields(out.String()))
}
