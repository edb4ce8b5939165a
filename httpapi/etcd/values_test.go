package etcd_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/backup"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/controllers"
	"github.com/leasehold/leasehold/httpapi/etcd"
	"github.com/leasehold/leasehold/httpapi/kinds/object"
	"github.com/leasehold/leasehold/httpapi/media"
)

const candidateKey = "/registry/leasecandidates/ns/a"

var candidateName = fsm.Key{Resource: "leasecandidates", Namespace: "ns", Name: "a"}

func candidateData(finalizers ...string) []byte {
	data, _ := (&coordinationv1beta1.LeaseCandidate{
		ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "a", UID: "uid", Finalizers: finalizers},
		Spec:       coordinationv1beta1.LeaseCandidateSpec{LeaseName: "x", BinaryVersion: "1.31.0", EmulationVersion: "1.31.0", Strategy: "OldestEmulationVersion"},
	}).Marshal()
	return data
}

func candidateValue(version string, data []byte) []byte {
	return media.AppendEnveloped(nil, "coordination.k8s.io/"+version, "LeaseCandidate", data)
}

func (c *client) value(key string) []byte {
	response, err := c.Range(c.t.Context(), &pb.RangeRequest{Key: []byte(key)})
	require.NoError(c.t, err)
	require.Len(c.t, response.Kvs, 1)
	return response.Kvs[0].Value
}

func TestAValueKeepsItsVersionInReadsWatchesAndBackups(t *testing.T) {
	node := newLoneNode(t, fsm.FirstRevision)
	c := serve(t, etcd.Config{}, node)
	w := c.watch(&pb.WatchCreateRequest{Key: []byte("/"), RangeEnd: []byte{0}, PrevKv: true})
	for key, values := range map[string][][]byte{
		candidateKey: {
			candidateValue("v1alpha1", candidateData()), candidateValue("v1alpha2", candidateData()),
			candidateValue("v1beta1", candidateData()), candidateValue("v1", candidateData()),
		},
		leases + "ns/a": {leaseValue("ns/a", ""), bytes.Replace(leaseValue("ns/a", ""), []byte("/v1"), []byte("/v2"), 1)},
	} {
		var revision int64
		var previous []byte
		for _, value := range values { // as in a migration of the storage version
			revision = c.write(key, revision, value)
			assert.Equal(t, value, c.value(key))
			event := w.next().Events[0]
			assert.Equal(t, value, event.Kv.Value)
			assert.Equal(t, previous, event.PrevKv.GetValue())
			assert.Equal(t, value, throughBackup(t, node.State()))
			previous = value
		}
		c.write(key, revision, nil)
		assert.Equal(t, previous, w.next().Events[0].PrevKv.Value)
	}
}

// throughBackup returns the value of a state's only object, from a backup of it.
func throughBackup(t *testing.T, state *fsm.State) (value []byte) {
	var content bytes.Buffer
	_, err := backup.WriteAt(&content, state, state.Revision(), backup.Manifest{})
	require.NoError(t, err)
	file := filepath.Join(t.TempDir(), "backup")
	require.NoError(t, os.WriteFile(file, content.Bytes(), 0o600))
	_, state, err = backup.Read(file)
	require.NoError(t, err)
	for o := range state.All() {
		_, value, _ = etcd.NewKeyspace("").Encode(o)
	}
	return value
}

func TestTheDefaultVersionIsStoredAsInEarlierReleases(t *testing.T) {
	o, err := etcd.NewKeyspace("").Decode([]byte(candidateKey), candidateValue("v1beta1", candidateData()))
	require.NoError(t, err)
	assert.Equal(t, candidateData(), o.Data)
}

func FuzzAValueComesBackOrIsRefused(f *testing.F) {
	reserved := protowire.AppendString(protowire.AppendTag(nil, 19000, protowire.BytesType), "v1")
	typed, _ := (&runtime.Unknown{
		TypeMeta: runtime.TypeMeta{APIVersion: "coordination.k8s.io/v1beta1", Kind: "LeaseCandidate"}, Raw: candidateData(), ContentType: "x",
	}).Marshal()
	sound := candidateValue("v1alpha1", candidateData())
	for _, value := range [][]byte{
		sound, sound[:len(sound)-4], append(bytes.Clone(sound), 15<<3, 1), append([]byte("k8s\x00"), typed...), candidateValue("", candidateData()),
		candidateValue("v1beta1", append(candidateData(), reserved...)), candidateValue("v1", append(candidateData(), reserved...)),
	} {
		f.Add(value)
	}
	keys := etcd.NewKeyspace("")
	f.Fuzz(func(t *testing.T, value []byte) {
		sent := bytes.Clone(value)
		o, err := keys.Decode([]byte(candidateKey), value)
		require.Equal(t, sent, value, "the caller's value must not change")
		if err == nil {
			_, back, _ := keys.Encode(o)
			assert.Equal(t, sent, back)
		}
	})
}

