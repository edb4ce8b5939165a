package decide

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/media"
)

var (
	now = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	by  = By{Manager: "tester", Now: now}
)

func ofLeases(t *testing.T) *Kind {
	t.Helper()
	kinds, err := Served(false)
	require.NoError(t, err)
	return kinds[0]
}

// leaseOf returns the Lease ns/a with a holder, after changes.
func leaseOf(holder string, changes ...func(*coordinationv1.Lease)) *coordinationv1.Lease {
	l := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "ns", Name: "a"}}
	l.Spec.HolderIdentity = &holder
	for _, change := range changes {
		change(l)
	}
	return l
}

// present returns a Lease as the version 7 of the store.
func present(t *testing.T, l *coordinationv1.Lease) *fsm.Object {
	t.Helper()
	l.UID = "uid"
	data, err := l.Marshal()
	require.NoError(t, err)
	return &fsm.Object{Key: fsm.Key{Resource: "leases", Namespace: "ns", Name: "a"}, UID: "uid", Revision: 7, Created: 5, Data: data}
}

func at(version string) func(*coordinationv1.Lease) {
	return func(l *coordinationv1.Lease) { l.ResourceVersion = version }
}

func withUID(uid types.UID) func(*coordinationv1.Lease) {
	return func(l *coordinationv1.Lease) { l.UID = uid }
}

func heldBy(finalizers ...string) func(*coordinationv1.Lease) {
	return func(l *coordinationv1.Lease) { l.Finalizers = finalizers }
}

func marked(l *coordinationv1.Lease) {
	l.DeletionTimestamp, l.DeletionGracePeriodSeconds = &metav1.Time{Time: now}, new(int64)
}

func TestUpdateReplacesOnlyTheVersionItWasMadeFrom(t *testing.T) {
	for _, c := range []struct {
		name    string
		present *coordinationv1.Lease
		sent    *coordinationv1.Lease
		op      fsm.Op
		refused func(error) bool
	}{
		{"a renewal", leaseOf("x"), leaseOf("y", at("7")), fsm.OpUpdate, nil},
		{"the same again", leaseOf("x"), leaseOf("x", at("7")), 0, nil},
		{"from an older version", leaseOf("x"), leaseOf("y", at("6")), 0, apierrors.IsConflict},
		{"from no version", leaseOf("x"), leaseOf("y"), 0, apierrors.IsInvalid},
		{"of another object with the same name", leaseOf("x"), leaseOf("y", at("7"), withUID("other")), 0, apierrors.IsConflict},
		{"that takes the last finalizer from a deleted object", leaseOf("x", heldBy("example.com/a"), marked), leaseOf("x", at("7")), fsm.OpDelete, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			next, err := ofLeases(t).Update(present(t, c.present), c.sent, by)
			if c.refused != nil {
				assert.True(t, c.refused(err), "%v", err)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, c.op, next.Op)
			assert.Equal(t, c.op == fsm.OpUpdate, next.Written != nil)
			assert.Equal(t, c.op == fsm.OpDelete, next.Shown != nil)
		})
	}
}

func TestUpdateOfAMissingObjectMayCreateIt(t *testing.T) {
	k := ofLeases(t)
	assert.NoError(t, k.UpdateMissing(leaseOf("x")))
	assert.NoError(t, k.UpdateMissing(leaseOf("x", at("7"))), "there is nothing to compare the version with")
	assert.Error(t, k.UpdateMissing(leaseOf("x", at("seven"))))
	assert.True(t, apierrors.IsConflict(k.UpdateMissing(leaseOf("x", withUID("uid")))), "the client has read an object that is gone")

	namespaces, err := Namespaces()
	require.NoError(t, err)
	assert.True(t, apierrors.IsNotFound(namespaces.Whole.UpdateMissing(namespaces.Whole.New())))
}

func TestCreateSetsWhatOnlyTheServerMaySet(t *testing.T) {
	sent := leaseOf("x", withUID("chosen by the client"))
	next, err := ofLeases(t).Create(sent, by)
	require.NoError(t, err)
	assert.Equal(t, fsm.OpCreate, next.Op)
	assert.NotEqual(t, types.UID("chosen by the client"), next.Written.GetUID())
	assert.True(t, next.Written.GetCreationTimestamp().Time.Equal(now))
	require.Len(t, next.Written.GetManagedFields(), 1)
	assert.Equal(t, "tester", next.Written.GetManagedFields()[0].Manager)
}

