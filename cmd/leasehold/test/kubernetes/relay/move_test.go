package relay

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/leasehold/leasehold/fsm"
)

func TestLeasesGoThereAndBackTwiceWithoutAFailedCall(t *testing.T) {
	w := newWorld(t, options{})
	large := strings.Repeat("x", 200<<10) // together above the limits of one command and of one transaction
	for i := range 10 {
		w.putLease(fmt.Sprint("large/l", i), large)
	}
	for round := range 2 {
		w.putLease("default/doomed", "a")
		assert.Contains(t, w.must("start"), "next: ")
		w.must("start")
		stop, c := w.apiServer("one", w.via), w.count(4)
		assert.Contains(t, w.must("cut"), "next: nothing; the Leases are already in Leasehold")
		w.must("cut")
		w.must("seal", filepath.Join(t.TempDir(), "sealed"))
		w.awaitWrites(c)
		require.NoError(t, write(t.Context(), w.via, leases+"default/doomed", ""))
		w.writeLease("default/new", fmt.Sprint(round))
		w.must("back")
		w.must("back")
		w.awaitWrites(c)
		c.stop()
		stop()
		w.must("finish")
		w.must("finish")

		assert.Zero(t, c.failed.Load())
		stored := w.stored(leases)
		for i, last := range c.last {
			assert.Equal(t, last, numberIn([]byte(stored[fmt.Sprint("counters/c", i)])))
			w.delete(fmt.Sprint(leases, "counters/c", i))
		}
		assert.Equal(t, leaseValue("default/new", fmt.Sprint(round)), stored["default/new"])
		assert.Equal(t, leaseValue("large/l9", large), stored["large/l9"])
		assert.NotContains(t, stored, "default/doomed")
		assert.Empty(t, w.stored("/registry/leasehold/"))
		assert.Zero(t, w.state().Count("leases", "", ""), "no copy is left for the next move to revive")
	}
}

// A restored cluster begins at the Unix time in microseconds. The next restore relies on revisions that stay behind that clock.
func TestARestoredClusterRollsBackAndMigratesAgainWithoutOutrunningTheClock(t *testing.T) {
	const restoredAt, minute uint64 = 1.8e15, 60e6
	w := newWorld(t, options{seed: restored(t, restoredAt)})
	renew := func(holder string) uint64 {
		w.writeLease("default/own", holder)
		read, err := w.via.Get(t.Context(), leases+"default/own")
		require.NoError(t, err)
		return uint64(read.Kvs[0].ModRevision)
	}
	renew("offline")
	file := filepath.Join(t.TempDir(), "backup")
	program.MustRun(t, "snapshot", "save", file, "--kubeconfig", w.kubeconfig)
	before := renew("live")
	require.Greater(t, before, restoredAt)

	w.must("back")
	w.must("finish")
	assert.Equal(t, leaseValue("default/own", "live"), w.stored(leases)["default/own"])
	assert.Contains(t, program.MustRun(t, "snapshot", "to-etcd", file, "--endpoints", w.etcd.urls[0]), "below the backup's 18000000000000")
	assert.Equal(t, leaseValue("default/own", "offline"), w.stored(leases)["default/own"])

	w.must("start")
	w.apiServer("one", w.via)
	w.must("cut")
	after := renew("again")
	assert.Greater(t, after, before)
	assert.Less(t, after, restoredAt+minute)
}

