package kubernetes

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
)

func (c *cluster) writesReachAWatch(t *testing.T) {
	ctx := t.Context()
	leases, _ := c.leases(t)
	w := watchFrom(t, leases, list(t, leases, metav1.ListOptions{}).ResourceVersion)
	_, err := leases.Create(ctx, newLease("dry"), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	require.NoError(t, err)

	first := create(t, leases, "a")
	assert.Equal(t, first, next(t, w, watch.Added))
	_, err = leases.Create(ctx, newLease("a"), metav1.CreateOptions{})
	assert.True(t, apierrors.IsAlreadyExists(err), err)

	first.Spec.HolderIdentity = new("updated")
	current, err := leases.Update(ctx, first, metav1.UpdateOptions{})
	require.NoError(t, err)
	assert.Equal(t, current, next(t, w, watch.Modified))
	_, err = leases.Update(ctx, first, metav1.UpdateOptions{})
	assert.True(t, apierrors.IsConflict(err), err)

	for patchType, patch := range map[types.PatchType]string{
		types.JSONPatchType:           `[{"op":"replace","path":"/spec/holderIdentity","value":%q}]`,
		types.MergePatchType:          `{"spec":{"holderIdentity":%q}}`,
		types.StrategicMergePatchType: `{"spec":{"holderIdentity":%q}}`,
	} {
		current, err = leases.Patch(ctx, "a", patchType, fmt.Appendf(nil, patch, patchType), metav1.PatchOptions{})
		require.NoError(t, err)
		assert.EqualValues(t, patchType, *current.Spec.HolderIdentity)
		assert.Equal(t, current, next(t, w, watch.Modified))
	}

	err = leases.Delete(ctx, "a", *metav1.NewRVDeletionPrecondition(first.ResourceVersion))
	assert.True(t, apierrors.IsConflict(err), err)
	require.NoError(t, leases.Delete(ctx, "a", metav1.DeleteOptions{}))
	assert.Equal(t, current.Spec, next(t, w, watch.Deleted).Spec)
	_, err = leases.Get(ctx, "a", metav1.GetOptions{})
	assert.True(t, apierrors.IsNotFound(err), err)

	current, err = leases.Update(ctx, newLease("b"), metav1.UpdateOptions{})
	require.NoError(t, err, "an update of a new name creates")
	assert.Equal(t, current, next(t, w, watch.Added))
	require.NoError(t, leases.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}))
	assert.Equal(t, "b", next(t, w, watch.Deleted).Name)
}

func (c *cluster) listsSelectAndPage(t *testing.T) {
	leases, _ := c.leases(t)
	for _, name := range []string{"c", "a", "b"} {
		create(t, leases, name)
	}
	assert.Equal(t, []string{"a", "c"}, names(list(t, leases, metav1.ListOptions{LabelSelector: "name!=b"})))
	assert.Equal(t, []string{"b"}, names(list(t, leases, metav1.ListOptions{FieldSelector: "metadata.name=b"})))

	page := list(t, leases, metav1.ListOptions{Limit: 2})
	assert.Equal(t, []string{"a", "b"}, names(page))
	create(t, leases, "d")
	assert.Equal(t, []string{"c"}, names(list(t, leases, metav1.ListOptions{Limit: 2, Continue: page.Continue})))
	exact := metav1.ListOptions{ResourceVersion: page.ResourceVersion, ResourceVersionMatch: metav1.ResourceVersionMatchExact}
	assert.Equal(t, []string{"a", "b", "c"}, names(list(t, leases, exact)))
}
