package setup

import (
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cmd/leasehold/internal/setup/bundle"
)

func TestAClientThatWasMissedTrustsTheNodesUntilTheRotationFinishes(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a")
	old := fileData(t, "pki/ca.crt")
	for _, command := range []string{"pki rotate start --force", "pki rotate switch --force", "pki rotate switch --force"} {
		run(t, command)
		assert.True(t, bundle.Trusts(old, fileData(t, "pki/n1/server.crt")), command)
	}
	run(t, "pki rotate finish --force")
	assert.False(t, bundle.Trusts(old, fileData(t, "pki/n1/server.crt")))
	assert.NotContains(t, string(fileData(t, "pki/n1/ca.crt")), string(old), "the old CA still grants access")
}

func TestRotationWaitsForTheRemovalOfARetiredMember(t *testing.T) {
	withStandIn(t, 2, func(t *testing.T, n *standIn) {
		run(t, "init --remove n2")
		n.locked(func() { n.status.Ready, n.status.Members = true, []cluster.Member{{ID: "n1"}, {ID: "n2"}} })
		refuses(t, "pki rotate start", `the retired node "n2" is still a member`)
		n.locked(func() { n.status.Members = n.status.Members[:1] })
		run(t, "pki rotate start")
	})
}

func TestRotationDoesNotDropACAThatWasAddedToANode(t *testing.T) {
	withStandIn(t, 1, func(t *testing.T, n *standIn) {
		run(t, "pki init --dir other")
		other := fileData(t, "other/ca.crt")
		require.NoError(t, os.WriteFile("pki/n1/ca.crt", slices.Concat(fileData(t, "pki/n1/ca.crt"), other), 0o644))
		for _, command := range []string{"pki rotate start", "pki rotate switch"} {
			run(t, command)
			n.deliver()
		}
		refuses(t, "pki rotate finish", "would also stop trusting the CA")
		require.NoError(t, os.WriteFile("pki/config/ca.crt", fileData(t, "pki/n1/ca.crt"), 0o644))
		refuses(t, "pki rotate finish", "pki/config/ca.crt contains an old CA")
		require.NoError(t, os.WriteFile("pki/config/ca.crt", other, 0o644))
		run(t, "pki rotate finish")
		refuses(t, "pki rotate finish --force", "does not serve a certificate from the new CA yet")
	})
}

func TestRenewalsAndNewNodesFollowThePhaseOfARotation(t *testing.T) {
	t.Chdir(t.TempDir())
	run(t, "init a")
	old := fileData(t, "pki/ca.crt")
	for _, command := range []string{"pki rotate start --force", "pki rotate switch --force", "pki renew", "init --join b", "pki node --id n1 --force"} {
		run(t, command)
	}
	assert.True(t, bundle.Trusts(old, fileData(t, "pki/n1/server.crt")))
	assert.True(t, bundle.Trusts(old, fileData(t, "pki/n2/server.crt")))

	run(t, "pki rotate finish --force")
	run(t, "init --join c")
	assert.False(t, bundle.Trusts(old, fileData(t, "pki/n3/server.crt")))
	assert.NotContains(t, string(fileData(t, "pki/n3/ca.crt")), string(old), "the old CA grants access")
	assert.Contains(t, string(fileData(t, "pki/n3/server-ca.crt")), string(old), "the proxy does not trust the other nodes")
}