func TestAWatchGoesOnAcrossTheCutAndExpiresOnTheWayBack(t *testing.T) {
	w := newWorld(t, options{})
	w.must("start")
	stop := w.apiServer("one", w.via)
	w.writeLease("default/a", "1")
	before, err := w.via.Get(t.Context(), leases+"default/a")
	require.NoError(t, err)
	// The cut comes when the watch has had every change: only then must it go on.
	var events clientv3.WatchChan
	var once sync.Once
	w.intercept(func(_ int, request any, send func() error) error {
		if turnsGate(request, "closed") {
			once.Do(func() {
				stop()
				w.writeLease("default/a", "2")
				now, err := w.via.Get(t.Context(), leases+"default/a")
				assert.NoError(t, err)
				events = w.via.Watch(t.Context(), leases, clientv3.WithPrefix(), clientv3.WithRev(now.Kvs[0].ModRevision))
				assert.Len(t, (<-events).Events, 1)
			})
		}
		return send()
	})
	w.must("cut")
	w.writeLease("default/a", "3")
	next := <-events
	require.NoError(t, next.Err())
	require.Len(t, next.Events, 1)
	assert.Equal(t, 3, numberIn(next.Events[0].Kv.Value))
	assert.Greater(t, next.Events[0].Kv.ModRevision, int64(1e12))

	missed := <-w.via.Watch(t.Context(), leases, clientv3.WithPrefix(), clientv3.WithRev(before.Header.Revision+1))
	assert.ErrorIs(t, missed.Err(), rpctypes.ErrCompacted, "Leasehold has no event for the second write")

	w.must("back")
	expired := <-events
	assert.ErrorIs(t, expired.Err(), rpctypes.ErrCompacted)
	for _, revision := range []int64{before.Header.Revision, next.Header.Revision} {
		_, err = w.via.Get(t.Context(), leases, clientv3.WithPrefix(), clientv3.WithRev(revision))
		assert.ErrorIs(t, err, rpctypes.ErrCompacted, revision)
		foreign := <-w.via.Watch(t.Context(), leases, clientv3.WithPrefix(), clientv3.WithRev(revision))
		assert.ErrorIs(t, foreign.Err(), rpctypes.ErrCompacted, revision)
	}
}

// keysOf returns the first key and the end of each range that a request names.
func keysOf(request any) (keys []string) {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return []string{string(r.GetKey()), string(r.GetRangeEnd())}
	case *pb.WatchRequest:
		return []string{string(r.GetCreateRequest().GetKey()), string(r.GetCreateRequest().GetRangeEnd())}
	case *pb.TxnRequest:
		for _, op := range append(r.GetSuccess(), r.GetFailure()...) {
			keys = append(keys, string(op.GetRequestPut().GetKey()), string(op.GetRequestDeleteRange().GetKey()))
			keys = append(append(keys, keysOf(op.GetRequestRange())...), keysOf(op.GetRequestTxn())...)
		}
		return keys
	}
	return []string{fmt.Sprintf("%T", request)}
}

