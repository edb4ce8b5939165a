package kubernetes

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
)

// The test plays the garbage collector. With the etcd port, kube-apiserver itself shows what is right.
func (c *cluster) cascadesWaitForTheGarbageCollector(t *testing.T) {
	ctx := t.Context()
	kube, direct := c.leases(t)
	for policy, finalizer := range map[metav1.DeletionPropagation]string{
		metav1.DeletePropagationOrphan:     metav1.FinalizerOrphanDependents,
		metav1.DeletePropagationForeground: metav1.FinalizerDeleteDependents,
	} {
		create(t, kube, "alone")
		require.NoError(t, kube.Delete(ctx, "alone", metav1.DeleteOptions{PropagationPolicy: &policy}))
		create(t, kube, "collected")
		require.NoError(t, kube.DeleteCollection(ctx, metav1.DeleteOptions{PropagationPolicy: &policy}, metav1.ListOptions{LabelSelector: "name=collected"}))
		for _, name := range []string{"alone", "collected"} {
			_, err := setHolder(ctx, direct, name, "direct")
			require.NoError(t, err)
			waiting, err := setHolder(ctx, kube, name, "forwarded")
			require.NoError(t, err)
			assert.Equal(t, []string{finalizer}, waiting.Finalizers)
			assert.NotNil(t, waiting.DeletionTimestamp)

			_, err = kube.Patch(ctx, name, types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{})
			require.NoError(t, err)
			_, err = kube.Get(ctx, name, metav1.GetOptions{})
			require.True(t, apierrors.IsNotFound(err), "%v", err)
		}
	}
}

func (c *cluster) reviewsAreExempt(t *testing.T) {
	manifests := run(t, "leasehold", "kubernetes", "manifests", "--address", "localhost:1", "--ca-file", c.leasehold.path("ca.crt"), "--authorization-user", "nodes")
	for document := range strings.SplitSeq(manifests, "---\n") {
		if strings.Contains(document, "kind: FlowSchema") || strings.Contains(document, "kind: ClusterRoleBinding") {
			c.apply(t, document)
		}
	}
	exempt, err := c.kube.FlowcontrolV1().PriorityLevelConfigurations().Get(t.Context(), flowcontrolv1.PriorityLevelConfigurationNameExempt, metav1.GetOptions{})
	require.NoError(t, err)

	// kube-apiserver chooses the level for the impersonated user.
	config := rest.CopyConfig(c.kube.config)
	config.Impersonate.UserName = "nodes"
	client, err := rest.HTTPClientFor(config)
	require.NoError(t, err)
	require.EventuallyWithT(t, func(t *assert.CollectT) {
		answer, err := client.Post(config.Host+"/apis/authorization.k8s.io/v1/subjectaccessreviews", "application/json",
			strings.NewReader(`{"spec":{"user":"alice","resourceAttributes":{"verb":"get"}}}`))
		require.NoError(t, err)
		defer answer.Body.Close()
		assert.Equal(t, http.StatusCreated, answer.StatusCode)
		assert.EqualValues(t, exempt.UID, answer.Header.Get(flowcontrolv1.ResponseHeaderMatchedPriorityLevelConfigurationUID))
	}, patience, poll)
}
