package operate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/admin"
)

func TestWaitStopsOnlyAtANodeThatLacksKeysWhichOthersHave(t *testing.T) {
	nodes := readyNodes("n1", "n2", "n3")
	nodes[0].IssuerProblems = []admin.IssuerProblem{{URL: "https://a"}}
	nodes[2].IssuerProblems = []admin.IssuerProblem{{URL: "https://b", NoKeys: true}}
	all := cautions(nodes, time.Now())
	require.Len(t, all, 2)
	assert.Equal(t, "OIDC keys are missing on n3", all[0].short)
	assert.Equal(t, "OIDC keys cannot be refreshed on n1", all[1].short)
	assert.NoError(t, checkReady(nodes, ""))

	nodes[2].IssuerProblems[0].KeysElsewhere = true
	assert.False(t, final(nodes, nil, ""))
	assert.ErrorContains(t, checkReady(nodes, ""), "n3 has no signing keys")
	assert.NoError(t, checkReady(nodes, "n2"))
}
