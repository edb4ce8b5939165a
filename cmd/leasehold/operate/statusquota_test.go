package operate

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/leasehold/internal/admin"
)

func TestStatusShowsTheLowestQuotaAndTheLargestNamespace(t *testing.T) {
	node := func(id string, quota int64) (n admin.Node) {
		n.ID, n.Usage = id, admin.Usage{Bytes: 9 << 20, Quota: quota, LargestNamespace: "team\x1b", LargestBytes: 8 << 20}
		return n
	}
	older, roomy, tight := admin.Node{}, node("n2", 100<<20), node("n3", 10<<20)
	assert.Empty(t, usageLine([]admin.Node{older}))
	assert.Empty(t, quotaCautions([]admin.Node{older, roomy}))
	all := []admin.Node{older, roomy, tight}
	assert.Equal(t, `stored: 9.0 MiB of 10.0 MiB; largest namespace: "team\x1b", 8.0 MiB`, usageLine(all))
	assert.Equal(t, "90% of the quota of n3 is used", quotaCautions(all)[0].short)
}