// mixedNode belongs to a cluster with a member of an earlier release.
type mixedNode struct{ *loneNode }

func (mixedNode) RaiseLevel(_ context.Context, level uint64) error {
	return fmt.Errorf("%w: n3 does not know level %d", cluster.ErrRefused, level)
}

func TestAnotherVersionWaitsUntilAllMembersCanKeepIt(t *testing.T) {
	node := mixedNode{newLoneNode(t, fsm.FirstRevision)}
	c := serve(t, etcd.Config{}, node)
	_, err := c.Txn(t.Context(), txn(candidateKey, 0, candidateValue("v1alpha2", candidateData())))
	assert.Regexp(t, `FailedPrecondition.*"v1alpha2".*n3 does not know level 3`, err)
	assert.Zero(t, node.State().Len())
	c.write(candidateKey, 0, candidateValue("v1beta1", candidateData()))
}

// storeCandidate puts a LeaseCandidate through the port, and returns it as Leasehold's own writers see it.
func storeCandidate(t *testing.T, version string, finalizers ...string) (*client, *controllers.Writer, object.Object) {
	node := newLoneNode(t, fsm.FirstRevision)
	c := serve(t, etcd.Config{}, node)
	c.write(candidateKey, 0, candidateValue(version, candidateData(finalizers...)))
	stored := node.State().Get(candidateName)
	o, err := media.Stored{Codec: media.Candidates("v1beta1"), Data: stored.Data, Version: stored.Revision}.Decode()
	require.NoError(t, err)
	writer, err := controllers.NewWriter(node, "test")
	require.NoError(t, err)
	return c, writer, o
}

func TestLeaseholdsOwnWritesKeepAKnownVersion(t *testing.T) {
	c, writer, o := storeCandidate(t, "v1alpha2")
	o.SetLabels(map[string]string{"changed": "yes"})
	require.NoError(t, writer.Update(t.Context(), o))
	assert.Regexp(t, `(?s)^k8s.{5}coordination.k8s.io/v1alpha2.*changed`, string(c.value(candidateKey)))

	c, writer, o = storeCandidate(t, "v1alpha2", metav1.FinalizerOrphanDependents)
	w := c.watch(&pb.WatchCreateRequest{Key: []byte(candidateKey), PrevKv: true})
	require.NoError(t, writer.Delete(t.Context(), o))
	assert.Regexp(t, `(?s)^k8s.{5}coordination.k8s.io/v1alpha2`, string(w.next().Events[0].PrevKv.Value))
}

func TestLeaseholdsOwnWritesLeaveAnUnknownVersionAsItIs(t *testing.T) {
	c, writer, o := storeCandidate(t, "v1alpha1", "example.com/keep")
	assert.True(t, apierrors.IsForbidden(writer.Delete(t.Context(), o)), "the mark of a deletion is a write")
	o.SetLabels(map[string]string{"changed": "yes"})
	assert.ErrorContains(t, writer.Update(t.Context(), o), `stored as version "v1alpha1"`)
	assert.Equal(t, candidateValue("v1alpha1", candidateData("example.com/keep")), c.value(candidateKey))

	for _, finalizers := range [][]string{nil, {metav1.FinalizerOrphanDependents}} {
		c, writer, o = storeCandidate(t, "v1alpha1", finalizers...)
		w := c.watch(&pb.WatchCreateRequest{Key: []byte(candidateKey), PrevKv: true})
		require.NoError(t, writer.Delete(t.Context(), o))
		assert.Equal(t, candidateValue("v1alpha1", candidateData(finalizers...)), w.next().Events[0].PrevKv.Value)
	}
}

func TestClientsOfTheAPIGetNoStorageVersion(t *testing.T) {
	answer := func(version string) []byte {
		o, err := etcd.NewKeyspace("").Decode([]byte(candidateKey), candidateValue(version, candidateData()))
		require.NoError(t, err)
		stored := media.Stored{Codec: media.Candidates("v1beta1"), Data: o.Data, Version: 7}
		body, err := media.Accepted{Codec: stored.Codec}.AppendProtobuf(nil, stored)
		require.NoError(t, err)
		return body
	}
	assert.Equal(t, answer("v1beta1"), answer("v1alpha2"))
}