func TestTheRelayPassesOnNothingButLeases(t *testing.T) {
	w := relaying(t, options{})
	const secret = "/registry/secrets/default/password"
	w.put(secret, "hidden")
	w.intercept(func(_ int, request any, send func() error) error {
		for _, key := range keysOf(request) {
			assert.Regexp(t, `^(|/registry/leases[/0].*|/registry/leasehold/.*)$`, key)
		}
		return send()
	})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	secrets := w.via.Watch(ctx, "/registry/secrets/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	beyond := w.via.Watch(ctx, leases+"z", clientv3.WithFromKey(), clientv3.WithCreatedNotify())
	<-secrets
	<-beyond
	w.put(secret, "changed")
	w.writeLease("z/last", "a")
	assert.Equal(t, leases+"z/last", string((<-beyond).Events[0].Kv.Key))
	assert.Empty(t, secrets)

	for _, key := range []string{secret, "/registry/health", "health"} {
		read, err := w.via.Get(ctx, key)
		require.NoError(t, err)
		assert.Empty(t, read.Kvs)
		assert.Positive(t, read.Header.Revision)
	}
	read, err := w.via.Get(ctx, leases+"z", clientv3.WithFromKey())
	require.NoError(t, err)
	assert.Len(t, read.Kvs, 1)
	_, err = w.via.Get(ctx, "/", clientv3.WithPrefix())
	assert.ErrorContains(t, err, "more than one resource type")
	assert.ErrorContains(t, write(ctx, w.via, secret, leaseValue("default/password", "a")), "is not under")
	assert.ErrorContains(t, write(ctx, w.via, leases+"default/a", "k8s:enc:aescbc:v1:key:"), "must not be encrypted")

	_, err = w.via.Compact(ctx, read.Header.Revision)
	require.NoError(t, err)
	claimed, err := w.via.Txn(ctx).If(clientv3.Compare(clientv3.Version("compact_rev_key"), "=", 0)).
		Then(clientv3.OpPut("compact_rev_key", "1000000000000")).Else(clientv3.OpGet("compact_rev_key")).Commit()
	require.NoError(t, err)
	assert.False(t, claimed.Succeeded)
	_, err = w.direct.Get(ctx, secret, clientv3.WithRev(2))
	assert.NoError(t, err, "etcd still has its history")
}

func TestARangeStreamIsRelayedInPagesOfOneRevision(t *testing.T) {
	w := newWorld(t, options{})
	const count = 4500
	for from := 0; from < count; from += 100 {
		var puts []clientv3.Op
		for i := from; i < from+100; i++ {
			path := fmt.Sprintf("many/l%05d", i)
			puts = append(puts, clientv3.OpPut(leases+path, leaseValue(path, "a")))
		}
		_, err := w.direct.Txn(t.Context()).Then(puts...).Commit()
		require.NoError(t, err)
	}
	assert.Contains(t, w.must("start"), "copied 4500 Leases")
	w.intercept(func(_ int, request any, send func() error) error {
		if _, isPage := request.(*pb.RangeRequest); isPage {
			w.putLease("many/late", "a")
		}
		return send()
	})
	stream, err := pb.NewKVClient(w.via.ActiveConnection()).RangeStream(t.Context(), &pb.RangeRequest{Key: []byte(leases), RangeEnd: []byte("/registry/leases0")})
	require.NoError(t, err)
	var sizes []int
	var last *pb.RangeResponse
	for part, err := stream.Recv(); err != io.EOF; part, err = stream.Recv() {
		require.NoError(t, err)
		last, sizes = part.RangeResponse, append(sizes, len(part.RangeResponse.Kvs))
	}
	assert.Equal(t, []int{2000, 2000, 500, 0}, sizes)
	assert.EqualValues(t, count, last.Count)
	assert.False(t, last.More)
}

func TestOnlyTheStoreOfTheLeasesServesThemOrIsBackedUp(t *testing.T) {
	w := newWorld(t, options{})
	w.putLease("default/a", "a")
	port := func() error { _, err := w.via.Get(t.Context(), leases+"default/a"); return err }
	backup := func() error {
		_, err := program.Run(t, "snapshot", "save", filepath.Join(t.TempDir(), "backup"), "--kubeconfig", w.kubeconfig)
		return err
	}
	codes := func() (codes []int) {
		for _, path := range []string{"/a", "/a?resourceVersion=0", "", "?resourceVersion=0", "?watch=true&resourceVersion=1"} {
			request, _ := http.NewRequest(http.MethodGet, w.api.URL+"/apis/coordination.k8s.io/v1/namespaces/default/leases"+path, nil)
			request.Header.Set("Authorization", "Bearer secret")
			response, err := w.api.Client().Do(request)
			require.NoError(t, err)
			response.Body.Close()
			codes = append(codes, response.StatusCode)
		}
		return codes
	}
	assert.ErrorContains(t, port(), "run `leasehold move start`", "a kube-apiserver would see an empty store")

	w.must("start")
	assert.NoError(t, port())
	assert.Equal(t, []int{503, 503, 503, 503, 503}, codes())
	assert.ErrorContains(t, backup(), "during this phase of the migration")

	open := w.stored(gateKey)[""]
	w.must("finish")     // abandons the move
	w.put(gateKey, open) // as by a write of start that was long on its way
	w.must("finish")
	assert.Empty(t, w.stored(gateKey))
	w.put(gateKey, open)
	assert.Equal(t, fsm.Away, w.record().Phase)
	assert.ErrorContains(t, port(), "run `leasehold move start`")
	assert.Equal(t, []int{503, 503, 503, 503, 503}, codes())

	w.must("start")
	w.apiServer("one", w.via)
	w.must("cut")
	assert.NoError(t, backup())
	assert.Equal(t, []int{200, 200, 200, 200, 200}, codes())
}

func TestLeaseCandidatesMoveOnlyOnRequest(t *testing.T) {
	const key = "/registry/leasecandidates/default/c"
	w := relaying(t, options{})
	assert.ErrorContains(t, write(t.Context(), w.via, key, candidateValue("default/c", "1")), "move start --lease-candidates")
	w.put(key, candidateValue("default/c", "1"))
	w.must("start", "--lease-candidates")
	w.must("cut")
	assert.Contains(t, w.stored(key)[""], sealMessage)
	assert.Equal(t, candidateValue("default/c", "1"), w.values(w.via, key)[""])
	require.NoError(t, write(t.Context(), w.via, key, candidateValue("default/c", "2")))
	w.must("back")
	assert.Equal(t, candidateValue("default/c", "2"), w.stored(key)[""])
}

func TestLeaseCandidatesThatStayDoNotBlockTheMove(t *testing.T) {
	const key = "/registry/leasecandidates/default/c"
	w := relaying(t, options{})
	w.repeat(quiet/10, func(context.Context) { _, _ = w.direct.Put(context.Background(), key, "even unreadable") })
	w.must("cut")
	w.must("back")
	assert.Equal(t, "even unreadable", w.stored(key)[""])
}
