package relay

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/fsm"
)

const sealMessage = "moved to Leasehold"

func TestCutSealsAndUnsealNeedsNeitherAFileNorLeasehold(t *testing.T) {
	w := relaying(t, options{})
	before := w.stored(leases)["default/idle"]
	assert.Contains(t, w.must("cut"), "the old Leases in etcd are sealed")
	assert.Contains(t, w.stored(leases)["default/idle"], sealMessage)
	assert.NotContains(t, w.stored(leases)["kube-system/apiserver-one"], sealMessage)
	gate, err := w.direct.Get(t.Context(), gateKey)
	require.NoError(t, err)
	assert.EqualValues(t, 2, gate.Kvs[0].Version, "a third write would cost the relayed watches their last events")

	w.putLease("default/stray", "written after the seal")
	w.must("cut")
	assert.Contains(t, w.stored(leases)["default/stray"], sealMessage)

	for number := 1; number <= 3; number++ {
		w.kill(number)
	}
	assert.Contains(t, w.must("unseal"), "unsealed 2 objects")
	assert.Equal(t, before, w.stored(leases)["default/idle"])
}

func TestCutFailsUntilItsSealIsComplete(t *testing.T) {
	w := relaying(t, options{})
	for i := range 150 { // two batches
		w.writeLease(fmt.Sprint("many/l", i), "a")
	}
	var batches atomic.Int32
	w.intercept(func(_ int, request any, send func() error) error {
		if !exports(request) {
			return send()
		}
		switch batches.Add(1) {
		case 1:
			_ = send()
			return rpctypes.ErrGRPCTimeout
		case 2:
			return rpctypes.ErrGRPCNoSpace
		}
		return send()
	})
	_, err := w.move("cut")
	require.ErrorContains(t, err, "the Leases are in Leasehold, but the main etcd rejected the seal")
	assert.Contains(t, w.must("status"), "next: run `leasehold move cut` again")

	w.kill(w.Follower())
	w.must("cut")
	for name, value := range w.stored(leases + "many/") {
		assert.Contains(t, value, sealMessage, name)
	}
	w.must("unseal")
	for name, value := range w.stored(leases + "many/") {
		assert.Equal(t, leaseValue("many/"+name, "a"), value)
	}
}

func TestASealThatArrivesAfterARollbackChangesNothing(t *testing.T) {
	w := relaying(t, options{})
	var late atomic.Pointer[func() error]
	w.intercept(func(_ int, request any, send func() error) error {
		txn, _ := request.(*pb.TxnRequest)
		if !exports(request) || late.Load() != nil {
			return send()
		}
		late.Store(new(func() error {
			_, err := pb.NewKVClient(w.direct.ActiveConnection()).Txn(t.Context(), txn)
			return err
		}))
		return rpctypes.ErrGRPCTimeout
	})
	w.must("cut")
	w.must("back")
	require.NoError(t, (*late.Load())())
	assert.Equal(t, leaseValue("default/idle", "nobody"), w.stored(leases)["default/idle"])
}

func TestCutSealsAgainAfterAFailedRollback(t *testing.T) {
	w := owning(t, options{})
	var once sync.Once
	w.intercept(func(_ int, request any, send func() error) (err error) {
		err = send()
		if exports(request) {
			once.Do(func() { err = rpctypes.ErrGRPCNoSpace })
		}
		return err
	})
	w.refused("the rollback was aborted", "back")
	require.NotContains(t, w.stored(leases)["default/idle"], sealMessage)
	w.must("cut")
	assert.Contains(t, w.stored(leases)["default/idle"], sealMessage)
}

func TestCutSealsNothingBesideABackupThatMayBeOlder(t *testing.T) {
	w := newWorld(t, options{seed: restored(t, 1e9)})
	w.put(gateKey, "closed 1 FORMER")
	w.must("cut")
	w.putLease("default/own", "since a rollback")
	w.refused("that may be newer", "cut")
	assert.Equal(t, leaseValue("default/own", "since a rollback"), w.stored(leases)["default/own"])
}

func TestCutSealsByItselfIfTheNodeCannot(t *testing.T) {
	w := relaying(t, options{serial: true})
	w.released.Store(true)
	t.Setenv("ETCDCTL_ENDPOINTS", "")
	_, err := w.move("cut")
	require.ErrorContains(t, err, "may not be sealed")
	require.ErrorContains(t, err, "--endpoints is required")
	require.Equal(t, fsm.Own, w.record().Phase)

	t.Setenv("ETCDCTL_ENDPOINTS", w.etcd.urls[0])
	w.must("cut")
	assert.Contains(t, w.stored(leases)["default/idle"], sealMessage)
}

func TestSealSavesFirstAndIsUndoneWithoutLeasehold(t *testing.T) {
	w := relaying(t, options{})
	dir := t.TempDir()
	file := filepath.Join(dir, "sealed")
	w.writeLease("default/b", "b")
	w.refused("has no record of a cutover", "seal", file)
	w.must("cut")
	assert.Contains(t, w.must("seal", file), "saved "+file+": 2 objects", "the values are in the seals")
	w.must("unseal", file)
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
	file, before := filepath.Join(t.TempDir(), "sealed"), leaseValue("default/idle", "nobody")
	w.must("seal", file)
	w.put(leases+"default/idle", released)
	w.must("seal", file)
	assert.Contains(t, w.stored(leases)["default/idle"], "etcdctl del --prefix /registry/leases/")

	empty, err := (&runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: "leasehold/sealed", Kind: sealMessage}}).Marshal()
	require.NoError(t, err)
	for _, seal := range []string{released, "k8s\x00" + string(empty)} {
		w.put(leases+"default/idle", seal)
		w.refused("1 objects are still sealed", "unseal")
		w.refused("would lack 1 objects", "seal", file+".other")
		assert.NoFileExists(t, file+".other")
		assert.Contains(t, w.must("unseal", file), "unsealed 1 objects")
		assert.Equal(t, before, w.stored(leases)["default/idle"])
	}
}
