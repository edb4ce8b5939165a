package operate

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

func TestStatusNamesTheMinorityAndTheNodesToRestart(t *testing.T) {
	nodes, groups := readyNodes("n1", "n2", "n3", "n4", "n5"), [][]string{{"n1", "n2", "n3"}, {"n4", "n5"}}
	nodes[0].Differences = []admin.Difference{{Flag: "backup-dir", Groups: groups}, {Flag: "anonymous-auth", Groups: groups}, {Flag: "history-age", Groups: groups}}
	nodes[4].PendingKeys = []string{"history-age"}
	all := cautions(nodes, time.Now())
	require.Len(t, all, 2)
	assert.Equal(t, "n5 needs a restart (history-age)", all[0].short)
	assert.Equal(t, "n4, n5 have different values for --anonymous-auth, --backup-dir than n1, n2, n3", all[1].short)
	assert.Contains(t, all[1].detail, "`leasehold config deliver`")
}

func TestWaitGivesADifferenceTimeToDisappearButDoesNotFail(t *testing.T) {
	same, different := readyNodes("n1", "n2", "n3"), readyNodes("n1", "n2", "n3")
	different[2].Differences = []admin.Difference{{Flag: "rbac-path", Files: true, Groups: [][]string{{"n1", "n2"}, {"n3"}}}}
	for _, later := range [][]admin.Node{same, different} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			nodes, err := awaitStatus(t.Context(), io.Discard, func(context.Context) ([]admin.Node, error) {
				require.Less(t, time.Since(start), time.Minute)
				if time.Since(start) < 4*time.Second {
					return different, nil
				}
				return later, nil
			}, time.Hour, "")
			require.NoError(t, err)
			assert.Equal(t, later, nodes)
			assert.NoError(t, checkReady(nodes, ""))
		})
	}
}
