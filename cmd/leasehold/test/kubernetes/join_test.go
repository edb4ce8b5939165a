package kubernetes

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/dynamic"
)

// mode is how a kube-apiserver reaches Leasehold.
type mode string

const (
	asEtcd     mode = "Etcd"
	aggregated mode = "Aggregated"
)

// cluster is a kube-apiserver, its main etcd and a Leasehold.
type cluster struct {
	mode      mode
	kube      *apiserver
	etcd      *mainEtcd
	leasehold *leasehold
}

// inBothModes runs a test for each mode, with a running Leasehold and a kube-apiserver that has yet to start.
func inBothModes(t *testing.T, test func(*testing.T, *cluster)) {
	for _, m := range []mode{asEtcd, aggregated} {
		t.Run(string(m), func(t *testing.T) {
			c := &cluster{mode: m, etcd: newMainEtcd(t), leasehold: newLeasehold(t)}
			c.etcd.start(t)
			c.leasehold.start(t)
			c.kube = newAPIServer(t, c.leasehold.path("kube-apiserver.kubeconfig"), c.etcd.url)
			test(t, c)
		})
	}
}

// join starts the kube-apiserver, and returns once its Leases are in Leasehold.
func (c *cluster) join(t *testing.T) {
	if c.mode == aggregated {
		c.kube.start(t, c.proxyFlags(t))
		c.apply(t, readFile(t, c.leasehold.path("aggregated.yaml")))
	} else {
		c.kube.start(t, c.flags(t))
	}
	c.awaitJoined(t)
}

// flags returns the flags of a kube-apiserver whose Leases are in Leasehold.
func (c *cluster) flags(t *testing.T) []string {
	if c.mode == aggregated {
		// Without this flag, a starting kube-apiserver serves the group from its main etcd until it has read the APIServices.
		return append(c.proxyFlags(t), "--runtime-config=coordination.k8s.io/v1=false,coordination.k8s.io/v1beta1=false")
	}
	return c.leasehold.flags(t)
}

// proxyFlags returns the flags of a kube-apiserver that can forward requests, and has only its main etcd.
func (c *cluster) proxyFlags(t *testing.T) []string {
	return slices.DeleteFunc(c.leasehold.flags(t), func(flag string) bool { return strings.HasPrefix(flag, "--etcd-") })
}

// awaitJoined waits until kube-apiserver shows a Lease and a LeaseCandidate that were written to Leasehold.
func (c *cluster) awaitJoined(t *testing.T) {
	ctx, namespace, direct := t.Context(), c.kube.namespace(t), c.leasehold.client(t, 1)
	create(t, direct.CoordinationV1().Leases(namespace), "probe")
	_, err := direct.CoordinationV1beta1().LeaseCandidates(namespace).Create(ctx, newCandidate("probe", "probe"), metav1.CreateOptions{})
	require.NoError(t, err)
	c.kube.await(t, func() error {
		if _, err := c.kube.CoordinationV1().Leases(namespace).Get(ctx, "probe", metav1.GetOptions{}); err != nil {
			return err
		}
		return c.kube.CoordinationV1beta1().LeaseCandidates(namespace).Delete(ctx, "probe", metav1.DeleteOptions{})
	})
}

// apply does what kubectl apply does with objects that it has not applied before: it merges each into the existing
// object, or creates it.
func (c *cluster) apply(t *testing.T, manifests string) {
	decoder := yaml.NewYAMLToJSONDecoder(strings.NewReader(manifests))
	for {
		var object unstructured.Unstructured
		err := decoder.Decode(&object.Object)
		if err == io.EOF {
			return
		}
		require.NoError(t, err)
		if object.Object == nil {
			continue
		}
		resource, _ := meta.UnsafeGuessKindToResource(object.GroupVersionKind())
		objects := dynamic.NewForConfigOrDie(c.kube.config).Resource(resource).Namespace(object.GetNamespace())
		patch, err := object.MarshalJSON()
		require.NoError(t, err)
		if _, err = objects.Patch(t.Context(), object.GetName(), types.MergePatchType, patch, metav1.PatchOptions{}); apierrors.IsNotFound(err) {
			_, err = objects.Create(t.Context(), &object, metav1.CreateOptions{})
		}
		require.NoError(t, err)
	}
}
