package etcd_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/etcd"
	"github.com/leasehold/leasehold/httpapi/media"
)

func TestARangeHoldsExactlyTheKeysBetweenItsBounds(t *testing.T) {
	node := newLoneNode(t, fsm.FirstRevision)
	var keys []string
	for _, resource := range []string{"leases", "leasecandidates", "namespaces", "events"} {
		for _, namespace := range []string{"a", "a-b", "a0", "b"} {
			for _, name := range []string{"x", "x.y", "y"} {
				node.apply(fsm.Command{Op: fsm.OpCreate, Key: fsm.Key{Resource: resource, Namespace: namespace, Name: name}})
				if resource != "namespaces" && resource != "events" {
					keys = append(keys, "/other/"+resource+"/"+namespace+"/"+name)
				}
			}
		}
	}
	slices.Sort(keys)
	c := serve(t, etcd.Config{Prefix: "other/"}, node)
	bound := rapid.Custom(func(t *rapid.T) string {
		key := rapid.SampledFrom(keys).Draw(t, "key")
		return key[:len(key)-rapid.IntRange(0, len(key)-1).Draw(t, "cut")] + rapid.SampledFrom([]string{"", "\x00", "0", "\xff"}).Draw(t, "tail")
	})
	rapid.Check(t, func(t *rapid.T) {
		from, to := bound.Draw(t, "from"), rapid.OneOf(bound, bound, rapid.Just(""), rapid.Just("\x00")).Draw(t, "to")
		limit := rapid.IntRange(1, 30).Draw(t, "limit")
		want := slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
			return !(to == "" && key == from || key >= from && (to == "\x00" || key < to))
		})
		response, err := c.Range(t.Context(), &pb.RangeRequest{Key: []byte(from), RangeEnd: []byte(to), Limit: int64(limit), KeysOnly: true})
		require.NoError(t, err)
		got := []string{}
		for _, kv := range response.Kvs {
			got = append(got, string(kv.Key)+string(kv.Value))
		}
		require.Equal(t, want[:min(limit, len(want))], got)
		require.EqualValues(t, len(want), response.Count)
		require.Equal(t, len(want) > limit, response.More)
	})
}

func TestALongListComesInChunksAtTheRequestedRevision(t *testing.T) {
	c := serve(t, etcd.Config{}, newLoneNode(t, fsm.FirstRevision))
	holder := strings.Repeat("h", 10<<10)
	var revision int64
	for i := range 300 {
		revision = c.put(fmt.Sprintf("ns/%03d", i), 0, holder)
	}
	newest := c.put("ns/299", revision, "later")
	chunks, err := c.chunks(&pb.RangeRequest{Key: []byte(leases), RangeEnd: []byte(leasesEnd), Revision: revision})
	require.NoError(t, err)
	whole := &pb.RangeResponse{}
	for i, chunk := range chunks {
		assert.Less(t, proto.Size(chunk), 1<<20)
		assert.Equal(t, i == len(chunks)-1, chunk.Header != nil)
		proto.Merge(whole, chunk)
	}
	assert.Equal(t, newest, whole.Header.Revision)
	require.Len(t, whole.Kvs, 300)
	for i, kv := range whole.Kvs {
		require.Equal(t, leaseValue(fmt.Sprintf("ns/%03d", i), holder), kv.Value)
	}
}

func TestCandidatesOfAnyVersionKeepTheirUnknownFields(t *testing.T) {
	c := serve(t, etcd.Config{}, newLoneNode(t, fsm.FirstRevision))
	data, err := (&coordinationv1beta1.LeaseCandidate{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "a", UID: "uid"}}).Marshal()
	require.NoError(t, err)
	data = append(data, 15<<3|2, 1, 'x')
	const key = "/registry/leasecandidates/ns/a"
	c.write(key, 0, media.AppendEnveloped(nil, "coordination.k8s.io/v1alpha2", "LeaseCandidate", data))
	response, err := c.Range(t.Context(), &pb.RangeRequest{Key: []byte(key)})
	require.NoError(t, err)
	assert.Equal(t, media.AppendEnveloped(nil, "coordination.k8s.io/v1alpha2", "LeaseCandidate", data), response.Kvs[0].Value)
}

