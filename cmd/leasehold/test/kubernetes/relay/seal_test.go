package relay

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestSealSavesFirstAndIsUndoneWithoutLeasehold(t *testing.T) {
	w := relaying(t, options{})
	dir := t.TempDir()
	file := filepath.Join(dir, "sealed")
	w.writeLease("default/b", "b")
	w.refused("has no record of a cutover", "seal", file)
	w.must("cut")
	before := w.stored(leases)

	assert.Contains(t, w.must("seal", file, "--dry-run"), "2 objects under /registry/leases/")
	w.refused("Check --endpoints and --etcd-prefix", "seal", file, "--etcd-prefix", "/other")
	w.refused("nothing was overwritten", "seal", filepath.Join(dir, "missing", "sealed"))
	program.MustRun(t, "snapshot", "save", file, "--kubeconfig", w.kubeconfig)
	w.refused("is an existing backup", "seal", file)
	w.refused("was not saved by `leasehold move seal`", "unseal", file)
	require.NoError(t, os.Remove(file))
	require.Equal(t, before, w.stored(leases))

	w.must("seal", file)
	_, err := program.Run(t, "snapshot", "restore", file, "--data-dir", filepath.Join(dir, "data"), "--id", "n1", "--initial-cluster", "n1=host:7543")
	assert.ErrorContains(t, err, "use it with `leasehold move unseal`")
	sealed := w.stored(leases)
	assert.Contains(t, sealed["default/idle"], "moved to Leasehold")
	assert.Equal(t, before["kube-system/apiserver-one"], sealed["kube-system/apiserver-one"])
	assert.Contains(t, w.must("status"), "sealed")

	w.put(leases+"default/b", before["default/b"]) // as after an interrupted seal
	assert.Contains(t, w.must("seal", file), "saved "+file+": 2 objects")
	w.must("seal", file)

	for number := 1; number <= 3; number++ {
		w.kill(number)
	}
	w.putLease("default/b", "newer")
	assert.Contains(t, w.must("unseal", file), "unsealed 1 objects")
	before["default/b"] = leaseValue("default/b", "newer")
	assert.Equal(t, before, w.stored(leases))
	assert.Contains(t, w.must("unseal", file), "unsealed 0 objects")
}

func TestASealOfAnEarlierVersionIsUndoneOrGetsTheMessage(t *testing.T) {
	const released = "moved to Leasehold; to undo the seal, run leasehold move unseal"
	w := owning(t, options{})
	file, before := filepath.Join(t.TempDir(), "sealed"), w.stored(leases)["default/idle"]
	w.must("seal", file)
	w.put(leases+"default/idle", released)
	w.must("seal", file)
	assert.Contains(t, w.stored(leases)["default/idle"], "etcdctl del --prefix /registry/leases/")

	w.put(leases+"default/idle", released)
	assert.Contains(t, w.must("unseal", file), "unsealed 1 objects")
	assert.Equal(t, before, w.stored(leases)["default/idle"])
}
