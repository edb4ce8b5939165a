package operate

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/printable"
)

func TestStatusNamesEachExpiringClientOnce(t *testing.T) {
	now := time.Now()
	soon := now.Add(50 * time.Hour)
	nodes := readyNodes("n1", "n2", "n3")
	nodes[1].ExpiringClients = []admin.ClientCertificate{{User: "job\u009b", Expires: soon, LastUsed: now}, {User: "admin", Expires: soon}}
	nodes[2].ExpiringClients = nodes[1].ExpiringClients[:1]
	nodes[0].ClientUser, nodes[0].ClientCertificateExpires = "admin", soon
	nodes[0].Overlaps = []admin.Overlap{{Flags: [2]string{"a\u009b", "b"}}}
	var out strings.Builder
	require.NoError(t, printStatus(&out, nodes, "table"))
	assert.Equal(t, 1, strings.Count(out.String(), `user "job\u009b" expires at `+soon.UTC().Format(time.RFC3339)), out.String())
	assert.Contains(t, out.String(), "leasehold kubeconfig --user admin --force")
	assert.NotContains(t, out.String(), `user "admin"`)
	assert.NotContains(t, out.String(), "\u009b")
	assert.True(t, final(nodes, nil, ""), "a warning neither fails the command nor delays --wait")
}

func TestStatusNamesTheExpiredCertificateOfItsKubeconfig(t *testing.T) {
	sentence, good := verdict([]admin.Node{{Error: "Unauthorized", Barred: admin.ErrRefused, ClientCertificateExpires: time.Now().Add(-time.Hour)}})
	assert.Equal(t, "REJECTED: the client certificate of this kubeconfig has expired", sentence)
	assert.False(t, good)
}

func TestStatusQuotesTheUserInItsCommand(t *testing.T) {
	for user, want := range map[printable.Raw]string{"Jane $(id)": `'Jane $(id)'`, "a\x1bb": `'a'"$(printf '\033')"'b'`} {
		var out strings.Builder
		require.NoError(t, printStatus(&out, []admin.Node{{Error: "rejected", ClientUser: user, ClientCertificateExpires: time.Unix(1, 0)}}, ""))
		assert.Contains(t, out.String(), "leasehold kubeconfig --user "+want+" --force")
	}
}
