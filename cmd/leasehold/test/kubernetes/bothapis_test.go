package kubernetes

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	coordinationv1 "k8s.io/api/coordination/v1"
	coordinationv1beta1 "k8s.io/api/coordination/v1beta1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
)

func (c *cluster) bothAPIsShowTheSameLease(t *testing.T) {
	writer, reader := c.leases(t)
	first := create(t, writer, "a")
	watches := []watch.Interface{watchFrom(t, writer, first.ResourceVersion), watchFrom(t, reader, first.ResourceVersion)}
	for round := range 200 {
		written, err := setHolder(t.Context(), writer, "a", strconv.Itoa(round))
		require.NoError(t, err)
		require.Equal(t, []coordinationv1.Lease{*written}, list(t, reader, metav1.ListOptions{}).Items)
		c.requireSameJSON(t, 1+round%nodes, "v1/namespaces/"+first.Namespace+"/leases/a")
		for _, w := range watches {
			require.Equal(t, written, next(t, w, watch.Modified))
		}
		unchanged, err := reader.Update(t.Context(), written, metav1.UpdateOptions{})
		require.NoError(t, err)
		require.Equal(t, written, unchanged, "an update without a change makes no version")
		writer, reader = reader, writer
	}
}

func (c *cluster) aLabelSelectsALeaseForMonitoring(t *testing.T) {
	leases, _ := c.leases(t)
	name := create(t, leases, "a").Namespace + "/a"
	await := func(series string) {
		require.EventuallyWithT(t, func(collect *assert.CollectT) {
			metrics, err := c.leasehold.client(t, 2).RESTClient().Get().AbsPath("/metrics").DoRaw(t.Context())
			require.NoError(collect, err)
			assert.True(collect, strings.Contains(string(metrics), fmt.Sprintf(series, name)), series)
		}, time.Minute, 200*time.Millisecond)
	}
	_, err := leases.Patch(t.Context(), "a", types.MergePatchType, []byte(`{"metadata":{"labels":{"leasehold/monitor":"true"}}}`), metav1.PatchOptions{})
	require.NoError(t, err)
	await(`leasehold_lease_has_holder{lease=%q,monitor="true"} 1`)
	_, err = setHolder(t.Context(), leases, "a", "")
	require.NoError(t, err)
	await(`leasehold_lease_has_holder{lease=%q,monitor="true"} 0`)
	require.NoError(t, leases.Delete(t.Context(), "a", metav1.DeleteOptions{}))
	await(`leasehold_lease_label_lost{lease=%q,monitor="true"} 1`)
}

func (c *cluster) bothAPIsShowTheSameCandidate(t *testing.T) {
	ctx, namespace := t.Context(), c.kube.namespace(t)
	writer := c.kube.CoordinationV1beta1().LeaseCandidates(namespace)
	reader := c.leasehold.client(t, 1).CoordinationV1beta1().LeaseCandidates(namespace)
	for _, name := range []string{"a", "b"} {
		written, err := writer.Create(ctx, newCandidate(name, "lease"), metav1.CreateOptions{})
		require.NoError(t, err)
		c.requireSameJSON(t, 2, "v1beta1/namespaces/"+namespace+"/leasecandidates/"+name)
		unchanged, err := reader.Update(ctx, written, metav1.UpdateOptions{})
		require.NoError(t, err)
		assert.Equal(t, written, unchanged)

		written.Spec.BinaryVersion = "1.37.1"
		written, err = reader.Update(ctx, written, metav1.UpdateOptions{})
		require.NoError(t, err)
		listed, err := writer.List(ctx, metav1.ListOptions{})
		require.NoError(t, err)
		assert.Equal(t, []coordinationv1beta1.LeaseCandidate{*written}, listed.Items)
		require.NoError(t, reader.Delete(ctx, name, metav1.DeleteOptions{}))
		writer, reader = reader, writer
	}
}

func (c *cluster) bothAPIsShareFieldManagers(t *testing.T) {
	kube, direct := c.leases(t)
	apply := func(leases leaseClient, manager string, force bool) error {
		body := fmt.Appendf(nil, "{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: a}, spec: {holderIdentity: %s}}", manager)
		_, err := leases.Patch(t.Context(), "a", types.ApplyYAMLPatchType, body, metav1.PatchOptions{FieldManager: manager, Force: &force})
		return err
	}
	require.NoError(t, apply(kube, "one", false))
	require.ErrorContains(t, apply(direct, "two", false), `conflict with "one"`)
	require.NoError(t, apply(direct, "two", true))
	require.ErrorContains(t, apply(kube, "one", false), `conflict with "two"`)
	require.NoError(t, apply(kube, "one", true))
}

// requireSameJSON compares an object at kube-apiserver and at node k, byte for byte.
func (c *cluster) requireSameJSON(t *testing.T, k int, path string) {
	t.Helper()
	path = "/apis/coordination.k8s.io/" + path
	require.Equal(t, get(t, c.kube.Clientset, path), get(t, c.leasehold.client(t, k), path))
}

func get(t *testing.T, client *kubernetes.Clientset, path string) string {
	t.Helper()
	body, err := client.RESTClient().Get().AbsPath(path).DoRaw(t.Context())
	require.NoError(t, err)
	return string(body)
}
