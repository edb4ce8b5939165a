package serve

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
)

func TestSharedFlagsDifferOnlyIfTheirEffectDoes(t *testing.T) {
	with := func(args ...string) settings {
		config, err := parse(t, args, nil, "")
		require.NoError(t, err)
		return settings{Values: config.sharedValues()}
	}
	groups := [][]string{{"n2", "n3"}, {"n1"}}
	assert.Equal(t, []admin.Difference{{Flag: "anonymous-auth", Access: true, Groups: groups}, {Flag: "backup-dir", Groups: groups}},
		differences(map[string]settings{
			"n1":     with("--anonymous-auth", "--etcd-client-names=a,b"),
			"n2":     with("--backup-dir=/a", "--etcd-client-names=a,b", "--log-level=debug", "--quota-bytes=1"),
			"n3":     with("--backup-dir=/b", "--etcd-client-names=b,a", "--feature-gates=AllAlpha=false", "--backup-interval=60m"),
			"v0.4.0": {},
		}))
}
