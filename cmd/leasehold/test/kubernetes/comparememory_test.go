package kubernetes

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
)

// 300,000 renewals are ten minutes of 5,000 kubelets, in which kube-apiserver compacts once.
const (
	memoryLeases  = 100_000
	memoryPasses  = 3 // renewals of each Lease
	memoryWriters = 250
)

// footprint is the mean memory of a node, in bytes. The kernel can drop what is resident but not anonymous.
type footprint struct{ resident, anonymous float64 }

// memoryUnderRenewals measures each store with kube-apiserver's transactions at full speed.
func (c *comparison) memoryUnderRenewals(t *testing.T) {
	var resident, anonymous [2][2]series // by time and store
	for range c.rounds {
		for store, times := range memoryOfBothStores(t) {
			for when, f := range times {
				resident[when][store] = append(resident[when][store], f.resident/1e6)
				anonymous[when][store] = append(anonymous[when][store], f.anonymous/1e6)
			}
		}
	}
	fmt.Fprint(&c.page, "\n| memory of one node | | Leasehold | etcd | ratio |\n|---|---|---:|---:|---:|\n")
	row := func(when, kind string, of [2]series) {
		c.row(when, kind, of[0].spread("%.0f MB"), of[1].spread("%.0f MB"), of[0].ratio(of[1]))
	}
	for i, when := range []string{"100,000 Leases, just created", "after 300,000 renewals"} {
		row(when, "resident", resident[i])
		row("", "anonymous", anonymous[i])
	}
}

// memoryOfBothStores returns the results of createAndRenew for Leasehold and for etcd.
func memoryOfBothStores(t *testing.T) [2][2]footprint {
	var own, etcd [2]footprint
	t.Run("Leasehold", func(t *testing.T) {
		l := newLeasehold(t)
		l.start(t)
		secure, err := rest.TLSConfigFor(&rest.Config{TLSClientConfig: rest.TLSClientConfig{
			CAFile: l.flag(t, "--etcd-cafile"), CertFile: l.flag(t, "--etcd-certfile"), KeyFile: l.flag(t, "--etcd-keyfile")}})
		require.NoError(t, err)
		_, servers, _ := strings.Cut(l.flag(t, "--etcd-servers-overrides"), "#")
		servers, _, _ = strings.Cut(servers, ",")
		client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(servers, ";"), TLS: secure, Logger: zap.NewNop()})
		require.NoError(t, err)
		defer client.Close()
		own = createAndRenew(t, client, l.pid(t, nodeID(1)), l.pid(t, nodeID(2)), l.pid(t, nodeID(3)))
	})
	t.Run("etcd", func(t *testing.T) {
		l := newLeasehold(t)
		l.start(t)
		l.stop() // it has only made the certificates
		e := newEtcdMembers(t, l)
		e.start(t)
		t.Cleanup(func() { e.signal(t, syscall.SIGKILL) })
		etcd = createAndRenew(t, e.Client, e.members[0].cmd.Process.Pid, e.members[1].cmd.Process.Pid, e.members[2].cmd.Process.Pid)
	})
	return [2][2]footprint{own, etcd}
}

// createAndRenew returns the memory after the creation of the Leases, and after their renewals.
func createAndRenew(t *testing.T, client *clientv3.Client, pids ...int) (memory [2]footprint) {
	revisions := make([]int64, memoryLeases)
	writeAll(t, client, revisions)
	memory[0] = footprintOf(t, pids)
	for pass := range memoryPasses {
		if pass == memoryPasses-1 { // kube-apiserver compacts up to the revision that it saw one interval before
			_, err := client.Compact(t.Context(), revisions[0])
			require.NoError(t, err)
		}
		writeAll(t, client, revisions)
	}
	memory[1] = footprintOf(t, pids)
	return memory
}

// writeAll writes each Lease once, as large as a kubelet's. It creates those with revision 0, and updates the revisions.
func writeAll(t *testing.T, client *clientv3.Client, revisions []int64) {
	var writers sync.WaitGroup
	for first := range memoryWriters {
		writers.Go(func() {
			lease, encoder := newLease(""), protobuf.NewSerializer(nil, nil)
			lease.SetGroupVersionKind(coordinationv1.SchemeGroupVersion.WithKind("Lease"))
			lease.Namespace, lease.CreationTimestamp = metav1.NamespaceDefault, metav1.Unix(1e9, 0)
			lease.Annotations = map[string]string{"padding": strings.Repeat("x", 300)}
			for i := first; i < len(revisions); i += memoryWriters {
				lease.Name, lease.Spec.RenewTime = fmt.Sprint("node-", i), new(metav1.NowMicro())
				lease.UID = types.UID(fmt.Sprintf("00000000-0000-0000-0000-%012d", i))
				value, err := runtime.Encode(encoder, lease)
				assert.NoError(t, err)
				key := "/registry/leases/default/" + lease.Name
				done, err := client.Txn(t.Context()).If(clientv3.Compare(clientv3.ModRevision(key), "=", revisions[i])).
					Then(clientv3.OpPut(key, string(value))).Else(clientv3.OpGet(key)).Commit()
				if !assert.NoError(t, err) || !assert.True(t, done.Succeeded, key) {
					return
				}
				revisions[i] = done.Header.Revision
			}
		})
	}
	writers.Wait()
	require.False(t, t.Failed())
}

func footprintOf(t *testing.T, pids []int) (mean footprint) {
	for _, pid := range pids {
		status := readFile(t, fmt.Sprintf("/proc/%d/status", pid))
		share := func(field string) float64 {
			kibibytes, err := strconv.ParseFloat(regexp.MustCompile(field + `:\s*(\d+) kB`).FindStringSubmatch(status)[1], 64)
			require.NoError(t, err)
			return 1024 * kibibytes / float64(len(pids))
		}
		mean.resident += share("VmRSS")
		mean.anonymous += share("RssAnon")
	}
	return mean
}
