package serve

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
)

func TestMembersFindOutWhatTheyDoNotHaveInCommon(t *testing.T) {
	now := time.Now()
	answer := func(ahead, took time.Duration, digests map[string]string) cluster.Answer {
		body, err := json.Marshal(nodeSettings{Time: now.Add(took / 2).Add(ahead), Digest: digests})
		require.NoError(t, err)
		return cluster.Answer{Body: body, Asked: now, Answered: now.Add(took)}
	}
	var a settingsMonitor
	own := map[string]string{"rbac-path": "aa", "token-auth-file": "bb"}
	a.compare(nodeSettings{Digest: own}, map[string]cluster.Answer{
		"n2": answer(0, 20*time.Second, own), // the difference may come from a slow connection
		"n3": answer(-5*time.Second, 2*time.Second, map[string]string{"rbac-path": "cc", "token-auth-file": "bb", "authentication-config": "dd"}),
		"n4": {Err: cluster.ErrNotTold},
		"n5": answer(5*time.Second, 2*time.Second, map[string]string{"rbac-path": "aa"}),
	})
	assert.Equal(t, map[string][]string{"rbac-path": {"n3"}, "token-auth-file": {"n5"}, "authentication-config": {"n3"}}, a.fileDifferences())
	assert.Equal(t, map[string]float64{"n3": -4, "n5": 4}, a.clockDifferences())
}