func TestPatch(t *testing.T) {
	for _, c := range []struct {
		name, body string
		op         fsm.Op
		refused    func(error) bool
	}{
		{"a change", `{"spec":{"holderIdentity":"y"}}`, fsm.OpUpdate, nil},
		{"no change", `{"spec":{"holderIdentity":"x"}}`, 0, nil},
		{"from an older version", `{"metadata":{"resourceVersion":"6"},"spec":{"holderIdentity":"y"}}`, 0, apierrors.IsConflict},
		{"to another name", `{"metadata":{"name":"b"}}`, 0, apierrors.IsBadRequest},
		{"to another namespace", `{"metadata":{"namespace":"other"}}`, 0, apierrors.IsBadRequest},
		{"to an invalid Lease", `{"spec":{"leaseDurationSeconds":-1}}`, 0, apierrors.IsInvalid},
	} {
		t.Run(c.name, func(t *testing.T) {
			change := &Change{Type: types.MergePatchType, Body: []byte(c.body)}
			next, err := ofLeases(t).Patch(present(t, leaseOf("x")), change, by)
			if c.refused != nil {
				assert.True(t, c.refused(err), "%v", err)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, c.op, next.Op)
		})
	}
}

func TestApply(t *testing.T) {
	k := ofLeases(t)
	key := k.Key("ns", "a")
	const head = `{"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"name":"a"`
	sent := func(rest string) *Configuration {
		return &Configuration{Body: []byte(head + rest), Encoding: media.YAML}
	}

	next, err := k.Apply(nil, key, sent(`},"spec":{"holderIdentity":"x"}}`), by)
	require.NoError(t, err)
	assert.Equal(t, fsm.OpCreate, next.Op)
	assert.Equal(t, "ns", next.Written.GetNamespace(), "from the path")

	_, err = k.Apply(nil, key, sent(`,"uid":"uid"}}`), by)
	assert.True(t, apierrors.IsConflict(err), "%v", err)

	require.NoError(t, k.Complete(next.Written, now))
	data, err := next.Written.Marshal()
	require.NoError(t, err)
	stored := &fsm.Object{Key: key, UID: string(next.Written.GetUID()), Revision: 7, Created: 7, Data: data}
	other := By{Manager: "other", Now: now}
	_, err = k.Apply(stored, key, sent(`},"spec":{"holderIdentity":"y"}}`), other)
	assert.ErrorContains(t, err, "tester", "the field is owned")

	forced := sent(`},"spec":{"holderIdentity":"y"}}`)
	forced.Force = true
	next, err = k.Apply(stored, key, forced, other)
	require.NoError(t, err)
	assert.Equal(t, fsm.OpUpdate, next.Op)
}

func TestDelete(t *testing.T) {
	uid, cascade := types.UID("another"), false
	for _, c := range []struct {
		name    string
		present *coordinationv1.Lease
		options metav1.DeleteOptions
		want    Next // without objects
		written bool
		refused bool
	}{
		{name: "at once", present: leaseOf("x"), want: Next{Op: fsm.OpDelete, Gone: true}},
		{name: "held by a finalizer", present: leaseOf("x", heldBy("example.com/a")), want: Next{Op: fsm.OpUpdate}, written: true},
		{name: "of what is marked already", present: leaseOf("x", heldBy("example.com/a"), marked)},
		{name: "with dependents", present: leaseOf("x", heldBy("example.com/a")), options: metav1.DeleteOptions{OrphanDependents: &cascade},
			want: Next{Op: fsm.OpUpdate, Begun: true}, written: true},
		{name: "held by the garbage collector alone", present: leaseOf("x", heldBy(metav1.FinalizerDeleteDependents)),
			want: Next{Op: fsm.OpDelete}, written: true},
		{name: "of another object", present: leaseOf("x"), options: metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &uid}}, refused: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			next, err := ofLeases(t).Delete(present(t, c.present), &c.options, by)
			if c.refused {
				assert.True(t, apierrors.IsConflict(err), "%v", err)
				return
			}
			require.NoError(t, err)
			assert.Equal(t, c.written, next.Written != nil)
			next.Written, next.Shown = nil, nil
			assert.Equal(t, c.want, next)
		})
	}
}