func TestRefusedTransactionsNameTheCauseAndWriteNothing(t *testing.T) {
	node := newLoneNode(t, fsm.FirstRevision)
	c := serve(t, etcd.Config{}, node)
	revision := c.put("ns/a", 0, "")
	with := func(value []byte) *pb.TxnRequest { return txn(leases+"ns/a", revision, value) }
	edited := func(edit func(*pb.TxnRequest)) *pb.TxnRequest {
		request := with(leaseValue("ns/a", "x"))
		edit(request)
		return request
	}
	for _, refused := range []struct {
		request *pb.TxnRequest
		want    string
	}{
		{with([]byte("k8s:enc:aescbc:v1:key:...")), "InvalidArgument desc = leases must not be encrypted: use the identity provider for this resource in kube-apiserver's --encryption-provider-config"},
		{with([]byte(`{"kind":"Lease"}`)), "--storage-media-type=application/vnd.kubernetes.protobuf"},
		{with([]byte("k8s\x00\xff")), "InvalidArgument"},
		{with(media.AppendEnveloped(nil, "v1", "Pod", nil)), `is a "Pod", not a Lease`},
		{with(leaseValue("ns/b", "")), `a different name, "ns/b"`},
		{with(leaseValue("ns/a", "", func(l *coordinationv1.Lease) { l.UID = "" })), "has no uid"},
		{with(leaseValue("ns/a", "", func(l *coordinationv1.Lease) { l.UID = "other" })), "cannot change the uid"},
		{with(leaseValue("ns/a", strings.Repeat("x", 2<<20))), "InvalidArgument desc = etcdserver: request is too large"},
		{txn("/registry/pods/ns/a", 0, []byte("x")), "the same --etcd-prefix"},
		{txn(leases+"bad\xff/a", 0, leaseValue("bad\xff/a", "")), "is not valid UTF-8"},
		{txn(leases+"a", revision, nil), "NAMESPACE/NAME"},
		{txn(leases+"ns/a", 0, nil), "Unimplemented"},
		{edited(func(r *pb.TxnRequest) { r.Compare = nil }), "Unimplemented"},
		{edited(func(r *pb.TxnRequest) { r.Compare[0].Result = pb.Compare_GREATER }), "Unimplemented"},
		{edited(func(r *pb.TxnRequest) { r.Success = append(r.Success, r.Success[0]) }), "Unimplemented"},
		{edited(func(r *pb.TxnRequest) { r.Failure = r.Success }), "Unimplemented"},
		{edited(func(r *pb.TxnRequest) { r.Success[0].GetRequestPut().Lease = 7 }), "Unimplemented"},
	} {
		_, err := c.Txn(t.Context(), refused.request)
		assert.ErrorContains(t, err, refused.want)
	}
	assert.EqualValues(t, revision, node.State().Revision())
}

func TestCompactionByAClientLeavesTheHistoryAlone(t *testing.T) {
	node := newLoneNode(t, fsm.FirstRevision)
	c := serve(t, etcd.Config{}, node)
	first := c.put("ns/a", 0, "")
	last := c.put("ns/a", first, "x")
	node.apply(fsm.Command{Op: fsm.OpCompact, Revision: uint64(first)})

	request := txn("compact_rev_key", 0, []byte("0"))
	request.Compare[0].Target, request.Compare[0].TargetUnion = pb.Compare_VERSION, &pb.Compare_Version{Version: first}
	response, err := c.Txn(t.Context(), request)
	require.NoError(t, err)
	assert.False(t, response.Succeeded)
	assert.Equal(t, strconv.FormatInt(first, 10), string(response.Responses[0].GetResponseRange().Kvs[0].Value))
	_, err = c.Compact(t.Context(), &pb.CompactionRequest{Revision: last})
	require.NoError(t, err)
	assert.EqualValues(t, first, node.History().Oldest())

	w := c.watch(&pb.WatchCreateRequest{Key: []byte("compact_rev_key"), StartRevision: 1})
	w.askProgress()
	assert.False(t, w.next().Canceled, "the watch of the key never expires")
}

func TestAStoredKeyWithInvalidUTF8CanBeReadAndDeleted(t *testing.T) {
	key := fsm.Key{Resource: "leases", Namespace: "bad\xff", Name: "a"}
	node := newLoneNode(t, 10)
	revision := node.apply(fsm.Command{Op: fsm.OpCreate, Key: key, UID: "uid", Object: []byte{0x0a, 0}}).Revision
	c := serve(t, etcd.Config{}, node)
	read, err := c.Range(t.Context(), &pb.RangeRequest{Key: []byte(leases + key.String())})
	require.NoError(t, err)
	assert.Len(t, read.Kvs, 1)
	c.write(leases+key.String(), int64(revision), nil)
	assert.Nil(t, node.State().Get(key))
}
