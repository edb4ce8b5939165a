package operate

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/leasehold/leasehold/cmd/internal/admin"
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
	assert.Equal(t, "90% of the storage quota of n3 is used", quotaCautions(all)[0].short)
}

func TestStatusBlamesNoNamespaceForALeakOverMany(t *testing.T) {
	for _, c := range []struct {
		namespace string
		bytes     int64
		want      string
	}{
		{"pay", 20 << 10, ""},
		{"pay", 9 << 20, ""},
		{"ci", 10 << 20, `; largest namespace: "ci", 10.0 MiB`},
		{"", 9 << 20, ""},
		{"", 40 << 20, "; Namespace objects use 40.0 MiB"},
	} {
		var n admin.Node
		n.Usage = admin.Usage{Bytes: 100 << 20, Quota: 100 << 20, LargestNamespace: c.namespace, LargestBytes: c.bytes}
		assert.Equal(t, "stored: 100.0 MiB of 100.0 MiB"+c.want, usageLine([]admin.Node{n}))
	}
}

func TestStatusDoesNotSayThatAFullStoreRejectsEveryNamespace(t *testing.T) {
	var n admin.Node
	n.ID, n.Usage = "n1", admin.Usage{Bytes: 104 << 20, Quota: 100 << 20}
	assert.Equal(t, "stored: 104.0 MiB of 100.0 MiB", usageLine([]admin.Node{n}))
	warning := quotaCautions([]admin.Node{n})[0]
	assert.Equal(t, "104% of the storage quota of n1 is used", warning.short)
	assert.Contains(t, warning.detail, "n1 may reject writes that create or enlarge objects")
}
