package serve

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/internal/admin"
	"github.com/leasehold/leasehold/cmd/internal/settings"
)

func TestEveryFlagIsClassifiedOnce(t *testing.T) {
	var flags []string
	Command().Flags().VisitAll(func(flag *pflag.Flag) { flags = append(flags, flag.Name) })
	assert.ElementsMatch(t, flags, settings.Keys(), "list A has the flags, and list B the table in internal/settings")
}

// A key that left Values would no longer be compared, and one in both Values and Digest would differ from older nodes.
func TestNodesSendTheValuesOfEarlierReleases(t *testing.T) {
	config, err := parse(t, nil, nil, "")
	require.NoError(t, err)
	values := config.sharedValues()
	for key := range strings.FieldsSeq(`anonymous-auth authorization-kubeconfig etcd-client-names shared-ca tls-min-version
		requestheader-allowed-names requestheader-username-headers requestheader-uid-headers requestheader-group-headers
		requestheader-extra-headers-prefix audit-log-path backup-dir backup-interval backup-retain collect-expired collect-expired-dry-run
		authorization-webhook-cache-authorized-ttl authorization-webhook-cache-unauthorized-ttl coordinated-leader-election
		election-timeout etcd-prefix feature-gates history-age lenient-microtime prefer-http2 publish-identity`) {
		assert.Contains(t, values, key)
	}
	for _, key := range []string{"initial-cluster", "rbac-path", "jwks-file", peerCAFlag} {
		assert.NotContains(t, values, key)
	}
}

func TestSharedFlagsDifferOnlyIfTheirEffectDoes(t *testing.T) {
	with := func(args ...string) nodeSettings {
		config, err := parse(t, args, nil, "")
		require.NoError(t, err)
		return nodeSettings{Values: config.sharedValues()}
	}
	groups := [][]string{{"n2", "n3"}, {"n1"}}
	assert.Equal(t, []admin.Difference{{Flag: "anonymous-auth", Access: true, Groups: groups}, {Flag: "backup-dir", Groups: groups}},
		differences(map[string]nodeSettings{
			"n1":                        with("--anonymous-auth", "--etcd-client-names=a,b"),
			"n2":                        with("--backup-dir=/a", "--etcd-client-names=a,b", "--log-level=debug", "--quota-bytes=1"),
			"n3":                        with("--backup-dir=/b", "--etcd-client-names=b,a", "--feature-gates=AllAlpha=false", "--backup-interval=60m"),
			"a node without these keys": {},
		}))
}
