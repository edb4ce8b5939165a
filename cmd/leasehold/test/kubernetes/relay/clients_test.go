package relay

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/media"
)

func metaOf(path string) metav1.ObjectMeta {
	namespace, name, _ := strings.Cut(path, "/")
	meta := metav1.ObjectMeta{Namespace: namespace, Name: name, UID: "uid"}
	if host, ok := strings.CutPrefix(name, "apiserver-"); ok {
		meta.Labels = map[string]string{"kubernetes.io/hostname": host}
	}
	return meta
}

// leaseValue returns a Lease as kube-apiserver stores it. path is namespace/name.
func leaseValue(path, holder string) string {
	data, _ := (&coordinationv1.Lease{ObjectMeta: metaOf(path), Spec: coordinationv1.LeaseSpec{HolderIdentity: &holder}}).Marshal()
	return string(media.AppendEnveloped(nil, "coordination.k8s.io/v1", "Lease", data))
}

func candidateValue(path, version string) string {
	data, _ := (&coordinationv1beta1.LeaseCandidate{ObjectMeta: metaOf(path), Spec: coordinationv1beta1.LeaseCandidateSpec{BinaryVersion: version}}).Marshal()
	return string(media.AppendEnveloped(nil, "coordination.k8s.io/v1beta1", "LeaseCandidate", data))
}

func numberIn(value []byte) int {
	var envelope runtime.Unknown
	var lease coordinationv1.Lease
	if len(value) < 4 || envelope.Unmarshal(value[4:]) != nil || lease.Unmarshal(envelope.Raw) != nil {
		return -1
	}
	number, _ := strconv.Atoi(*lease.Spec.HolderIdentity)
	return number
}

func (w *world) putLease(path, holder string) { w.put(leases+path, leaseValue(path, holder)) }

// write reads a key and writes it as kube-apiserver does. An empty value deletes it.
func write(ctx context.Context, client *clientv3.Client, key, value string) error {
	read, err := client.Get(ctx, key)
	if err != nil {
		return err
	}
	revision, then := int64(0), clientv3.OpPut(key, value)
	for _, kv := range read.Kvs {
		revision = kv.ModRevision
	}
	if value == "" {
		then = clientv3.OpDelete(key)
	}
	done, err := client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).Then(then).Else(clientv3.OpGet(key)).Commit()
	if err == nil && !done.Succeeded {
		return write(ctx, client, key, value)
	}
	return err
}

// writeLease writes through the etcd ports.
func (w *world) writeLease(path, holder string) {
	require.NoError(w.t, write(w.t.Context(), w.via, leases+path, leaseValue(path, holder)))
}

// repeat calls step until stop is called or the test ends.
func (w *world) repeat(pause time.Duration, step func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; controllers.Pause(ctx, pause) {
			call, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			step(call)
			cancel()
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	w.t.Cleanup(stop)
	return stop
}

// apiServer renews the identity Lease of a kube-apiserver on a host.
func (w *world) apiServer(host string, client *clientv3.Client) (stop func()) {
	path, renewals := "kube-system/apiserver-"+host, 0
	return w.repeat(100*time.Millisecond, func(ctx context.Context) {
		renewals++
		_ = write(ctx, client, leases+path, leaseValue(path, strconv.Itoa(renewals)))
	})
}

// counters are Leases that one client each counts up through the etcd ports. A read that differs from what the client knows is a lost
// write or a stale read, and fails the test.
type counters struct {
	stop            func()
	written, failed atomic.Int64
	last            []int // by counter, the highest number that was acknowledged or read; valid after stop
}

func (w *world) count(n int) *counters {
	c, stops := &counters{last: make([]int, n)}, make([]func(), n)
	for i := range n {
		path, unknown := fmt.Sprint("counters/c", i), false // whether last+1 may have been written
		stops[i] = w.repeat(10*time.Millisecond, func(ctx context.Context) {
			read, err := w.via.Get(ctx, leases+path)
			if err != nil {
				w.t.Log("read:", err)
				c.failed.Add(1)
				return
			}
			number, revision := 0, int64(0)
			for _, kv := range read.Kvs {
				number, revision = numberIn(kv.Value), kv.ModRevision
			}
			if unknown && number == c.last[i]+1 {
				c.last[i], unknown = number, false
			}
			if !assert.Equal(w.t, c.last[i], number, path) {
				c.last[i] = number
			}
			done, err := w.via.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(leases+path), "=", revision)).
				Then(clientv3.OpPut(leases+path, leaseValue(path, strconv.Itoa(number+1)))).Commit()
			if err != nil {
				w.t.Log("write:", err)
				c.failed.Add(1)
				unknown = true
			} else if done.Succeeded {
				c.written.Add(1)
				c.last[i], unknown = number+1, false
			}
		})
	}
	c.stop = func() {
		for _, stop := range stops {
			stop()
		}
	}
	return c
}

// awaitWrites waits until the counters have gone on.
func (w *world) awaitWrites(c *counters) {
	w.t.Helper()
	until := c.written.Load() + 30
	w.Eventually(func() error {
		if written := c.written.Load(); written < until {
			return fmt.Errorf("%d of %d writes", written, until)
		}
		return nil
	})
}
